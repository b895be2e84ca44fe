import { beforeEach, describe, expect, test } from 'vitest';
import { StartError } from '../../../shared/process/start-error.ts';
import { FakeClock } from '../../../test/support/fakes/fake-clock.ts';
import { FaultFile } from './fault-file.ts';
import { formatFaults } from './parse.ts';

let clock: FakeClock;
/** The file's content, or the error that reading it throws. */
let content: string | Error;
let changes: string[];
let warnings: string[];

beforeEach(() => {
  clock = new FakeClock();
  content = '';
  changes = [];
  warnings = [];
});

function open(): Promise<FaultFile> {
  return FaultFile.open({
    path: '/faults',
    clock,
    onChange: (faults) => changes.push(formatFaults(faults)),
    warn: (message) => warnings.push(message),
    read: async () => {
      if (content instanceof Error) throw content;
      return content;
    },
  });
}

test('accepts several faults per line, comments and blank lines', async () => {
  content = '# of the replies\nconfigure:drop-reply, restart:drop-reply # both\r\n\n  jwt:hang:x1\n#';
  expect(formatFaults((await open()).faults)).toBe('configure:drop-reply, restart:drop-reply, jwt:hang:x1');
});

test('accepts an empty file', async () => {
  expect((await open()).faults).toEqual([]);
});

describe('at startup', () => {
  test('errors include the line number', async () => {
    content = 'jwt:hang\nkey:hnag\n\nfoo:hang,csr:hang';
    const opened = open();
    await expect(opened).rejects.toBeInstanceOf(StartError);
    await expect(opened).rejects.toThrow(
      /^--fault-file \/faults line 2: "key:hnag": .*did you mean hang\?; line 4: "foo:hang": expected an RPC/,
    );
  });

  test('at most ten errors are reported', async () => {
    content = Array.from({ length: 50_000 }, (_, index) => `ELF${index}`).join('\n');
    const problem = await open().catch((error: unknown) => String(error));
    expect(problem).toMatch(/line 10: "ELF9": .*; later lines were not checked$/);
    expect(problem).not.toContain('line 11');
  });

  test('a missing file is an error', async () => {
    content = new Error('ENOENT: no such file');
    await expect(open()).rejects.toThrow('--fault-file /faults cannot be read: ENOENT');
  });
});

describe('a change', () => {
  test('is applied after two polls return the same content', async () => {
    content = 'jwt:hang';
    const file = await open();
    await clock.advance(1_000);
    content = 'jwt:ha';
    await clock.advance(250);
    content = 'jwt:hang,key:hang';
    await clock.advance(250);
    expect(changes).toEqual([]);
    await clock.advance(250);
    expect(changes).toEqual(['jwt:hang, key:hang']);
    expect(formatFaults(file.faults)).toBe('jwt:hang, key:hang');
    await clock.advance(1_000);
    expect([changes.length, warnings]).toEqual([1, []]);
  });

  test('is applied immediately by refresh', async () => {
    const file = await open();
    content = 'jwt:hang';
    await file.refresh();
    expect(changes).toEqual(['jwt:hang']);
    await clock.advance(1_000);
    expect(changes).toHaveLength(1);
  });

  test('that is invalid causes one warning, and the previous faults are kept', async () => {
    content = 'jwt:hang';
    const file = await open();
    content = 'jwt:hnag';
    await clock.advance(2_000);
    expect(warnings).toEqual([
      expect.stringMatching(/^--fault-file \/faults line 1: "jwt:hnag": .*; keeping the previous faults/),
    ]);
    content = new Error('EACCES');
    await clock.advance(2_000);
    expect(warnings).toHaveLength(2);
    expect([formatFaults(file.faults), changes]).toEqual(['jwt:hang', []]);
    content = 'key:hang';
    await clock.advance(500);
    expect(changes).toEqual(['key:hang']);
  });

  test('is ignored after close', async () => {
    const file = await open();
    file.close();
    content = 'jwt:hang';
    await clock.advance(2_000);
    await file.refresh();
    expect([changes, clock.pendingTimers]).toEqual([[], 0]);
  });
});
