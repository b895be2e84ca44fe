// Delays the agent's start while the machine is still being set up.

import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { hostname } from 'node:os';
import { promisify } from 'node:util';
import { type Clock, sleep } from '../../shared/async/clock.ts';
import { formatDuration } from '../../shared/config/durations.ts';
import type { Logger } from '../../shared/telemetry/logger.ts';
import type { AgentConfig } from './config.ts';
import { usableName } from './platform/machine-names.ts';

/** The conditions that the start waits for. */
export interface BootProbes {
  readonly isCloudInitPending: () => Promise<boolean>;
  readonly hostname: () => string;
}

const hostNameWaitMs = 10_000;
const pollMs = 500;
const systemctlTimeoutMs = 5_000;

/**
 * Waits for cloud-init, and then for a real host name if the identity depends on it. Both waits have a time limit.
 *
 * The unit cannot be ordered after cloud-init instead: `systemctl start slipway-agent` in user data would deadlock.
 */
export async function waitForMachine(
  config: Pick<AgentConfig, 'cloud_init_timeout' | 'identity'>,
  { clock, log }: { readonly clock: Clock; readonly log: Logger },
  probes: BootProbes = { isCloudInitPending, hostname },
): Promise<void> {
  const waitWhile = async (
    isPending: () => boolean | Promise<boolean>,
    subject: string,
    timeoutMs: number,
  ) => {
    if (timeoutMs === 0 || !(await isPending())) return;
    log.info({ event: 'boot_wait_started' }, `waiting up to ${formatDuration(timeoutMs)} for ${subject}`);
    const deadline = clock.monotonic() + timeoutMs;
    while (clock.monotonic() < deadline) {
      await sleep(clock, pollMs);
      if (!(await isPending())) return;
    }
    log.warn({ event: 'boot_wait_expired' }, `starting without waiting any longer for ${subject}`);
  };
  await waitWhile(probes.isCloudInitPending, 'cloud-init to finish', config.cloud_init_timeout);
  if (config.identity !== undefined) return;
  await waitWhile(() => usableName(probes.hostname()) === undefined, 'a host name', hostNameWaitMs);
}

/** cloud-final.service installs packages and runs user scripts. It has a job from early boot until it ends. */
async function isCloudInitPending(): Promise<boolean> {
  if (!existsSync('/run/systemd/system')) return false;
  const args = ['show', '--property=Job', 'cloud-final.service'];
  return await promisify(execFile)('systemctl', args, { timeout: systemctlTimeoutMs }).then(
    ({ stdout }) => /^Job=[1-9]/.test(stdout),
    // systemd can be slow to answer while packages are being installed.
    (error: { killed?: boolean }) => error.killed === true,
  );
}
