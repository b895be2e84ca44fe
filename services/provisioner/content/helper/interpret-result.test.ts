import { expect, test } from 'vitest';
import type { Identity } from '../../../../shared/model/identity.ts';
import { type HelperRun, interpretHelperResult } from './interpret-result.ts';

const good = '{"msg":"fine"}';

function interpret(end: HelperRun['end'], stdout = '', stderr = ''): unknown {
  try {
    return interpretHelperResult({ end, stdout: Buffer.from(stdout), stderr, timeoutMs: 10_000 });
  } catch (error) {
    return error;
  }
}

test('parses the output of a helper that exits with code 0', () => {
  expect(interpret({ kind: 'EXITED', code: 0, signal: null }, good)).toMatchObject({ msg: 'fine' });
});

test('a failed exit takes precedence over the output', () => {
  expect(interpret({ kind: 'EXITED', code: 3, signal: null }, good, 'no such host\n')).toMatchObject({
    reason: 'HELPER_EXIT',
    message: 'the helper exited with code 3: no such host',
  });
  expect(interpret({ kind: 'EXITED', code: null, signal: 'SIGSEGV' }, 'junk')).toMatchObject({
    reason: 'HELPER_EXIT',
    message: 'the helper was killed by SIGSEGV',
  });
  expect(interpret({ kind: 'TIMED_OUT' }, good, 'waiting for the CMDB')).toMatchObject({
    reason: 'HELPER_TIMEOUT',
    message: 'the helper, or a process that it started, did not finish within 10s: waiting for the CMDB',
  });
  expect(interpret({ kind: 'TOO_LARGE' }, good)).toMatchObject({ reason: 'HELPER_TOO_LARGE' });
});

test('reports no output as HELPER_EMPTY with stderr, and a blank line as HELPER_INVALID', () => {
  const exited = { kind: 'EXITED', code: 0, signal: null } as const;
  expect(interpret(exited, '', 'warning: nothing to say')).toMatchObject({
    reason: 'HELPER_EMPTY',
    message: 'the helper wrote nothing: warning: nothing to say',
  });
  expect(interpret(exited, '\n')).toMatchObject({ reason: 'HELPER_INVALID' });
});

test('invalid UTF-8 bytes become replacement characters', () => {
  const stdout = Buffer.concat([Buffer.from('{"msg":"'), Buffer.from([0xe9, 0xff]), Buffer.from('"}')]);
  const end = { kind: 'EXITED', code: 0, signal: null } as const;
  expect(interpretHelperResult({ end, stdout, stderr: '', timeoutMs: 1 }).msg).toBe('\ufffd\ufffd');
});

const hint = 'helper_mode: persistent needs a program that answers line by line, and flushes each answer';

test('parses the answer of a persistent helper like exec output', () => {
  const answered = { kind: 'ANSWERED' } as const;
  expect(interpret(answered, good)).toMatchObject({ msg: 'fine' });
  expect(interpret(answered, `${good}\r`)).toMatchObject({ msg: 'fine' });
  for (const blank of ['', '\r', ' ']) {
    expect(interpret(answered, blank, 'oh')).toMatchObject({
      reason: 'HELPER_EMPTY',
      message: 'the helper answered with an empty line: oh',
    });
  }
  expect(interpret(answered, '{')).toMatchObject({
    reason: 'HELPER_INVALID',
    message: expect.stringMatching(/; with helper_mode: persistent, an answer must be one line$/),
  });
  expect(interpret(answered, '{"msg":1}')).toMatchObject({
    reason: 'HELPER_INVALID',
    message: 'msg: expected a string, got the number 1',
  });
});

test('reports a persistent helper that exits without answering as HELPER_EXIT, with a hint for exec helpers', () => {
  const gone = (code: number | null, signal: string | null, answered: number, stdout = '') =>
    interpret({ kind: 'UNANSWERED', cause: { kind: 'EXITED', code, signal }, answered }, stdout, 'oh');
  expect(gone(0, null, 0)).toMatchObject({
    reason: 'HELPER_EXIT',
    message: `the helper exited with code 0 before it answered; ${hint}: oh`,
  });
  expect(gone(0, null, 5)).toMatchObject({ message: 'the helper exited with code 0 before it answered: oh' });
  expect(gone(3, null, 0)).toMatchObject({ message: 'the helper exited with code 3 before it answered: oh' });
  expect(gone(null, 'SIGKILL', 2, '{')).toMatchObject({
    message: 'the helper was killed by SIGKILL in the middle of its answer: oh',
  });
});

test('reports a slow persistent helper as HELPER_TIMEOUT, with a hint if it has never answered', () => {
  expect(interpret({ kind: 'TIMED_OUT', answered: 4 }, '', 'oh')).toMatchObject({
    reason: 'HELPER_TIMEOUT',
    message: 'the helper did not answer within 10s: oh',
  });
  expect(interpret({ kind: 'TIMED_OUT', answered: 0 })).toMatchObject({
    message: `the helper did not answer within 10s; it has answered nothing yet: ${hint}`,
  });
});

test('reports a protocol error as HELPER_INVALID', () => {
  for (const fault of ['MULTIPLE_LINES', 'INPUT_NOT_READ'] as const) {
    expect(interpret({ kind: 'PROTOCOL_ERROR', fault }, good)).toMatchObject({
      reason: 'HELPER_INVALID',
      message: expect.stringContaining('helper_mode: persistent'),
    });
  }
});

test('checks the identity in the reply only in persistent mode', () => {
  const expectedIdentity = 'n1' as Identity;
  const run = {
    stdout: Buffer.from('{"identity":"n2","msg":"fine"}'),
    stderr: '',
    timeoutMs: 1,
    expectedIdentity,
  };
  expect(interpretHelperResult({ ...run, end: { kind: 'EXITED', code: 0, signal: null } }).msg).toBe('fine');
  expect(() => interpretHelperResult({ ...run, end: { kind: 'ANSWERED' } })).toThrow(
    'identity: the answer is for n2, and n1 was asked about',
  );
});
