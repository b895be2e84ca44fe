// Decides how many nodes a rollout calls in before their turn.

import { type Rollout, untouchedCount } from './rollout.ts';

// Dialled nodes and those with a kept stream need no room, so a small pool must not hold them back.
/**
 * The nodes that a rollout [calls in](updates.md#absent-nodes) before their turn, if discovery has few free streams.
 * @limit rollouts The others are called in as the rollout advances.
 */
export const minLookahead = 1_000;
// The nodes that a rollout passes over are stored in its head, and each candidate needs a probe about twice a minute.
/**
 * The nodes that a rollout calls in before their turn, however many free streams discovery has.
 * @limit rollouts The others are called in as the rollout advances.
 */
export const maxLookahead = 25_000;

/**
 * Divides discovery's room among the running rollouts. A small one leaves the rest of its share to the others.
 *
 * @param others the other stored rollouts
 */
export function lookaheadSize(room: number, others: readonly Rollout[]): number {
  const running = others.filter(({ state, stop }) => state === 'RUNNING' && !stop);
  const demands = running.map(untouchedCount).sort((a, b) => a - b);
  let left = room;
  for (const [index, demand] of demands.entries())
    left -= Math.min(demand, left / (demands.length + 1 - index));
  return left > minLookahead ? Math.min(Math.floor(left), maxLookahead) : minLookahead;
}
