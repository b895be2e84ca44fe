// Formats node records as rows of the nodes page.

import { type NodeRecord, NodeState } from '../../../shared/gen/slipway/provisioner/v1/fleet.js';
import { Outcome, UpdateState } from '../../../shared/gen/slipway/provisioner/v1/host.js';
import { displayAddress, isCallHome } from '../../../shared/model/route.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { causeOf } from '../../presentation/describe/findings.js';
import { updateResult } from '../../presentation/describe/installation.js';
import { describeRunResult } from '../../presentation/describe/outcomes.js';
import { enumName } from '../../presentation/text/enum-name.js';
import { formatRoughSpan } from '../../presentation/text/time.js';
import type { View } from '../../presentation/text/view.js';
import type { NodeRow, StateName, TonedText } from '../protocol.js';
import { healthNameOf } from './health.js';
import { ago, capitalise, labelOf, severityTone } from './tones.js';

export function nodeRow(record: NodeRecord, view: View): NodeRow {
  const { identity, state, stateSince, address, version, profile = '', findings } = record;
  const severities = new Map(findings.map(({ code, severity }) => [code, severity]));
  return {
    identity: printable(identity),
    state: stateNameOf(state),
    health: healthNameOf(record),
    findings: [...severities].map(([code, severity]) => ({
      text: printable(code),
      tone: severityTone(severity),
    })),
    detail: findings[0] === undefined ? lastResult(record) : capitalise(causeOf(findings[0])),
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

/** A failed update is shown only as a finding, which ends with a fix or a revert. */
function lastResult({ state, lastOutcome, reason, message, update, renewal }: NodeRecord): string {
  const isRenewal = (renewal?.since ?? 0) > (update?.since ?? 0);
  const attempt = isRenewal ? renewal : update;
  if (state === NodeState.CONFIRMED && attempt !== undefined && attempt.state !== UpdateState.FAILED)
    return `${isRenewal ? 'Renewal' : 'Update'} ${updateResult(attempt)}`;
  if (lastOutcome === Outcome.UNSPECIFIED && reason === '') return '';
  return runResult({ outcome: lastOutcome, reason, message });
}

/** Omits an outcome that only repeats the badge beside it. */
export function runResult(run: Parameters<typeof describeRunResult>[0]): string {
  return capitalise(describeRunResult(run).replace(/^deferred: /, ''));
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
