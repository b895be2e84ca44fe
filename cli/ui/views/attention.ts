// Finds the nodes, machines and rollouts that need an operator. Each item links to its remedy.

import type { GetFleetTotalsResponse } from '../../../shared/gen/slipway/provisioner/v1/fleet.js';
import type { ListPendingMachinesResponse } from '../../../shared/gen/slipway/provisioner/v1/identity.js';
import type { ListNodeProblemsResponse } from '../../../shared/gen/slipway/provisioner/v1/inspection.js';
import type { GetStatusResponse } from '../../../shared/gen/slipway/provisioner/v1/provisioner.js';
import type { ListRolloutsResponse, Rollout } from '../../../shared/gen/slipway/provisioner/v1/rollouts.js';
import type { ListWebhooksResponse } from '../../../shared/gen/slipway/provisioner/v1/webhooks.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { counted } from '../../../shared/text.js';
import { CommandError } from '../../command-error.js';
import {
  examples,
  failedProfile,
  needsFollowUp,
  problemTitles,
} from '../../presentation/describe/attention.js';
import { failingNodes } from '../../presentation/describe/failures.js';
import { describeReason } from '../../presentation/describe/reasons.js';
import { totalsOf } from '../../presentation/describe/rollouts.js';
import type { Extra } from '../../presentation/status/extras.js';
import { sentence } from '../../presentation/text/sentence.js';
import type { View } from '../../presentation/text/view.js';
import { anyFailure, type Banner } from '../protocol.js';
import { rolloutTitle, stopCause, stopTone } from './rollouts.js';
import { ago, capitalise } from './tones.js';

export interface Lists {
  readonly problems?: Extra<ListNodeProblemsResponse>;
  readonly pending?: Extra<ListPendingMachinesResponse>;
  readonly rollouts?: Extra<ListRolloutsResponse>;
}

interface Sources extends Lists {
  readonly status: GetStatusResponse;
  readonly totals: GetFleetTotalsResponse;
  readonly webhooks?: Extra<ListWebhooksResponse>;
}

const shownRollouts = 3;

/** Returns the response, or undefined if the call failed. */
export function listed<Response>(response: Extra<Response>): Response | undefined {
  return response instanceof CommandError ? undefined : response;
}

export function attentionOf(sources: Sources, view: View): Banner[] {
  const { status, totals, problems, pending, rollouts } = sources;
  return [
    ...failedNodes(totals),
    ...nodeProblems(listed(problems)),
    ...stoppedRollouts(listed(rollouts)?.rollouts ?? [], view),
    ...failedProfiles(listed(rollouts)?.rollouts ?? []),
    ...closedEnrolment(status),
    ...pendingMachines(listed(pending)),
    ...unchecked(sources),
  ].sort((a, b) => Number(a.tone !== 'bad') - Number(b.tone !== 'bad'));
}

/** A node keeps its reason while it is retried, so these items do not flicker. */
function failedNodes(totals: GetFleetTotalsResponse): Banner[] {
  const { reasons: failures, total, note } = failingNodes(totals);
  const breakdown = note && `: ${note}`;
  const rollbacks = failures.filter(({ reason }) => reason === 'ROLLBACK_FAILED');
  const items = rollbacks.map(
    ({ reason, count, advice }): Banner => ({
      title: `${counted(count, 'node')} could not roll back${count === total ? breakdown : ''}.`,
      text: sentence(printable(advice)),
      tone: 'bad',
      link: { label: 'View nodes', page: 'nodes', query: { reason } },
    }),
  );
  const [commonest, second] = failures.filter((each) => !rollbacks.includes(each));
  if (commonest === undefined) return items;
  const cause = describeReason(commonest.reason) || printable(commonest.reason);
  return items.concat({
    title: `${counted(total, 'node')} failing${items.length > 0 ? ' in all' : ''}${breakdown}.`,
    text: sentence(second ? `The commonest cause: ${cause}` : capitalise(cause)),
    tone: 'bad',
    link: { label: 'View nodes', page: 'nodes', query: { reason: anyFailure } },
  });
}

function nodeProblems(response: ListNodeProblemsResponse | undefined): Banner[] {
  return Object.entries(problemTitles).flatMap(([problem, [title, tone]]) =>
    (response?.groups ?? [])
      .filter(({ reason }) => reason === problem)
      .map(({ count, identities }) => ({
        title: `${counted(count, 'node')} ${title}.`,
        text: examples(identities, count),
        tone,
        link: { label: 'View nodes', page: 'nodes', query: { problem } },
      })),
  );
}

function failedProfiles(newestFirst: readonly Rollout[]): Banner[] {
  return newestFirst
    .filter((each) => each.servesFailedProfile)
    .slice(0, shownRollouts)
    .map(({ id }) => ({
      ...failedProfile,
      tone: 'bad',
      link: { label: 'View rollout', page: 'rollout', query: { id } },
    }));
}

function stoppedRollouts(newestFirst: readonly Rollout[], view: View): Banner[] {
  return newestFirst
    .filter(needsFollowUp)
    .slice(0, shownRollouts)
    .map((rollout) => ({
      title: `A rollout stopped ${ago(rollout.endedAt, view)}.`,
      text: `${rolloutTitle(rollout)}: ${totalsOf(rollout)}. ${stopCause(rollout)}`,
      tone: stopTone(rollout),
      link: { label: 'View rollout', page: 'rollout', query: { id: rollout.id } },
    }));
}

function closedEnrolment({ nodeKeys }: GetStatusResponse): Banner[] {
  if (!nodeKeys?.enrolmentClosed) return [];
  const text = 'No new machine can enrol after a restore or a failover until an operator opens it.';
  return [
    { title: 'Enrolment is closed.', text, tone: 'bad', link: { label: 'Review', page: 'identities' } },
  ];
}

function pendingMachines(response: ListPendingMachinesResponse | undefined): Banner[] {
  const names = (response?.machines ?? []).map(({ refusal }) => refusal?.identity ?? '');
  if (names.length === 0) return [];
  return [
    {
      title: `${counted(names.length, 'machine')} waiting for approval.`,
      text: examples(names, names.length),
      tone: 'warning',
      link: { label: 'Review', page: 'identities' },
    },
  ];
}

/** An empty list must mean that nothing needs attention, so a check that failed is an item too. */
function unchecked(sources: Sources): Banner[] {
  const { problems, pending, rollouts, webhooks } = sources;
  const tooOld =
    'problems' in sources && problems === undefined
      ? 'the provisioner is too old to report expiry'
      : undefined;
  const [cause = tooOld] = [problems, pending, rollouts, webhooks].flatMap((response) => {
    if (response instanceof CommandError) return [response.message];
    return response !== undefined && 'unavailable' in response ? response.unavailable : [];
  });
  if (cause === undefined) return [];
  const link = { label: 'View services', page: 'services' } as const;
  const text = sentence(capitalise(printable(cause)));
  return [{ title: 'This list may be incomplete.', text, tone: 'warning', link }];
}
