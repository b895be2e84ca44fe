// Records whether a downloaded version is stable, so that the launcher can fall back to the previous one.

import type { Clock, Timer } from '../../../shared/async/clock.ts';
import { provingMs } from '../../../shared/model/agent-upgrade.ts';
import { CopiedDiskError } from '../copied-disk-error.ts';
import type { Versions } from './versions.ts';

interface Progress {
  /** Undefined until a boot has started. */
  readonly current: unknown;
  readonly startError: string | undefined;
}

const pollMs = 5_000;
const hangMs = 10 * 60_000;

/** EX_TEMPFAIL in sysexits.h. The systemd unit restarts the agent on it. */
export const upgradedExitCode = 75;
const orderlyExitCodes = [0, 2, upgradedExitCode];

/**
 * Clears the count of starts once the agent has run for a minute. Crashes a new version that cannot boot, because it
 * would otherwise retry within this process for ever. Returns the function to call at a clean stop.
 */
export function guardStart(
  versions: Versions,
  progress: Progress,
  clock: Clock,
  onProven?: () => void,
): () => void {
  const startedAt = clock.monotonic();
  let timer: Timer;
  let hasBooted = false;
  const poll = () => {
    const elapsedMs = clock.monotonic() - startedAt;
    hasBooted ||= progress.current !== undefined;
    const isStable = progress.current !== undefined && elapsedMs >= provingMs;
    const problem =
      progress.startError ??
      (!hasBooted && elapsedMs > hangMs ? 'it has not booted for 10 minutes' : undefined);
    const wasUnproven = versions.isUnproven;
    if (isStable) {
      versions.markStable();
      if (wasUnproven) onProven?.();
    } else if (problem !== undefined && wasUnproven) {
      throw new Error(`the upgraded agent cannot start: ${problem}`);
    }
    // Polling continues, because a second agent that is started by mistake counts as a start too.
    timer = clock.setTimer(isStable ? provingMs : pollMs, poll);
  };
  timer = clock.setTimer(pollMs, poll);
  return () => {
    timer.cancel();
    versions.clearStarts();
  };
}

/**
 * Decides whether this start counts towards a fallback. Call it as early as possible. The launcher counts every start and
 * is never upgraded, so a proven version clears the count, and restores it only if it crashes by itself. A kill, a power
 * cut, invalid settings and a failed system call are faults of the machine, which the previous version would have too.
 *
 * @returns the function to call with the error if the machine prevents the start, as with a busy port
 */
export function guardExit(versions: Versions, process: NodeJS.Process): (error?: unknown) => void {
  const isProven = versions.isUpgraded && !versions.isUnproven;
  const clearedStarts = isProven ? versions.starts : 0;
  if (isProven) versions.markStable();
  let hasLocalFault = false;
  let isCopiedDisk = false;
  process.on('uncaughtExceptionMonitor', (error) => {
    hasLocalFault ||= isSystemError(error);
  });
  process.on('exit', (code) => {
    // A copied disk must stop the agent for good, so it leads neither to a restart nor to a fallback.
    if (isCopiedDisk) return versions.clearStarts();
    // The systemd unit does not restart the agent after exit code 2, so the launcher would never go back.
    if (code === 2 && versions.isUnproven) process.exitCode = 1;
    const hasCrashed = !orderlyExitCodes.includes(code) && !hasLocalFault;
    const isEarly = process.uptime() * 1_000 < provingMs;
    if (clearedStarts > 0 && hasCrashed && isEarly) versions.restoreStarts(clearedStarts);
  });
  return (error) => {
    hasLocalFault = true;
    isCopiedDisk = error instanceof CopiedDiskError;
  };
}

function isSystemError(error: unknown): boolean {
  return error instanceof Error && ('syscall' in error || isSystemError(error.cause));
}
