// The pure functions that move a rollout's nodes between untouched, open, absent and finished.

import { printable } from '../../../../shared/telemetry/printable.ts';
import { count, keepEnds } from '../../../../shared/text.ts';
import { hasAbsentNodes, type NodeResult, type Rollout, type Stop, untouchedCount } from './rollout.ts';
import { isUntried, needsFirstNode, type ProfiledNode, Slots } from './slots.ts';

export interface SelectedNode {
  readonly position: number;
  readonly identity: string;
}

export type PlacedNode = SelectedNode & ProfiledNode;

export type End =
  /** `isExemptFromLimit` marks a failure that the change did not cause. It does not count towards `maxFailures`. */
  | { readonly kind: 'RESULT'; readonly result: NodeResult; readonly isExemptFromLimit?: boolean }
  | { readonly kind: 'UNTOUCHED'; readonly stop?: Stop };

/**
 * The message in a node's result in a rollout.
 * @limit store It is truncated. A hook's failure keeps its first line and the end of its output.
 */
export const maxMessageBytes = 1_024;

/** Bounds the head. A profile that is evicted is tried on one node again. */
const maxProven = 200;

const firstNodeFailed: Stop = { reason: 'FIRST_NODE_FAILED', message: 'the update failed on its first node' };

/** Makes a running rollout stop without waiting for its open nodes. */
export function stopping(rollout: Rollout, stop: Stop): Rollout {
  return rollout.state === 'RUNNING' ? { ...rollout, state: 'STOPPING', stop } : rollout;
}

/** Makes a rollout stop once the nodes that have begun are finished. */
export function draining(rollout: Rollout, stop: Stop | undefined): Rollout {
  return rollout.stop || !stop ? rollout : { ...rollout, stop };
}

/** Ends the rollout if nothing is left to do. */
export function ended(rollout: Rollout, now: number): Rollout {
  const { open, stop, state, catchUpUntil } = rollout;
  const hasUntouched = untouchedCount(rollout) > 0;
  if (open.length > 0 || (hasUntouched && !stop)) return rollout;
  const hasMissed = catchUpUntil !== undefined && hasAbsentNodes(rollout);
  if (stop && (hasUntouched || hasMissed || state === 'STOPPING'))
    return { ...rollout, state: 'STOPPED', endedAt: now };
  return { ...rollout, state: 'FINISHED', stop: undefined, endedAt: now };
}

/**
 * Opens the first `taken` nodes, and adds an entry whenever another batch begins. A batch has the nodes that may be in
 * progress together, so its total is an estimate.
 *
 * @param upcoming untouched nodes, in the expected order
 */
export function withOpened(rollout: Rollout, upcoming: readonly PlacedNode[], taken: number): Rollout {
  const { open, batch, batchSize } = rollout;
  const nodes = upcoming.slice(0, taken);
  const recent = [...rollout.recent];
  let { number, left } = rollout.shownBatch ?? { number: batch, left: 0 };
  for (const [index, { identity: first }] of nodes.entries()) {
    if (left === 0) {
      const slots = new Slots(rollout);
      const members = upcoming.slice(index).filter((node) => slots.take(node));
      [number, left] = [number + 1, members.length];
      const total = number + Math.ceil((untouchedCount(rollout) - index - left) / batchSize);
      recent.push({ batch: { number, total, first, last: members.at(-1)?.identity ?? first } });
    }
    left -= 1;
  }
  return {
    ...withoutUntouched(rollout, nodes),
    open: [...open, ...nodes.map(({ position }) => position)],
    batch: open.length === 0 ? batch + 1 : batch,
    shownBatch: { number, left },
    recent,
  };
}

/** Closes an open node, and applies the limit on failures. */
export function withEnd(before: Rollout, node: PlacedNode, end: End): Rollout {
  const { position } = node;
  if (!before.open.includes(position)) return before;
  const rollout = { ...before, open: before.open.filter((each) => each !== position) };
  if (end.kind === 'UNTOUCHED') return draining(withUntouched(rollout, position), end.stop);
  // Only an update is sure to get a result soon. Other rollouts are often stopped because a node never returns.
  const mayBeChanging =
    rollout.operation === 'UPDATE' && (end.result.result === 'UNFINISHED' || end.result.reason === 'TIMEOUT');
  const abandoned = mayBeChanging ? [...(rollout.abandoned ?? []), position] : rollout.abandoned;
  const next = withResult({ ...rollout, abandoned }, node, end.result);
  if (end.result.result === 'SUCCEEDED' && rollout.operation === 'UPDATE') return withProof(next, node);
  if (end.result.result !== 'FAILED' || end.isExemptFromLimit) return next;
  return withFailure(isUntried(next, node.profile) ? withFailedFirstNode(next, node.profile) : next);
}

