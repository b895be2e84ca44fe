// Waits for a new connection to the site after an update. An open connection proves nothing, because firewalls usually
// let established ones continue.

import type { ManagedSettings } from '../../../shared/agent/state/managed-settings.ts';
import { type Clock, sleep } from '../../../shared/async/clock.ts';
import { formatDuration } from '../../../shared/config/durations.ts';
import { cutOffPrefix } from '../../../shared/model/activation-failure.ts';
import type { Logger } from '../../../shared/telemetry/logger.ts';
import { clip } from '../../../shared/text.ts';
import { maxSummaryBytes } from './failure-text.ts';

/** Connects to discovery at a current address or at one that the settings name. Returns the failure, or undefined. */
export type SiteProbe = (settings: ManagedSettings | undefined) => Promise<string | undefined>;

export interface ReconnectOptions {
  /** Undefined for a node that does not report. */
  readonly probe?: SiteProbe | undefined;
  readonly clock: Clock;
  readonly signal: AbortSignal;
  readonly log: Logger;
}

const retryMs = 2_000;
/** A tunnel or a link can come up some time after a hook or a reboot. */
const maxSettlingMs = 20_000;
/** A firewall can load its rules some time after its hook has returned. */
const maxStartDelayMs = 10_000;

/**
 * Repeats a probe until it succeeds, and returns its last failure if the deadline passes first.
 *
 * @param deadline monotonic milliseconds
 * @throws the signal's reason
 */
export async function probeUntil(
  deadline: number,
  probe: () => Promise<string | undefined>,
  { clock, signal }: Pick<ReconnectOptions, 'clock' | 'signal'>,
): Promise<string | undefined> {
  let failure = await probe();
  while (failure !== undefined && clock.monotonic() < deadline) {
    await sleep(clock, Math.min(retryMs, deadline - clock.monotonic()), signal);
    failure = await probe();
  }
  return failure;
}

/**
 * Returns why the update must be rolled back, or undefined if the node has reached its site.
 *
 * @param timeoutMs undefined if the activation has no such check
 * @throws the signal's reason
 */
export async function awaitReconnect(
  timeoutMs: number | undefined,
  settings: ManagedSettings | undefined,
  options: ReconnectOptions,
): Promise<string | undefined> {
  const { probe, clock, log } = options;
  if (timeoutMs === undefined || probe === undefined) return undefined;
  const limit = formatDuration(timeoutMs);
  log.info(
    { event: 'reconnect_check_started' },
    `the update needs a new connection to the site within ${limit}`,
  );
  const failure = await probeUntil(clock.monotonic() + timeoutMs, () => probe(settings), options);
  if (failure === undefined) return undefined;
  return clip(
    `${cutOffPrefix}, and rolled back after ${limit} (reconnect_timeout): ${failure}`,
    maxSummaryBytes,
  );
}

/**
 * Returns true if the node connects to its site after a hook of a rollback, and still does a little later.
 *
 * @param timeoutMs the update's limit for its own connection check
 * @throws the signal's reason
 */
export async function staysConnected(
  timeoutMs: number,
  settings: ManagedSettings | undefined,
  options: ReconnectOptions,
): Promise<boolean> {
  const { probe, clock, signal } = options;
  const connects = async () => {
    const deadline = clock.monotonic() + Math.min(timeoutMs, maxSettlingMs);
    return (await probeUntil(deadline, async () => await probe?.(settings), options)) === undefined;
  };
  if (!(await connects())) return false;
  await sleep(clock, Math.min(timeoutMs, maxStartDelayMs), signal);
  return await connects();
}
