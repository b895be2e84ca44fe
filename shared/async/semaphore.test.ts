import { expect, test } from 'vitest';
import { Semaphore } from './semaphore.ts';

test('limits concurrency and grants permits in FIFO order', async () => {
  const semaphore = new Semaphore(2);
  const entered: number[] = [];
  const releases: (() => void)[] = [];
  const callers = [1, 2, 3, 4].map(async (number) => {
    const release = await semaphore.acquire();
    entered.push(number);
    releases.push(release);
  });
  await Promise.all(callers.slice(0, 2));
  expect([semaphore.held, semaphore.waiting]).toEqual([2, 2]);
  releases[0]?.();
  await callers[2];
  expect(entered).toEqual([1, 2, 3]);
});

test('releasing twice returns only one permit', async () => {
  const semaphore = new Semaphore(1);
  const release = await semaphore.acquire();
  release();
  release();
  await semaphore.acquire();
  void semaphore.acquire();
  expect(semaphore.waiting).toBe(1);
});

test('an aborted waiter leaves the queue', async () => {
  const semaphore = new Semaphore(1);
  const release = await semaphore.acquire();
  const abort = new AbortController();
  const waiting = semaphore.acquire(abort.signal);
  abort.abort(new Error('gave up'));
  await expect(waiting).rejects.toThrow('gave up');
  release();
  await semaphore.use(async () => {});
});

test('an already aborted signal takes no permit', async () => {
  const semaphore = new Semaphore(1);
  await expect(semaphore.acquire(AbortSignal.abort(new Error('gone')))).rejects.toThrow('gone');
  expect(semaphore.held).toBe(0);
});

test('an abort after the grant does not release the permit', async () => {
  const semaphore = new Semaphore(1);
  const abort = new AbortController();
  const release = await semaphore.acquire(abort.signal);
  abort.abort();
  expect(semaphore.held).toBe(1);
  release();
  expect(semaphore.held).toBe(0);
});

test('releases the permit if the work fails', async () => {
  const semaphore = new Semaphore(1);
  await expect(semaphore.use(() => Promise.reject(new Error('no')))).rejects.toThrow('no');
  expect(await semaphore.use(async () => 'yes')).toBe('yes');
});

test('serves waiters in order after its queue has been empty', async () => {
  const semaphore = new Semaphore(1);
  const order: number[] = [];
  for (const batch of [[1, 2, 3], [4], [5, 6]]) {
    await Promise.all(batch.map((id) => semaphore.use(async () => order.push(id))));
  }
  expect(order).toEqual([1, 2, 3, 4, 5, 6]);
  expect(semaphore.held).toBe(0);
});
