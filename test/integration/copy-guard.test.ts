// Tests the copy guard of provisioners against the heartbeat list of a discovery service.

import { status } from '@grpc/grpc-js';
import { expect, test, vi } from 'vitest';
import { LiveProvisioners } from '../../services/discovery/registry/provisioners.ts';
import { CopyGuard, type SendHeartbeat } from '../../services/provisioner/cycle/sightings/copy-guard.ts';
import { RpcError } from '../../shared/grpc/errors.ts';
import { silentLogger } from '../../shared/telemetry/logger.ts';
import { FakeClock } from '../support/fakes/fake-clock.ts';

async function discovery(uptimeMs = 60_000, usesNodeKeys = true) {
  const clock = new FakeClock();
  const provisioners = new LiveProvisioners(clock);
  await clock.advance(uptimeMs);
  const start = (instance: string, lineage: string[], send?: SendHeartbeat) => {
    const log = { ...silentLogger(), error: vi.fn(), warn: vi.fn() };
    const guard = new CopyGuard({ instance, lineage: { current: lineage }, usesNodeKeys, clock, log });
    const connection = new AbortController();
    const admitted = vi.fn();
    void guard
      .admit(send ?? (async (own) => provisioners.record(own, instance)), connection.signal)
      .then(admitted);
    return { guard, log, admitted, die: () => connection.abort() };
  };
  return { clock, provisioners, start };
}

const { signal } = new AbortController();

test('a copy never gets the connection while its original is alive, and stays halted after it has gone', async () => {
  const { clock, start } = await discovery();
  const original = start('10.0.0.1', ['log']);
  const copy = start('copy', ['log', 'r1']);
  const call = copy.guard.assertCleared(signal).catch((error) => error);
  await clock.advance(3_000);
  expect(copy.admitted.mock.calls).toEqual([[expect.stringContaining('10.0.0.1')]]);
  expect(copy.log.error.mock.calls).toMatchObject([[{ event: 'original_running' }, expect.any(String)]]);
  expect(await call).toMatchObject({ failure: { kind: 'NOT_SENT' } });
  expect(original.admitted.mock.calls).toEqual([[undefined]]);
  expect(original.guard.isCleared).toBe(true);

  original.die();
  await clock.advance(60_000);
  expect(copy.guard.isCleared).toBe(false);
  const restarted = start('restarted', ['log', 'r1']);
  await clock.advance(1);
  expect(restarted.guard.isCleared).toBe(true);
});

test('a copy waits for the entry of a dead original to expire', async () => {
  const { clock, start } = await discovery();
  const original = start('original', ['log']);
  await clock.advance(1);
  original.die();
  const copy = start('copy', ['log', 'r1']);
  const call = copy.guard.assertCleared(signal);
  await clock.advance(9_000);
  expect(copy.guard.isChecking).toBe(true);
  expect(copy.admitted).not.toHaveBeenCalled();
  await clock.advance(2_000);
  expect(copy.admitted.mock.calls).toEqual([[undefined]]);
  await expect(call).resolves.toBeUndefined();
});

test('a copy gives its original time to reconnect to a discovery service that has just started', async () => {
  const { clock, start } = await discovery(0);
  const copy = start('copy', ['log', 'r1']);
  await clock.advance(5_000);
  start('original', ['log']);
  await clock.advance(5_000);
  expect(copy.admitted.mock.calls).toEqual([[expect.stringContaining('original')]]);
});

test('a running copy halts when its original returns', async () => {
  const { clock, start } = await discovery();
  const copy = start('copy', ['log', 'r1']);
  await clock.advance(1);
  expect(copy.guard.isCleared).toBe(true);
  const original = start('original', ['log']);
  await clock.advance(6_000);
  expect([copy.guard.halted.aborted, original.guard.halted.aborted]).toEqual([true, false]);
});

test('members of a restored cluster and an independent provisioner do not delay each other', async () => {
  const { clock, start } = await discovery();
  const all = [start('independent', ['other']), start('a', ['log', 'r1']), start('b', ['log', 'r1'])];
  await clock.advance(1);
  expect(all.map(({ admitted }) => admitted.mock.calls)).toEqual(all.map(() => [[undefined]]));
  await clock.advance(30_000);
  expect(all.map(({ guard }) => guard.isCleared)).toEqual([true, true, true]);
});

test('an instance that does not list the original clears no connection while another one does', async () => {
  const { clock, provisioners, start } = await discovery();
  start('original', ['log']);
  const copy = start('copy', ['log', 'r1'], async () => ({ others: [], uptimeMs: 60_000 }));
  const shared = copy.guard.admit(async (own) => provisioners.record(own, 'copy'), signal);
  for (let elapsed = 0; elapsed < 4_000; elapsed += 100) {
    expect([copy.guard.isCleared, copy.guard.holdsWebhooks]).toEqual([false, true]);
    await clock.advance(100);
  }
  expect(await shared).toContain('its original');
  expect(copy.admitted.mock.calls).toEqual([[expect.stringContaining('its original')]]);
});

test('an instance that is down does not keep a copy from using another', async () => {
  const { clock, start } = await discovery();
  const copy = start('copy', ['log', 'r1']);
  const down = copy.guard.admit(() => Promise.reject(new RpcError(status.UNAVAILABLE, 'down')), signal);
  await clock.advance(1_000);
  expect(await down).toBe('down');
  expect(copy.admitted.mock.calls).toEqual([[undefined]]);
});

test('an unreachable discovery service does not clear a copy', async () => {
  const { clock, start } = await discovery();
  const withNone = start('b', ['log', 'r1'], () =>
    Promise.reject(new RpcError(status.UNAVAILABLE, 'failed')),
  );
  const call = withNone.guard.assertCleared(signal).catch((error) => error);
  await clock.advance(20_000);
  expect(withNone.admitted.mock.calls).toEqual([['failed']]);
  expect(withNone.guard.holdsWebhooks).toBe(false);
  expect(await call).toMatchObject({ failure: { kind: 'NOT_SENT' } });
});

test.each([
  { other: ['other'], usesNodeKeys: true, warnings: 1 },
  { other: ['other'], usesNodeKeys: false, warnings: 0 },
  { other: ['log'], usesNodeKeys: true, warnings: 0 },
  { other: ['log', 'r1'], usesNodeKeys: true, warnings: 0 },
])(
  'logs $warnings warnings about a provisioner of the store $other, with node keys: $usesNodeKeys',
  async ({ other, usesNodeKeys, warnings }) => {
    const { clock, start } = await discovery(60_000, usesNodeKeys);
    const { log } = start('own', ['log']);
    start('10.0.0.2', other);
    await clock.advance(120_000);
    const warning = [{ event: 'discovery_shared', address: '10.0.0.2' }, expect.any(String)];
    expect(log.warn.mock.calls).toEqual(Array(warnings).fill(warning));
  },
);

test('does not warn about a predecessor with another store that stops soon after the start', async () => {
  const { clock, start } = await discovery();
  const predecessor = start('predecessor', ['lost']);
  await clock.advance(60_000);
  const { log } = start('own', ['log']);
  await clock.advance(10_000);
  predecessor.die();
  await clock.advance(120_000);
  expect(log.warn).not.toHaveBeenCalled();
});
