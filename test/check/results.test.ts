import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { formatSummary, runParts } from './results.ts';

function part(name: string, passed: number, failed: number) {
  return { name, run: vi.fn(() => ({ counts: { passed, failed, skipped: 0 }, failures: [] })) };
}

test('a second invocation runs only the remaining parts and totals both', () => {
  const file = join(temporaryDirectory(), 'results.json');
  const quick = [part('types', 0, 1), part('unit', 5, 2)];
  runParts(quick, { file });
  const summary = formatSummary(runParts([...quick, part('e2e', 3, 0)], { file }));
  for (const { run } of quick) expect(run).toHaveBeenCalledOnce();
  expect(summary.split('\n').at(-1)).toBe('8 passed, 3 failed');
});

test('a part that did not finish counts as failed in the next invocation', () => {
  const file = join(temporaryDirectory(), 'results.json');
  const interrupted = { name: 'unit', run: () => expect.fail('killed') };
  expect(() => runParts([interrupted], { file })).toThrow('killed');
  expect(runParts([part('unit', 5, 0)], { file })).toMatchObject([{ counts: { passed: 0, failed: 1 } }]);
});

test('onlyNew omits a part that another process is still running', () => {
  const file = join(temporaryDirectory(), 'results.json');
  const summary = () => formatSummary(runParts([part('machine', 3, 0)], { file, onlyNew: true }));
  const run = () => {
    expect(summary()).toMatch(/^ok +machine: .*\n3 passed, 0 failed$/);
    expect(summary()).toBe('0 passed, 0 failed');
    return part('browser', 5, 0).run();
  };
  runParts([{ name: 'browser', run }], { file });
  expect(formatSummary(runParts([], { file })).split('\n').at(-1)).toBe('8 passed, 0 failed');
});

test('the summary starts with the slowest files of all parts', () => {
  const results = [[3, 20], [7]].map((times, index) => ({
    ...part('', 1, 0).run(),
    name: `suite ${index}`,
    seconds: 30,
    fileTimes: times.map((seconds) => ({ file: `${seconds}.test.ts`, seconds })),
  }));
  expect(formatSummary(results).match(/\d+\.test\.ts/g)).toEqual(['20.test.ts', '7.test.ts', '3.test.ts']);
});
