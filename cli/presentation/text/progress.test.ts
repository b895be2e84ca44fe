import { expect, test } from 'vitest';
import { withNodeProgress } from './progress.ts';

/** Reports 1,000 nodes at each of the times, and then fails. */
async function outputAt(seconds: readonly number[], total?: number, errColumns?: number) {
  let nowMs = 0;
  const written: string[] = [];
  const terminal = {
    err: (text: string) => written.push(text),
    now: () => new Date(nowMs),
    env: {},
    errColumns,
  };
  const work = withNodeProgress(terminal, 'Planning', async (report) => {
    for (const [index, second] of seconds.entries()) {
      nowMs = second * 1_000;
      report(1_000, index === 0 ? total : undefined);
    }
    throw new Error('failed');
  });
  await expect(work).rejects.toThrow('failed');
  return written;
}

test('gives a log a line after two seconds, and then every ten', async () => {
  expect(await outputAt([1, 3, 8, 13], 3_500)).toEqual([
    'Planning: 2,000 of 3,500 nodes\n',
    'Planning: 4,000 of 4,000 nodes\n',
  ]);
});

test("redraws a terminal's line, and erases it before an error is printed", async () => {
  expect(await outputAt([3, 4, 5], undefined, 80)).toEqual([
    '\r\x1b[KPlanning: 2,000 nodes',
    '\r\x1b[KPlanning: 3,000 nodes',
    '\r\x1b[K',
  ]);
});
