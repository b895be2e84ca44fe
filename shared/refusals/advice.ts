// Renders the remedy for a refusal.

import { type Advice, renderAdvice, stepsOf } from '../model/advice.ts';
import { approve, findCause } from '../model/causes.ts';
import { reportRefusals } from './reasons.ts';
import type { RefusedNode } from './recent-refusals.ts';

export const keylessAdvice =
  'The machine has no node key, so it cannot be approved. Upgrade its agent, or give it another name';

/** Most of these refusals end no run, so the table of causes lacks them. */
const adviceByReason = new Map<string, Advice>([
  ...Object.entries(reportRefusals).map(([reason, { remedy }]) => [reason, remedy] as const),
  ['NAME_CONTESTED', ['Several machines claim this name', approve]],
]);

/**
 * Returns an empty string for a reason without advice.
 *
 * @param machine fills in the placeholders of commands
 */
export function refusalAdvice(reason: string, machine?: Pick<RefusedNode, 'identity' | 'nodeKey'>): string {
  const steps = stepsOf(adviceByReason.get(reason) ?? findCause(reason)?.remedy ?? []);
  if (!machine?.identity) return renderAdvice(steps);
  if (machine.nodeKey === undefined && steps.some(({ kind }) => kind === 'APPROVE')) return keylessAdvice;
  return renderAdvice(steps, machine);
}
