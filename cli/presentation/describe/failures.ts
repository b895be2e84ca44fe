// Explains the counts of provisioning failures in the same way for the commands and the dashboard.

import { type GetFleetTotalsResponse, NodeState } from '../../../shared/gen/slipway/provisioner/v1/fleet.js';

/** The reason of a retired node's record. */
export const retired = 'NODE_RETIRED';
const refused = 'NODE_REFUSED';

const listFormat = new Intl.ListFormat('en-GB');

/** A retirement and a refusal have reasons too, but are the site's own decisions. */
export function isFailure(reason: string): boolean {
  return reason !== retired && reason !== refused;
}

/**
 * Explains why the counts by reason exceed the nodes in the state FAILED, as in `9 failed and 1 being retried`:
 * a node keeps its reason while it is retried. Returns an empty string if they do not.
 */
export function reasonsNote({ states, reasons }: GetFleetTotalsResponse): string {
  const inState = (wanted: NodeState) => sum(states.filter(({ state }) => state === wanted));
  const withReason = (wanted: string) => sum(reasons.filter(({ reason }) => reason === wanted));
  const failed = inState(NodeState.FAILED);
  const parts = Object.entries({
    failed,
    'being retried': sum(reasons.filter(({ reason }) => isFailure(reason))) - failed,
    refused: Math.min(withReason(refused), inState(NodeState.REFUSED)),
    'being retried after a refusal': withReason(refused) - inState(NodeState.REFUSED),
    retired: withReason(retired),
  }).flatMap(([label, nodes]) => (nodes > 0 ? `${nodes.toLocaleString('en')} ${label}` : []));
  return sum(reasons) > failed ? listFormat.format(parts) : '';
}

function sum(entries: readonly { readonly count: number }[]): number {
  return entries.reduce((total, { count }) => total + count, 0);
}
