import { expect, it, test } from 'vitest';
import { runScript } from '../../test/fakes/script.js';
import { Rest } from './rest.js';

const mib = 1024 * 1024;

/** A heap that each collection makes smaller by a third, down to what is in use. */
function heapOf({ used, size }: { readonly used: number; readonly size: number }) {
  const heap = {
    share: 0,
    collections: 0,
    busyShare: () => heap.share,
    usedBytes: used * mib,
    sizeBytes: size * mib,
    collect: async () => {
      heap.collections += 1;
      heap.sizeBytes = Math.max(heap.usedBytes, (heap.sizeBytes * 2) / 3);
    },
  };
  return heap;
}

async function lookOften(rest: Rest, times = 10): Promise<void> {
  for (let count = 0; count < times; count++) await rest.look();
}

test('a heap is collected after work, until it gets no smaller', async () => {
  const heap = heapOf({ used: 100, size: 200 });
  const rest = new Rest(heap, () => 0);
  await lookOften(rest);
  expect(heap.collections).toBe(0);
  heap.share = 0.5;
  await lookOften(rest);
  expect(heap.collections).toBe(0);
  heap.share = 0.01;
  await lookOften(rest, 5);
  expect(heap).toMatchObject({ sizeBytes: 100 * mib, collections: 3 });
});

test('a collection is no work after which the heap is collected', async () => {
  const heap = heapOf({ used: 100, size: 200 });
  const rest = new Rest(
    {
      ...heap,
      get sizeBytes() {
        return heap.sizeBytes;
      },
      busyShare: () => {
        const { share } = heap;
        heap.share = 0;
        return share;
      },
      collect: async () => {
        await heap.collect();
        heap.share = 0.5;
      },
    },
    () => 0,
  );
  heap.share = 0.5;
  await lookOften(rest, 5);
  expect(heap.collections).toBe(3);
});

test('what is forgotten long after the work is given back, too, and then the heap is left alone', async () => {
  const heap = heapOf({ used: 100, size: 200 });
  const rest = new Rest(heap, () => 0);
  heap.share = 0.5;
  await rest.look();
  heap.share = 0;
  await lookOften(rest, 30);
  heap.usedBytes = 50 * mib;
  await lookOften(rest, 10);
  expect(heap.sizeBytes).toBe(50 * mib);
  await lookOften(rest, 600);
  const { collections } = heap;
  await lookOften(rest, 5_000);
  expect(heap.collections).toBe(collections);
});

test.each([
  { what: 'all at once', counts: [50_000, 0], collections: 1 },
  { what: 'little by little', counts: [8_000, 7_000, 6_000, 5_000, 4_000, 3_500], collections: 2 },
  { what: 'of two fleets', counts: [5_000, 0, 5_000, 0], collections: 2 },
  { what: 'while most stay', counts: [50_000, 40_000, 50_000, 40_000], collections: 0 },
  { what: 'that were few', counts: [999, 0, 999, 0], collections: 0 },
])('to forget nodes $what is worth $collections collections', async ({ counts, collections }) => {
  const heap = heapOf({ used: 100, size: 100 });
  let remembered = 0;
  const rest = new Rest(heap, () => remembered);
  for (remembered of counts) await lookOften(rest, 1_000);
  expect(heap.collections).toBe(collections);
});

test('peers that come and go for an hour have the heap collected once in five minutes at most', async () => {
  const heap = heapOf({ used: 100, size: 100 });
  let remembered = 0;
  const rest = new Rest(heap, () => remembered);
  for (let minute = 0; minute < 60; minute++) {
    for (remembered of [5_000, 5_000, 0]) await rest.look();
  }
  expect(heap.collections).toBe(12);
});

test('what was forgotten while there was a little to do is given back at the next rest', async () => {
  const heap = heapOf({ used: 100, size: 100 });
  let remembered = 0;
  const rest = new Rest(heap, () => remembered);
  heap.share = 0.05;
  for (remembered of [50_000, 0]) await lookOften(rest);
  expect(heap.collections).toBe(0);
  heap.share = 0;
  await rest.look();
  expect(heap.collections).toBe(1);
});

test('nothing is collected while there is a little to do', async () => {
  const heap = heapOf({ used: 100, size: 200 });
  const rest = new Rest(heap, () => 0);
  for (const share of [0.5, 0.05, 0.05, 0.05]) {
    heap.share = share;
    await rest.look();
  }
  expect(heap.collections).toBe(0);
});

test('a heap of which very much is in use is left alone: nothing else would run for too long', async () => {
  const heap = heapOf({ used: 300, size: 500 });
  const rest = new Rest(heap, () => 0);
  heap.share = 0.5;
  await rest.look();
  heap.share = 0;
  await lookOften(rest);
  expect(heap.collections).toBe(0);
});

it('gives back what a process does not use after work', { timeout: 60_000 }, async () => {
  const script = `
    import { getHeapStatistics } from 'node:v8';
    import { systemClock } from '${new URL('../clock.ts', import.meta.url).href}';
    import { giveBackAtRest } from '${new URL('./rest.ts', import.meta.url).href}';
    const clock = { ...systemClock, setTimer: (ms, callback) => systemClock.setTimer(ms / 20, callback) };
    giveBackAtRest(clock, { warn: console.error }, () => 0);
    const all = [];
    for (let index = 0; index < 600_000; index++) all.push({ name: 'node-' + index, numbers: [index] });
    globalThis.kept = all.filter((_, index) => index % 4 === 0);
    all.length = 0;
    const before = getHeapStatistics().total_heap_size;
    const timer = setInterval(() => {
      if (getHeapStatistics().total_heap_size > 0.6 * before) return;
      clearInterval(timer);
      console.log('smaller');
    }, 100);
  `;
  expect((await runScript(script).end()).stdout).toBe('smaller\n');
});
