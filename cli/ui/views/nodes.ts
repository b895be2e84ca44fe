// Formats node records as rows of the nodes page.

import { type NodeRecord, NodeState } from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { Outcome } from '../../../shared/gen/slipway/provisioner/v1/host.ts';
import { displayAddress, isCallHome } from '../../../shared/model/route.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { causeOf } from '../../presentation/describe/findings.ts';
import { describeRunMessage, describeRunResult } from '../../presentation/describe/outcomes.ts';
import { enumName } from '../../presentation/text/enum-name.ts';
import { capitalise } from '../../presentation/text/sentence.ts';
import { formatRoughSpan } from '../../presentation/text/time.ts';
import type { View } from '../../presentation/text/view.ts';
import type { NodeRow, StateName, TonedText } from '../protocol.ts';
import { healthNameOf } from './health.ts';
import { ago, labelOf } from './tones.ts';

export function nodeRow(record: NodeRecord, view: View): NodeRow {
  const { identity, state, stateSince, address, version, profile = '' } = record;
  return {
    identity: printable(identity),
    state: stateNameOf(state),
    health: healthNameOf(record),
    detail: detailOf(record),
    returnedUnrequested: record.unexpectedReturnAt !== undefined,
    profile: printable(profile),
    changed: ago(stateSince, view),
    expires: expiryOf(record, view),
    address: printable(displayAddress(address)),
    callsHome: isCallHome(address),
    version: printable(version),
    labels: labelsOf(record),
  };
}

function detailOf({ findings: [first] }: NodeRecord): string {
  return first === undefined ? '' : capitalise(causeOf(first));
}

/** Omits an outcome that only repeats the badge beside it. */
export function runResult(run: Parameters<typeof describeRunResult>[0]): string {
  const message = run.outcome === Outcome.DEFERRED ? describeRunMessage(run) : '';
  return capitalise(message || describeRunResult(run));
}

function expiryOf({ credentialExpiresAt: at }: NodeRecord, view: View): TonedText {
  if (at === undefined) return { text: '', tone: 'neutral' };
  const leftMs = at.getTime() - view.now;
  if (leftMs <= 0) return { text: 'Expired', tone: 'bad' };
  return { text: `in ${formatRoughSpan(leftMs)}`, tone: 'neutral' };
}

export function stateNameOf(state: NodeState): StateName {
  const name = enumName(NodeState, state);
  return { key: name.toLowerCase().replaceAll('_', '-'), label: labelOf(name) };
}

export function labelsOf({ labels }: NodeRecord): string[] {
  return Object.entries(labels)
    .map(([name, value]) => printable(`${name}=${value}`))
    .sort();
}
