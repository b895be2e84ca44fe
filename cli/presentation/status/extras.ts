// Formats the parts of the status that GetStatus lacks: webhooks, rollouts, and the nodes' states and problems.

import type { GetFleetTotalsResponse } from '../../../shared/gen/slipway/provisioner/v1/fleet.js';
import type { ListNodeProblemsResponse } from '../../../shared/gen/slipway/provisioner/v1/inspection.js';
import {
  type ListRolloutsResponse,
  RolloutOperation,
  RolloutState,
} from '../../../shared/gen/slipway/provisioner/v1/rollouts.js';
import {
  type ListWebhooksResponse,
  WebhookState,
} from '../../../shared/gen/slipway/provisioner/v1/webhooks.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { count } from '../../../shared/text.js';
import { CommandError } from '../../command-error.js';
import { examples, failedProfile, needsFollowUp, problemTitles } from '../describe/attention.js';
import { failingNodes } from '../describe/failures.js';
import { totalsLine } from '../fleet/lines.js';
import { enumName } from '../text/enum-name.js';
import { summariseLines } from '../text/multiline.js';
import type { StyledText } from '../text/style.js';
import type { View } from '../text/view.js';
import { nonBreakingSpace } from '../text/wrap.js';

/** A response, the call's failure, or undefined if the provisioner is too old to have the RPC. */
export type Extra<Response> = Response | CommandError | undefined;

/** Returns a line for each failing webhook, and one for all the others. */
export function webhookStatusLines(response: Extra<ListWebhooksResponse>): StyledText[] {
  if (response instanceof CommandError) return [unknownLine(response)];
  const { webhooks = [] } = response ?? {};
  const failing = webhooks.filter(({ state }) => state !== WebhookState.OK);
  const lines = failing.map(({ name, state, lagEvents, lastError }): StyledText => {
    const summary = `${printable(name)}: ${enumName(WebhookState, state).toLowerCase()}, ${count(lagEvents, 'event')} behind`;
    return {
      text: lastError === '' ? summary : `${summary}; last error: ${summariseLines(lastError)}`,
      style: 'bad',
    };
  });
  return failing.length === webhooks.length ? lines : [...lines, `${webhooks.length - failing.length} ok`];
}

/** Unlike the counts of runs, this includes rollbacks and the failures from before a restart. */
export function nodesLines(totals: Extra<GetFleetTotalsResponse>, view: View): StyledText[] {
  if (totals === undefined || totals instanceof CommandError) return totals ? [unknownLine(totals)] : [];
  const states = totalsLine(totals, { ...view, colour: false });
  const { reasons, total, note } = failingNodes(totals);
  if (total === 0) return [states];
  const causes = reasons.map((each) => `${each.count}${nonBreakingSpace}${printable(each.reason)}`);
  const text = `${total} failing${note && ` (${note})`}: ${causes.join(', ')}; see slipway fleet`;
  return [states, { text, style: 'bad' }];
}

/** Returns a line for each problem, and for each cluster member whose nodes are missing. */
export function problemLines(response: Extra<ListNodeProblemsResponse>): StyledText[] {
  if (response instanceof CommandError) return [unknownLine(response)];
  const { groups = [], unavailable = [] } = response ?? {};
  return [
    ...groups.map(({ reason, count: nodes, identities }): StyledText => {
      const [title, tone] = problemTitles[reason] ?? [`with ${printable(reason)}`, 'bad'];
      const text = `${count(nodes, 'node')} ${title}: ${examples(identities, nodes)}`;
      return { text, style: tone === 'bad' ? 'bad' : 'busy' };
    }),
    ...unavailable.map((why): StyledText => ({ text: `not included: ${printable(why)}`, style: 'busy' })),
  ];
}

/** Keeps the rollouts that need attention, or wait for absent nodes. */
export function needingAttention({ rollouts }: ListRolloutsResponse): ListRolloutsResponse {
  return {
    rollouts: rollouts.filter((each) => needsFollowUp(each) || each.servesFailedProfile || each.catchUpUntil),
  };
}

export function rolloutLines(response: Extra<ListRolloutsResponse>): StyledText[] {
  if (response instanceof CommandError) return [unknownLine(response)];
  return (response?.rollouts ?? []).flatMap((rollout) => {
    const {
      id,
      operation,
      state,
      failed,
      untouched,
      stopMessage,
      stopReason,
      servesFailedProfile,
      absent = 0,
      catchUpUntil,
    } = rollout;
    const title = `${enumName(RolloutOperation, operation)} ${id} ${enumName(RolloutState, state)}`;
    const summary = `${title.toLowerCase()}: ${failed} failed, ${untouched} untouched`;
    const mayResume =
      state === RolloutState.STOPPED &&
      failed === 0 &&
      !servesFailedProfile &&
      stopReason !== 'PROFILES_CHANGED';
    const style = catchUpUntil && !servesFailedProfile ? 'busy' : 'bad';
    return [
      printable(summary + (stopMessage && `; cause: ${stopMessage}`)),
      ...(mayResume ? [`To continue, run: slipway rollout resume ${printable(id)}`] : []),
      ...(catchUpUntil ? [`It waits to update ${count(absent, 'absent node')}.`] : []),
      ...(servesFailedProfile ? [`${failedProfile.title} ${failedProfile.text}`] : []),
    ].map((text): StyledText => ({ text, style }));
  });
}

function unknownLine({ message }: CommandError): StyledText {
  return { text: `unknown: ${message}`, style: 'busy' };
}
