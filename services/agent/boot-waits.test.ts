import { expect, test } from 'vitest';
import { type Clock, systemClock } from '../../shared/async/clock.ts';
import type { Identity } from '../../shared/model/identity.ts';
import { silentLogger } from '../../shared/telemetry/logger.ts';
import { waitForMachine } from './boot-waits.ts';

const never = Number.POSITIVE_INFINITY;

test.each([
  ['a machine that is ready', 0, 0, undefined, 0],
  ['cloud-init', 40_000, 0, undefined, 40_000],
  ['cloud-init that does not finish', never, 0, undefined, 60_000],
  ['a late host name', 0, 3_000, undefined, 3_000],
  ['a host name that is never set', 0, never, undefined, 10_000],
  ['a host name that the identity does not depend on', 0, never, 'web-1' as Identity, 0],
])('the wait for %s', async (_name, cloudInitEndsAt, namedAt, identity, waitedMs) => {
  let now = 0;
  const clock: Clock = {
    ...systemClock,
    monotonic: () => now,
    setTimer: (delayMs, callback) => {
      now += delayMs;
      return systemClock.setTimer(0, callback);
    },
  };
  await waitForMachine(
    { cloud_init_timeout: 60_000, identity },
    { clock, log: silentLogger() },
    {
      isCloudInitPending: async () => now < cloudInitEndsAt,
      hostname: () => (now < namedAt ? 'localhost' : 'web-1'),
    },
  );
  expect(now).toBe(waitedMs);
});
