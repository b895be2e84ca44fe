// Explains the counts of provisioning failures in the same way for the commands and the dashboard.

import { type GetFleetTotalsResponse, NodeState } from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';

/** The reason of a retired node's record. */
export const retired = 'NODE_RETIRED';
const refused = 'NODE_REFUSED';

const listFormat = new Intl.ListFormat('en-GB');

/** Returns false for a retirement or a refusal, which have reasons too, but are the site's own decisions. */
export function isFailure(reason: string): boolean {
  return reason !== retired && reason !== refused;
}

/**
 * Breaks down the nodes that have a reason, as in `9 failed and 1 being retried`. They can outnumber the nodes
 * in the state FAILED, for example because a node keeps its reason while it is retried.
 *
 * @returns an empty string if they do not outnumber the failed nodes
 */
export function reasonsNote({ states, reasons }: GetFleetTotalsResponse): string {
  const inFailedState = sum(states.filter(({ state }) => state === NodeState.FAILED));
  if (sum(reasons) <= inFailedState) return '';

  const inRefusedState = sum(states.filter(({ state }) => state === NodeState.REFUSED));
  const withFailureReason = sum(reasons.filter(({ reason }) => isFailure(reason)));
  const withRefusedReason = sum(reasons.filter(({ reason }) => reason === refused));
  const withRetiredReason = sum(reasons.filter(({ reason }) => reason === retired));
  const groups = [
    { label: 'failed', count: inFailedState },
    { label: 'being retried', count: withFailureReason - inFailedState },
    { label: 'refused', count: Math.min(withRefusedReason, inRefusedState) },
    { label: 'being retried after a refusal', count: withRefusedReason - inRefusedState },
    { label: 'retired', count: withRetiredReason },
  ];
  const phrases = groups
    .filter(({ count }) => count > 0)
    .map(({ label, count }) => `${count.toLocaleString('en')} ${label}`);
  return listFormat.format(phrases);
}

function sum(entries: readonly { readonly count: number }[]): number {
  return entries.reduce((total, { count }) => total + count, 0);
}
