import { expect, test } from 'vitest';
import { FakeClock } from '../../../../test/support/fakes/fake-clock.ts';
import type { Binding } from '../../model/binding.ts';
import { MemoryKeyedStore } from '../../state/store/local/memory-keyed-store.ts';
import { BackupProbe } from './backup-probe.ts';

const dayMs = 86_400_000;

function site(withinMs = 2 * dayMs) {
  const clock = new FakeClock();
  const bindings: Partial<Binding>[] = [];
  const publications: { at: number; sequence: number }[] = [];
  const revisions = { history: async () => ({ publications }) };
  const values: { at: number }[] = [];
  const secrets = { read: async () => ({ values }) };
  const options = {
    withinMs,
    secrets,
    store: new MemoryKeyedStore(),
    bindings: () => bindings,
    revisions,
    clock,
  };
  // A new probe shows that the result comes from the store, as on another member or after a restart.
  const isOverdueAfter = async (days: number) => {
    await clock.advance(days * dayMs);
    const probe = new BackupProbe(options);
    await probe.poll();
    return probe.whyOverdue !== undefined;
  };
  return { clock, bindings, publications, values, probe: new BackupProbe(options), isOverdueAfter };
}

test('a site without changes needs no backup', async () => {
  expect(await site().isOverdueAfter(100)).toBe(false);
});

test('counts from the first change that the last backup lacks', async () => {
  const { clock, bindings, publications, probe, isOverdueAfter } = site();
  bindings.push({ boundAt: clock.now() });
  expect(await isOverdueAfter(1.5)).toBe(false);
  bindings.push({ boundAt: clock.now() });
  expect(await isOverdueAfter(1)).toBe(true);
  await probe.record(0);
  expect(await isOverdueAfter(30)).toBe(false);
  publications.push({ at: clock.now(), sequence: 1 });
  expect([await isOverdueAfter(1), await isOverdueAfter(1.1)]).toEqual([false, true]);
});

test('a stored secret needs a backup, because no command returns it', async () => {
  const { clock, values, probe, isOverdueAfter } = site();
  values.push({ at: clock.now() });
  expect(await isOverdueAfter(3)).toBe(true);
  await probe.record(0);
  expect(await isOverdueAfter(3)).toBe(false);
});

test('a backup does not cover a change made while it ran, or replace the record of a later one', async () => {
  const { clock, bindings, probe, isOverdueAfter } = site();
  bindings.push({ retired: { at: clock.now() - 1_000, by: 'operator' } });
  await probe.record(2_000);
  expect(await isOverdueAfter(3)).toBe(true);
  await probe.record(0);
  await probe.record(4 * dayMs);
  expect(await isOverdueAfter(0)).toBe(false);
});

test('a backup under a clock that was far ahead hides no later change', async () => {
  const { clock, bindings, probe, isOverdueAfter } = site();
  clock.jumpWall(365 * dayMs);
  await probe.record(0);
  clock.jumpWall(-365 * dayMs);
  bindings.push({ boundAt: clock.now() });
  expect(await isOverdueAfter(3)).toBe(true);
  await probe.record(0);
  expect(await isOverdueAfter(0)).toBe(false);
});

test('notices revisions that the history has dropped', async () => {
  const { clock, publications, probe, isOverdueAfter } = site();
  await probe.record(0);
  await clock.advance(3 * dayMs);
  publications.push({ at: clock.now(), sequence: 80 });
  expect(await isOverdueAfter(0)).toBe(true);
});

test('0s turns the check off', async () => {
  const { clock, bindings, isOverdueAfter } = site(0);
  bindings.push({ boundAt: clock.now() });
  expect(await isOverdueAfter(100)).toBe(false);
});
