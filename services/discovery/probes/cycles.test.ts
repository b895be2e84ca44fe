import { expect, test } from 'vitest';
import { Semaphore } from '../../../shared/async/semaphore.ts';
import { RegistryHarness } from '../../../test/support/harnesses/registry-harness.ts';
import { Cycles } from './cycles.ts';
import { TargetProbes } from './target-probes.ts';
import { Targets } from './targets.ts';

const intervalMs = 60_000;
const slots = 10;

function setUp(targets: string[] = []) {
  const harness = new RegistryHarness({ slots });
  let completed = 0;
  const cycles = new Cycles({
    clock: harness.clock,
    registry: harness.registry,
    targets: new Targets(
      targets,
      () => Promise.reject(new Error('no file')),
      () => {},
    ),
    probes: new TargetProbes({
      registry: harness.registry,
      prober: harness.prober,
      limiter: new Semaphore(8),
      nodeNetworks: [],
      lookup: async () => [],
      intervalMs,
      signal: harness.stop.signal,
      failed: () => {},
    }),
    intervalMs,
    slots,
    completed: () => completed++,
  });
  return { harness, cycles, completed: () => completed };
}

function fleet(harness: RegistryHarness, size: number): void {
  for (let index = 0; index < size; index++) {
    const node = harness.boot(`n${index}`, `10.0.${index >> 8}.${index & 255}:7430`);
    harness.report(node, 'STARTUP', { reply: { leaseMs: 3_600_000, nextReportMs: 10_000 } });
  }
  harness.takeEvents();
}

test('sights each live node once per interval, spread evenly', async () => {
  const { harness, cycles, completed } = setUp();
  fleet(harness, 500);
  await cycles.start();
  const counts: number[] = [];
  for (let part = 0; part < slots; part++) {
    await harness.clock.advance(intervalMs / slots);
    counts.push(harness.takeEvents().length);
  }
  expect(counts.reduce((sum, count) => sum + count)).toBe(500);
  expect(Math.max(...counts)).toBeLessThan(100);
  expect(completed()).toBe(1);
  expect(harness.clock.pendingTimers).toBe(1);
});

test('probes targets at startup and then once per interval, spread evenly', async () => {
  const targets = Array.from({ length: 20 }, (_, index) => `10.0.0.${index}:7430`);
  const { harness, cycles } = setUp(targets);
  await cycles.start();
  await harness.clock.advance(1000);
  expect(harness.prober.probed.splice(0)).toHaveLength(20);
  await harness.clock.advance(intervalMs / slots);
  expect(harness.prober.probed.splice(0)).toHaveLength(2);
  await harness.clock.advance((intervalMs / slots) * 9);
  expect(harness.prober.probed.splice(0)).toEqual(targets.slice(2));
});

test('an on-demand cycle sights every node promptly and returns its counts', async () => {
  const { harness, cycles, completed } = setUp(['10.9.0.1:7430']);
  fleet(harness, 1200);
  expect(await cycles.discover()).toEqual({ sighted: 1200, probed: 1 });
  await harness.clock.advance(100);
  expect(new Set(harness.takeEvents()).size).toBe(1200);
  expect(harness.prober.probed).toEqual(['10.9.0.1:7430']);
  expect(completed()).toBe(1);
});

test('merges requests during an on-demand cycle into one further cycle', async () => {
  const { harness, cycles } = setUp();
  fleet(harness, 1200);
  for (let time = 0; time < 10; time++) await cycles.discover();
  await harness.clock.advance(1000);
  expect(harness.takeEvents()).toHaveLength(2400);
  expect(harness.clock.pendingTimers).toBe(0);
});

test('skips nodes that shut down during an on-demand cycle', async () => {
  const { harness, cycles } = setUp();
  fleet(harness, 600);
  await cycles.discover();
  const last = [...harness.registry.live()].at(-1);
  if (last === undefined) throw new Error('no nodes');
  harness.report({ ...last, sequence: last.sequence }, 'SHUTDOWN', { sequence: 99n });
  await harness.clock.advance(100);
  const events = harness.takeEvents();
  expect(events.filter((event) => event.startsWith('SIGHTED'))).toHaveLength(599);
});

test('sights nothing after it is stopped', async () => {
  const { harness, cycles } = setUp();
  fleet(harness, 2000);
  await cycles.start();
  await cycles.discover();
  cycles.stop();
  harness.takeEvents();
  await harness.clock.advance(intervalMs);
  expect(harness.takeEvents()).toEqual([]);
  expect(harness.clock.pendingTimers).toBe(0);
});
