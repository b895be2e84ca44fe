// Records whether a downloaded version is stable, so that the launcher can fall back to the previous one.

import type { Clock, Timer } from '../../../shared/async/clock.js';
import type { Versions } from './versions.js';

interface Progress {
  /** Undefined until a boot has started. */
  readonly current: unknown;
  readonly startError: string | undefined;
}

const pollMs = 5_000;
const stableMs = 60_000;
const hangMs = 10 * 60_000;

/**
 * Clears the count of starts once the agent has run for a minute. Crashes a new version that cannot boot, because it
 * would otherwise retry within this process for ever. Returns the function to call at a clean stop.
 */
export function guardStart(versions: Versions, progress: Progress, clock: Clock): () => void {
  const startedAt = clock.monotonic();
  let timer: Timer;
  let hasBooted = false;
  const poll = () => {
    const elapsedMs = clock.monotonic() - startedAt;
    hasBooted ||= progress.current !== undefined;
    const isStable = progress.current !== undefined && elapsedMs >= stableMs;
    const problem =
      progress.startError ??
      (!hasBooted && elapsedMs > hangMs ? 'it has not booted for 10 minutes' : undefined);
    if (isStable) versions.markStable();
    else if (problem !== undefined && versions.isUnproven)
      throw new Error(`the upgraded agent cannot start: ${problem}`);
    // Polling continues, because a second agent that is started by mistake counts as a start too.
    timer = clock.setTimer(isStable ? stableMs : pollMs, poll);
  };
  timer = clock.setTimer(pollMs, poll);
  return () => {
    timer.cancel();
    versions.clearStarts();
  };
}

/** The systemd unit does not restart the agent after exit code 2, so the launcher would never go back. */
export function restartIfUnproven(versions: Versions, process: NodeJS.Process): void {
  process.on('exit', (code) => {
    if (code === 2 && versions.isUnproven) process.exitCode = 1;
  });
}
