// Formats node records as rows of the nodes page.

import { type NodeRecord, NodeState } from '../../../shared/gen/slipway/provisioner/v1/fleet.js';
import { Outcome } from '../../../shared/gen/slipway/provisioner/v1/host.js';
import { isCallHome } from '../../../shared/model/route.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { describeRunResult } from '../../describe/outcomes.js';
import { enumName } from '../../text/enum-name.js';
import { formatDistance } from '../../text/time.js';
import type { View } from '../../text/view.js';
import type { NodeRow, StateName } from '../protocol.js';
import { labelOf } from './tones.js';

export function nodeRow(record: NodeRecord, view: View): NodeRow {
  const { identity, state, stateSince, lastOutcome, reason, message, address, version } = record;
  return {
    identity: printable(identity),
    state: stateNameOf(state),
    reason: printable(reason),
    detail:
      lastOutcome === Outcome.UNSPECIFIED && reason === ''
        ? ''
        : describeRunResult({ outcome: lastOutcome, reason, message }),
    returnedUnrequested: record.unexpectedReturnAt !== undefined,
    changed: stateSince === undefined ? '' : `${formatDistance(stateSince, view)} ago`,
    address: displayAddress(address),
    callsHome: isCallHome(address),
    version: printable(version),
    labels: labelsOf(record),
  };
}

export function stateNameOf(state: NodeState): StateName {
  const name = enumName(NodeState, state);
  return { key: name.toLowerCase().replaceAll('_', '-'), label: labelOf(name) };
}

/** Omits the placeholder port of a node that calls home. */
export function displayAddress(address: string): string {
  return printable(isCallHome(address) ? address.slice(0, address.lastIndexOf(':')) : address);
}

export function labelsOf({ labels }: NodeRecord): string[] {
  return Object.entries(labels)
    .map(([name, value]) => printable(`${name}=${value}`))
    .sort();
}
