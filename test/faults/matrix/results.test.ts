import { expect, test } from 'vitest';
import { formatTable, missingCells, readResults } from '../results.ts';
import { cellName, faults, steps } from '../table.ts';

interface TestResult {
  readonly title: string;
  readonly status: string;
}

function report(matrix: readonly TestResult[], processes: readonly TestResult[] = []): string {
  return JSON.stringify({
    testResults: [
      { name: '/project/test/faults/matrix/matrix.test.ts', assertionResults: matrix },
      { name: '/project/test/faults/processes/some.test.ts', assertionResults: processes },
    ],
  });
}

const all = steps.flatMap((step) =>
  faults.map((fault) => ({ title: `${cellName(step, fault)}: PROVISIONED; CONFIRMED`, status: 'passed' })),
);

test('shows the result of every cell', () => {
  const [first, , ...others] = all;
  const failed = { title: first?.title ?? '', status: 'failed' };
  const lines = formatTable(readResults(report([failed, ...others]))).split('\n');
  expect(lines).toHaveLength(steps.length + 1);
  expect(lines[1]).toMatch(/^IDENTIFY +FAILED +missing( +ok){7}$/);
});

test('reports skipped cells as missing', () => {
  const [first, ...others] = all;
  const skipped = { title: first?.title ?? '', status: 'skipped' };
  expect(missingCells(readResults(report(all)).matrix)).toEqual([]);
  expect(missingCells(readResults(report([skipped, ...others])).matrix)).toEqual([
    'IDENTIFY × provisioner crash',
  ]);
});

test('shows real-process results after a slash', () => {
  const real = [{ title: 'CONFIGURE × lost reply: the node is confirmed', status: 'passed' }];
  const text = formatTable(readResults(report(all, real)));
  expect(text).toContain('ok / ok');
  expect(text).toContain('real processes');
});

test('ignores tests that are not matrix cells', () => {
  const { matrix } = readResults(report([{ title: 'a node that boots: is confirmed', status: 'failed' }]));
  expect([...matrix]).toEqual([]);
});
