// Formats the parts of the status that GetStatus lacks: webhooks, rollouts, and the nodes' health and findings.

import type { FindingGroup } from '../../../shared/gen/slipway/provisioner/v1/findings.js';
import type { GetFleetHealthResponse } from '../../../shared/gen/slipway/provisioner/v1/fleet.js';
import type { ListPendingMachinesResponse } from '../../../shared/gen/slipway/provisioner/v1/identity.js';
import type { ListRolloutsResponse, Rollout } from '../../../shared/gen/slipway/provisioner/v1/rollouts.js';
import {
  type ListWebhooksResponse,
  WebhookState,
} from '../../../shared/gen/slipway/provisioner/v1/webhooks.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { count } from '../../../shared/text.js';
import { CommandError } from '../../command-error.js';
import { examples, failedProfile, needsFollowUp, waitingMachines } from '../describe/attention.js';
import { adviceLine, causeOf, healthCounts, severityStyle } from '../describe/findings.js';
import { describeWaiting, operationOf, stateOf, totalsOf } from '../describe/rollouts.js';
import { enumName } from '../text/enum-name.js';
import { summariseLines } from '../text/multiline.js';
import { sentence } from '../text/sentence.js';
import type { StyledText } from '../text/style.js';
import { formatTime } from '../text/time.js';
import type { View } from '../text/view.js';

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

/** Returns the response, or undefined if the call failed. */
export function listed<Response>(response: Extra<Response>): Response | undefined {
  return response instanceof CommandError ? undefined : response;
}

/** Returns the nodes' health, and a line for each cause that leaves nodes out. */
export function healthLines(response: Extra<GetFleetHealthResponse>): StyledText[] {
  if (response instanceof CommandError) return [unknownLine(response)];
  if (response?.nodes === undefined)
    return [{ text: 'unknown: the provisioner is too old to diagnose nodes; upgrade it', style: 'busy' }];
  const { nodes, unavailable } = response;
  return [
    nodes.total === 0
      ? 'none yet'
      : `${count(nodes.total, 'node')}: ${healthCounts(nodes, { colour: false })}`,
    ...unavailable.map((why): StyledText => ({ text: `incomplete: ${printable(why)}`, style: 'busy' })),
  ];
}

export function expiryLine(response: Extra<GetFleetHealthResponse>, view: View): string {
  const at = listed(response)?.nextExpiryAt;
  return at === undefined ? '' : `the next expiry of a node's credential is ${formatTime(at, view)}`;
}

/** Returns a line for the group. A problem also gets its first node's cause, and the next step. */
export function findingLines(group: FindingGroup): StyledText[] {
  const { code, severity, title, count: nodes, identities, advice } = group;
  const text = `${printable(`${count(nodes, 'node')} ${title} (${code})`)}: ${examples(identities, nodes)}`;
  if (severity === 'INFO') return [text];
  return [{ text, style: severityStyle(severity) }, `  ${firstCause(group)}`, `  ${adviceLine(advice)}`];
}

export function pendingLine(response: Extra<ListPendingMachinesResponse>): StyledText {
  const names = waitingMachines(listed(response));
  if (names.length === 0) return '';
  const machines = `${count(names.length, 'machine')} waiting for approval: ${examples(names, names.length)}`;
  return { text: `${machines}; see "slipway identity pending"`, style: 'busy' };
}

/** Returns a sentence about the group's first node. */
export function firstCause({ identities, first }: Pick<FindingGroup, 'identities' | 'first'>): string {
  return first === undefined ? '' : sentence(`${printable(identities[0] ?? '')} ${causeOf(first)}`);
}

/** Keeps the rollouts that need attention, or wait for absent nodes. */
export function needingAttention({ rollouts }: ListRolloutsResponse): ListRolloutsResponse {
  return { rollouts: rollouts.filter((each) => needsOperator(each) || each.catchUpUntil) };
}

/** Describes the rollouts that run, wait or need an operator. Only the last kind has a style. */
export function rolloutLines(response: Extra<ListRolloutsResponse>): StyledText[] {
  if (response instanceof CommandError) return [unknownLine(response)];
  const shown = (response?.rollouts ?? []).filter(
    (each) => needsOperator(each) || each.waitingFor !== undefined || each.endedAt === undefined,
  );
  return shown.flatMap((rollout) => {
    const { id, stopMessage, servesFailedProfile, advice = '' } = rollout;
    const cause = stopMessage === '' ? '' : `; cause: ${stopMessage}`;
    const text = printable(`${operationOf(rollout)} ${id} ${stateOf(rollout)}: ${totalsOf(rollout)}${cause}`);
    const notes = [
      describeWaiting(rollout),
      servesFailedProfile ? failedProfile.title : '',
      adviceLine(advice),
    ];
    return [
      { text, style: needsOperator(rollout) ? 'bad' : undefined },
      ...notes.filter(Boolean).map((note) => `  ${note}`),
    ];
  });
}

function needsOperator(rollout: Rollout): boolean {
  return needsFollowUp(rollout) || rollout.servesFailedProfile === true;
}

function unknownLine({ message }: CommandError): StyledText {
  return { text: `unknown: ${message}`, style: 'busy' };
}
