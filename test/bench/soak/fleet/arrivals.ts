// Schedules node churn: racks arrive one after another, reboot and leave.

import { type Clock, sleep } from '../../../../shared/async/clock.ts';
import type { Plan } from '../plan.ts';

export interface NodeGroup {
  arrive(): Promise<void>;
  reboot(): Promise<void>;
  leave(): Promise<void>;
}

/**
 * Runs the schedule and resolves when all racks have left.
 *
 * @param open creates the rack with the given number, starting at 1
 * @param signal makes all present racks leave immediately
 * @throws the first error from a rack, or the signal's reason
 */
export async function arrivals(
  plan: Pick<Plan, 'spanMs' | 'racks' | 'rebootAfterMs' | 'leaveAfterMs'>,
  open: (number: number) => NodeGroup,
  clock: Clock,
  signal: AbortSignal,
): Promise<void> {
  const began = clock.monotonic();
  const untilMs = (ms: number) => sleep(clock, Math.max(0, began + ms - clock.monotonic()), signal);
  const runRack = async (number: number) => {
    const from = (number - 1) * plan.spanMs;
    await untilMs(from);
    const rack = open(number);
    try {
      await rack.arrive();
      await untilMs(from + plan.rebootAfterMs);
      await rack.reboot();
      await untilMs(from + plan.leaveAfterMs);
    } finally {
      await rack.leave();
    }
  };
  await Promise.all(Array.from({ length: plan.racks }, (_, index) => runRack(index + 1)));
}
