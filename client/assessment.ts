// Repeats a call that selects by health or finding until the provisioner has assessed every node.

import { type Clock, sleep } from '../shared/async/clock.ts';
import { counted } from '../shared/text.ts';

export interface AssessmentWait {
  /** Calls GetFleetHealth without a filter, which costs the provisioner less than the selection. */
  readonly poll: () => Promise<unknown>;
  readonly report?: ((unassessed: number) => void) | undefined;
  readonly toError: (message: string) => Error;
  readonly clock: Clock;
}

const pollIntervalMs = 500;
/**
 * The time without progress in the [wait of `--health` and `--finding`](updates.md#stored-conditions).
 * @limit commands The command fails, and changes no node.
 */
const maxStallMs = 60_000;

/** Returns the first response without `unassessed`. Rejects if the assessment makes no progress for a minute. */
export async function whenAssessed<Response>(
  fetch: () => Promise<Response>,
  { poll, report, toError, clock }: AssessmentWait,
): Promise<Response> {
  // An edit can raise the number, and it can oscillate around a stuck node, so progress is a fall to a new number.
  const seen = new Set<number>();
  let previous = Number.POSITIVE_INFINITY;
  let deadline = 0;
  for (;;) {
    const response = await fetch();
    let left = unassessedIn(response);
    if (left === 0) return response;
    while (left > 0) {
      if (left < previous && !seen.has(left)) deadline = clock.monotonic() + maxStallMs;
      seen.add(left);
      previous = left;
      if (clock.monotonic() >= deadline) throw toError(stallMessage(left));
      report?.(left);
      await pause(clock);
      left = unassessedIn(await poll());
    }
  }
}

/** Neither the clock's timers nor an idle connection keep the process alive. */
async function pause(clock: Clock): Promise<void> {
  const keepAlive = setInterval(() => {}, pollIntervalMs);
  await sleep(clock, pollIntervalMs);
  clearInterval(keepAlive);
}

function unassessedIn(response: unknown): number {
  return (response as { readonly unassessed?: number }).unassessed ?? 0;
}

function stallMessage(left: number): string {
  return `cannot select the nodes: the provisioner has yet to check ${counted(left, 'node')}, and has made no progress for a minute; check "slipway status" and the provisioner's log, or select by name or profile`;
}