/** Turns a node's success into a failure, and applies the limit on failures. */
export function withLateFailure(rollout: Rollout, identity: string, result: NodeResult): Rollout {
  const counts = { ...rollout.counts, SUCCEEDED: rollout.counts.SUCCEEDED - 1 };
  const next = withResult({ ...rollout, counts }, { identity }, result);
  const disproven = rollout.proven?.find(({ onlyNode }) => onlyNode === identity);
  if (disproven === undefined) return withFailure(next);
  const proven = rollout.proven?.filter((each) => each !== disproven);
  return withFailure(withFailedFirstNode({ ...next, proven }, disproven.profile));
}

/** Stops a rollout because an update that it has not sent has failed on an untried profile. */
export function withOtherFailure(rollout: Rollout, identity: string): Rollout {
  const message = `an earlier update with the same content failed on ${identity}`;
  return draining({ ...rollout, hasFirstNodeFailed: true }, { ...firstNodeFailed, message });
}

function withProof(rollout: Rollout, { identity, profile }: ProfiledNode): Rollout {
  const others = rollout.proven?.filter((each) => each.profile !== profile) ?? [];
  const proof = isUntried(rollout, profile) ? { profile, onlyNode: identity } : { profile };
  return { ...rollout, proven: [...others, proof].slice(-maxProven) };
}

function withFailedFirstNode(rollout: Rollout, profile: string): Rollout {
  const source = profile === '' ? 'the helper' : `the profile ${profile}`;
  const message = `the update failed on the first node of ${source}`;
  const stop = needsFirstNode(rollout) ? firstNodeFailed : { ...firstNodeFailed, message };
  return draining({ ...rollout, hasFirstNodeFailed: true }, stop);
}

function withFailure(rollout: Rollout): Rollout {
  const failing = { ...rollout, failures: rollout.failures + 1 };
  return draining(failing, failureStop(failing));
}

/** Returns the reason to stop if too many nodes have failed, also if the rollout has ended without a `stop`. */
export function failureStop(rollout: Rollout): Stop | undefined {
  const { failures, maxFailures } = rollout;
  if (rollout.hasFirstNodeFailed || (failures > 0 && needsFirstNode(rollout))) return firstNodeFailed;
  const message = `${count(failures, 'node')} failed (--max-failures ${maxFailures})`;
  return failures < maxFailures ? undefined : { reason: 'MAX_FAILURES', message };
}

/** Marks an untouched node as absent, which counts as unfinished. */
export function withAbsent(rollout: Rollout, node: SelectedNode, message: string): Rollout {
  const marked = withAbsentBit(withoutUntouched(rollout, [node]), node.position, true);
  return withResult(marked, node, { result: 'UNFINISHED', reason: 'ABSENT', message });
}

/** Gives an absent node its final result or, without one, makes it untouched again. */
export function withAbsenceEnded(
  rollout: Rollout,
  node: SelectedNode,
  result: NodeResult | undefined,
): Rollout {
  const cleared = withAbsentBit(rollout, node.position, false);
  if (cleared.absent === rollout.absent) return rollout;
  const next = { ...cleared, counts: { ...rollout.counts, UNFINISHED: rollout.counts.UNFINISHED - 1 } };
  return result ? withResult(next, node, result) : withUntouched(next, node.position);
}

function withResult(
  rollout: Rollout,
  { identity }: Pick<SelectedNode, 'identity'>,
  { result, reason, cause, message }: NodeResult,
): Rollout {
  const lines = message
    .trim()
    .replaceAll('\t', ' ')
    .split(/[\r\n]+/)
    .map(printable);
  const [summary = '', ...output] = keepEnds(lines.join('\n'), maxMessageBytes).split('\n');
  const node = { identity, result, reason, cause, message: summary, output: output.join('\n') || undefined };
  const counts = { ...rollout.counts, [result]: rollout.counts[result] + 1 };
  return { ...rollout, counts, recent: [...rollout.recent, { node }] };
}

function withUntouched(rollout: Rollout, position: number): Rollout {
  return { ...rollout, returned: [...rollout.returned, position].sort((a, b) => a - b) };
}

function withoutUntouched(rollout: Rollout, nodes: readonly SelectedNode[]): Rollout {
  const taken = new Set(nodes.map(({ position }) => position));
  const next = Math.max(rollout.next, Math.max(...taken) + 1);
  const passed = Array.from({ length: next - rollout.next }, (_, index) => rollout.next + index);
  return { ...rollout, next, returned: rollout.returned.concat(passed).filter((each) => !taken.has(each)) };
}

function withAbsentBit(rollout: Rollout, position: number, isSet: boolean): Rollout {
  const bits = Buffer.alloc(Math.ceil(rollout.nodes / 8));
  bits.write(rollout.absent ?? '', 'base64');
  const [byte, mask] = [bits.readUInt8(position >> 3), 1 << (position & 7)];
  bits.writeUInt8(isSet ? byte | mask : byte & ~mask, position >> 3);
  return { ...rollout, absent: bits.toString('base64') };
}
