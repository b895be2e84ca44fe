// The pure functions that move a rollout's nodes between untouched, open, absent and finished.

import { printable } from '../../../../shared/telemetry/printable.js';
import { count, keepEnds } from '../../../../shared/text.js';
import { hasAbsentNodes, type NodeResult, type Rollout, type Stop, untouchedCount } from './rollout.js';

export interface SelectedNode {
  readonly position: number;
  readonly identity: string;
}

export type End =
  /** `isExemptFromLimit` marks a failure that the change did not cause. It does not count towards `maxFailures`. */
  | { readonly kind: 'RESULT'; readonly result: NodeResult; readonly isExemptFromLimit?: boolean }
  | { readonly kind: 'UNTOUCHED'; readonly stop?: Stop };

export const maxMessageBytes = 1_024;

/** Returns how many nodes may be open. An update takes one at a time until one has changed. */
export function widthOf(rollout: Rollout): number {
  return needsFirstNode(rollout) ? 1 : rollout.batchSize;
}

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
 * Opens the first `taken` nodes, and adds an entry whenever another `batchSize` nodes begin.
 *
 * @param upcoming untouched nodes, in the expected order
 */
export function withOpened(rollout: Rollout, upcoming: readonly SelectedNode[], taken: number): Rollout {
  const { open, batch, batchSize } = rollout;
  const nodes = upcoming.slice(0, taken);
  const recent = [...rollout.recent];
  let { number, left } = rollout.shownBatch ?? { number: batch, left: 0 };
  for (const [index, { identity: first }] of nodes.entries()) {
    if (left === 0) {
      const members = upcoming.slice(index, index + widthOf(rollout));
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
export function withEnd(before: Rollout, node: SelectedNode, end: End): Rollout {
  const { position } = node;
  if (!before.open.includes(position)) return before;
  const rollout = { ...before, open: before.open.filter((each) => each !== position) };
  if (end.kind === 'UNTOUCHED') return draining(withUntouched(rollout, position), end.stop);
  // Only an update is sure to get a result soon. Other rollouts are often stopped because a node never returns.
  const mayBeChanging =
    rollout.operation === 'UPDATE' && (end.result.result === 'UNFINISHED' || end.result.reason === 'TIMEOUT');
  const abandoned = mayBeChanging ? [...(rollout.abandoned ?? []), position] : rollout.abandoned;
  const next = withResult({ ...rollout, abandoned }, node, end.result);
  if (end.result.result !== 'FAILED' || end.isExemptFromLimit) return next;
  return withFailure(next);
}

/** Turns a node's success into a failure, and applies the limit on failures. */
export function withLateFailure(rollout: Rollout, identity: string, result: NodeResult): Rollout {
  const counts = { ...rollout.counts, SUCCEEDED: rollout.counts.SUCCEEDED - 1 };
  return withFailure(withResult({ ...rollout, counts }, { identity }, result));
}

function withFailure(rollout: Rollout): Rollout {
  const failing = { ...rollout, failures: rollout.failures + 1 };
  return draining(failing, failureStop(failing));
}

/** Returns the reason to stop if too many nodes have failed, also if the rollout has ended without a `stop`. */
export function failureStop(rollout: Rollout): Stop | undefined {
  const { failures, maxFailures } = rollout;
  if (rollout.hasFirstNodeFailed || (failures > 0 && needsFirstNode(rollout)))
    return { reason: 'FIRST_NODE_FAILED', message: 'the update failed on its first node' };
  const message = `${count(failures, 'node')} failed (--max-failures ${maxFailures})`;
  return failures < maxFailures ? undefined : { reason: 'MAX_FAILURES', message };
}

/** Marks an untouched node as absent. Older releases and clients know it as unfinished. */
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

function needsFirstNode({ operation, counts }: Rollout): boolean {
  return operation === 'UPDATE' && counts.SUCCEEDED === 0;
}

function withResult(
  rollout: Rollout,
  { identity }: Pick<SelectedNode, 'identity'>,
  { result, reason, message }: NodeResult,
): Rollout {
  const lines = message
    .trim()
    .replaceAll('\t', ' ')
    .split(/[\r\n]+/)
    .map(printable);
  const [summary = '', ...output] = keepEnds(lines.join('\n'), maxMessageBytes).split('\n');
  const node = { identity, result, reason, message: summary, output: output.join('\n') || undefined };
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
