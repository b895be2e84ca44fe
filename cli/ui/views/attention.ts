// Finds the nodes, machines and rollouts that need an operator. Each item links to its remedy.

import type { GetFleetHealthResponse } from '../../../shared/gen/slipway/provisioner/v1/fleet.js';
import type { ListPendingMachinesResponse } from '../../../shared/gen/slipway/provisioner/v1/identity.js';
import type { GetStatusResponse } from '../../../shared/gen/slipway/provisioner/v1/provisioner.js';
import type { ListRolloutsResponse, Rollout } from '../../../shared/gen/slipway/provisioner/v1/rollouts.js';
import type { ListWebhooksResponse } from '../../../shared/gen/slipway/provisioner/v1/webhooks.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { counted } from '../../../shared/text.js';
import { CommandError } from '../../command-error.js';
import {
  examples,
  failedProfile,
  failedProfileAdvice,
  needsFollowUp,
  waitingMachines,
} from '../../presentation/describe/attention.js';
import { totalsOf } from '../../presentation/describe/rollouts.js';
import { type Extra, firstCause, listed } from '../../presentation/status/extras.js';
import { sentence } from '../../presentation/text/sentence.js';
import type { View } from '../../presentation/text/view.js';
import { truncate } from '../../presentation/text/wrap.js';
import type { Banner } from '../protocol.js';
import { rolloutTitle, stopCause, stopTone } from './rollouts.js';
import { ago, capitalise, severityTone } from './tones.js';

export interface Lists {
  readonly health?: Extra<GetFleetHealthResponse>;
  readonly pending?: Extra<ListPendingMachinesResponse>;
  readonly rollouts?: Extra<ListRolloutsResponse>;
}

interface Sources extends Lists {
  readonly status: GetStatusResponse;
  readonly webhooks?: Extra<ListWebhooksResponse>;
}

const shownRollouts = 3;
const maxCauseLength = 200;

export function attentionOf(sources: Sources, view: View): Banner[] {
  const { status, health, pending, rollouts } = sources;
  return [
    ...nodeFindings(listed(health)),
    ...stoppedRollouts(listed(rollouts)?.rollouts ?? [], view),
    ...failedProfiles(listed(rollouts)?.rollouts ?? []),
    ...closedEnrolment(status),
    ...pendingMachines(listed(pending)),
    ...unchecked(sources),
  ].sort((a, b) => Number(a.tone !== 'bad') - Number(b.tone !== 'bad'));
}

/** The items about enrolment replace its finding, because they lead to the page with the remedy. */
function nodeFindings(response: GetFleetHealthResponse | undefined): Banner[] {
  return (response?.findings ?? [])
    .filter(({ severity, code }) => severity !== 'INFO' && code !== 'ENROLMENT_PENDING')
    .map((group) => ({
      title: `${counted(group.count, 'node')} ${printable(group.title)}.`,
      text: truncate(firstCause(group), maxCauseLength),
      tone: severityTone(group.severity),
      link: { label: 'View nodes', page: 'nodes', query: { finding: group.code } },
    }));
}

function failedProfiles(newestFirst: readonly Rollout[]): Banner[] {
  return newestFirst
    .filter((each) => each.servesFailedProfile)
    .slice(0, shownRollouts)
    .map((rollout) => ({
      title: failedProfile.title,
      text: failedProfileAdvice(rollout),
      tone: 'bad',
      link: { label: 'View rollout', page: 'rollout', query: { id: rollout.id } },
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
  const names = waitingMachines(response);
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
  const { health, pending, rollouts, webhooks } = sources;
  const tooOld =
    'health' in sources && health === undefined ? 'the provisioner is too old to diagnose nodes' : undefined;
  const causes = [health, pending, rollouts, webhooks].flatMap((response) => {
    if (response instanceof CommandError) return [response.message];
    return response !== undefined && 'unavailable' in response ? response.unavailable : [];
  });
  const cause = causes[0] ?? tooOld;
  if (cause === undefined) return [];
  const link = { label: 'View services', page: 'services' } as const;
  const text = sentence(capitalise(printable(cause)));
  return [{ title: 'This list may be incomplete.', text, tone: 'warning', link }];
}
