// Formats node records as rows of the nodes page.

import { type NodeRecord, NodeState } from '../../../shared/gen/slipway/provisioner/v1/fleet.js';
import { Outcome, UpdateState } from '../../../shared/gen/slipway/provisioner/v1/host.js';
import { isCallHome } from '../../../shared/model/route.js';
import { isWithdrawn } from '../../../shared/model/withdrawn-update.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { retired } from '../../presentation/describe/failures.js';
import { describeFaults, styledCondition, updateResult } from '../../presentation/describe/installation.js';
import { describeRunResult } from '../../presentation/describe/outcomes.js';
import { enumName } from '../../presentation/text/enum-name.js';
import { summariseLines } from '../../presentation/text/multiline.js';
import { formatRoughSpan } from '../../presentation/text/time.js';
import type { View } from '../../presentation/text/view.js';
import type { NodeRow, StateName, TonedText } from '../protocol.js';
import { ago, capitalise, labelOf, toned } from './tones.js';

export function nodeRow(record: NodeRecord, view: View): NodeRow {
  const { identity, state, stateSince, address, version, profile = '' } = record;
  const condition = styledCondition(record);
  return {
    identity: printable(identity),
    state: stateNameOf(state),
    ...lastResult(record),
    returnedUnrequested: record.unexpectedReturnAt !== undefined,
    condition: toned({ ...condition, text: capitalise(condition.text) }),
    isCloned: record.clone !== undefined,
    credentialProblems: capitalise(describeFaults(record)),
    profile: printable(profile),
    changed: ago(stateSince, view),
    expires: expiryOf(record, view),
    address: displayAddress(address),
    callsHome: isCallHome(address),
    version: printable(version),
    labels: labelsOf(record),
  };
}

function lastResult(record: NodeRecord): Pick<NodeRow, 'reason' | 'detail'> {
  const { state, lastOutcome, reason, message, update, renewal } = record;
  const isRenewal = (renewal?.since ?? 0) > (update?.since ?? 0);
  const attempt = isRenewal ? renewal : update;
  if (state === NodeState.CONFIRMED && attempt !== undefined) {
    const result = `${isRenewal ? 'Renewal' : 'Update'} ${updateResult(attempt)}`;
    const why = attempt.state === UpdateState.FAILED ? summariseLines(attempt.message) : '';
    return {
      reason: isWithdrawn(attempt.reason) ? '' : printable(attempt.reason),
      detail: why ? `${result}: ${why}` : result,
    };
  }
  if (reason === retired) return { reason: '', detail: capitalise(summariseLines(message)) };
  if (lastOutcome === Outcome.UNSPECIFIED && reason === '') return { reason, detail: '' };
  return { reason: printable(reason), detail: runResult({ outcome: lastOutcome, reason, message }) };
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

/** Omits the placeholder port of a node that calls home. */
export function displayAddress(address: string): string {
  return printable(isCallHome(address) ? address.slice(0, address.lastIndexOf(':')) : address);
}

export function labelsOf({ labels }: NodeRecord): string[] {
  return Object.entries(labels)
    .map(([name, value]) => printable(`${name}=${value}`))
    .sort();
}
