// Formats node records as rows of the nodes page.

import { type NodeRecord, NodeState } from '../../../shared/gen/slipway/provisioner/v1/fleet.js';
import { Outcome } from '../../../shared/gen/slipway/provisioner/v1/host.js';
import { displayAddress, isCallHome } from '../../../shared/model/route.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { causeOf, healthOf } from '../../presentation/describe/findings.js';
import { describeRunMessage, describeRunResult } from '../../presentation/describe/outcomes.js';
import { enumName } from '../../presentation/text/enum-name.js';
import { capitalise } from '../../presentation/text/sentence.js';
import { formatRoughSpan } from '../../presentation/text/time.js';
import type { View } from '../../presentation/text/view.js';
import type { NodeRow, StateName, TonedText } from '../protocol.js';
import { healthNameOf } from './health.js';
import { ago, labelOf } from './tones.js';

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

function detailOf(record: NodeRecord): string {
  const { findings, lastOutcome, reason, message } = record;
  if (healthOf(record) !== undefined) return findings[0] ? capitalise(causeOf(findings[0])) : '';
  if (lastOutcome === Outcome.UNSPECIFIED && reason === '') return '';
  return runResult({ outcome: lastOutcome, reason, message });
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
