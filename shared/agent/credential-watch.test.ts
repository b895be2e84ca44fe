import { expect, test } from 'vitest';
import { FakeClock } from '../../test/support/fakes/fake-clock.ts';
import { type Identity, newRunId } from '../model/identity.ts';
import { loggerTo } from '../telemetry/logger.ts';
import { CredentialWatch } from './credential-watch.ts';
import { planRenewal, renewalDelayMs } from './state/credential-times.ts';
import { commitConfiguration, initialState, withStage } from './state/node-state.ts';

const hourMs = 3_600_000;

/** Watches credentials that are due after half of their lifetime. */
function watch(lifetimeMs: number, { ageMs = 0, delayMs = 0 } = {}) {
  const clock = new FakeClock();
  const issuedAt = clock.now() - ageMs;
  const times = { issuedAt, renewAt: issuedAt + lifetimeMs / 2, expiresAt: issuedAt + lifetimeMs };
  const [dueAt, warnedAt]: [number[], number[]] = [[], []];
  const log = loggerTo(
    { write: () => warnedAt.push(clock.monotonic()) },
    { service: 'agent', site: '', level: 'warn' },
  );
  const onDue = () => dueAt.push(clock.monotonic());
  return { clock, dueAt, warnedAt, watcher: new CredentialWatch({ times, delayMs, onDue, clock, log }) };
}

test('signals the renewal and the expiry once each, on time', async () => {
  const { clock, dueAt, warnedAt, watcher } = watch(250_000);
  await clock.advance(hourMs);
  watcher.stop();
  expect([dueAt, warnedAt, clock.pendingTimers]).toEqual([[125_000], [250_000], 0]);
});

test('notices a suspend within a minute', async () => {
  const { clock, dueAt } = watch(8760 * hourMs);
  clock.jumpWall(5000 * hourMs);
  await clock.advance(60_000);
  expect(dueAt).toEqual([60_000]);
});

test('does not postpone the renewal if the clock is set back', async () => {
  const { clock, dueAt } = watch(250_000);
  clock.jumpWall(-200_000);
  await clock.advance(hourMs);
  expect(dueAt).toEqual([125_000]);
  expect(watch(hourMs, { ageMs: -24 * hourMs }).watcher.isDue).toBe(true);
});

test('an overdue renewal waits for the delay after an activation', async () => {
  const { clock, dueAt } = watch(hourMs, { ageMs: 2 * hourMs, delayMs: 20_000 });
  await clock.advance(60_000);
  expect(dueAt).toEqual([20_000]);
});

test('plans the renewal between half and two thirds of the lifetime that ends first', () => {
  const all = [
    { issuedAt: 0, expiresAt: 9000 },
    { issuedAt: 1000, expiresAt: 7000 },
  ];
  expect([0, 1].map((draw) => planRenewal(all, () => draw)?.renewAt)).toEqual([4000, 5000]);
});

test.each([
  ['success', hourMs, 20_000],
  ['failure', hourMs, 180_000],
  ['failure', 1000 * hourMs, hourMs],
  ['failure', 0, 5_000],
])('after a %s with a lifetime of %i ms, delays the renewal by %i ms', (result, expiresAt, delayMs) => {
  const credentials = { issuedAt: 0, renewAt: 0, expiresAt };
  const staged = { digest: '', staging: '', files: [], credentials };
  const installed = commitConfiguration(initialState('web-1' as Identity), newRunId(), staged, 0);
  const activationFailure = { runId: newRunId(), message: '' };
  const failed = { ...withStage(installed, activationFailure.runId, 'FAILED', 0), activationFailure };
  const delays = [-hourMs, 1000, 2 * hourMs].map((now) =>
    renewalDelayMs(result === 'success' ? installed : failed, now),
  );
  expect(delays).toEqual([delayMs, delayMs - 1000, 0]);
});
