import { expect, test } from 'vitest';
import type { ProcessLoss } from '../protocol.ts';
import { describeLoss, isExpected } from './loss.ts';

const exited = (code: number | null, signal: string | null = null) =>
  ({ kind: 'EXITED', code, signal }) as const;
const unsolicitedOutput = { kind: 'PROTOCOL_ERROR' } as const;

test.each<[ProcessLoss['cause'], boolean, number, string]>([
  [
    exited(0),
    false,
    1,
    'a helper process exited with code 0 after 1 answer; another is started when it is needed',
  ],
  [
    exited(3),
    true,
    2,
    'a helper process exited with code 3 after 2 answers; the request is retried on a new process',
  ],
  [
    exited(null, 'SIGSEGV'),
    false,
    0,
    'a helper process was killed by SIGSEGV after 0 answers; another is started when it is needed',
  ],
  [
    { kind: 'CLOSED', stream: 'stdin' },
    true,
    7,
    'a helper process closed its standard input after 7 answers; the request is retried on a new process',
  ],
  [
    unsolicitedOutput,
    false,
    7,
    'a helper process wrote to standard output without being asked, after 7 answers, and was killed; another is started when it is needed',
  ],
])('describes %o', (cause, hadRequest, answered, logged) => {
  expect(describeLoss({ cause, hadRequest, answered, stderr: '' })).toBe(logged);
});

test('only exit code 0 is a clean exit', () => {
  const isFine = (cause: ProcessLoss['cause']) =>
    isExpected({ cause, hadRequest: false, answered: 1, stderr: '' });
  expect([exited(0), exited(1), exited(null, 'SIGTERM'), unsolicitedOutput].map(isFine)).toEqual([
    true,
    false,
    false,
    false,
  ]);
});
