import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { FakeClock } from '../../test/support/fakes/fake-clock.ts';
import { temporaryDirectory } from '../../test/support/temporary-directory.ts';
import { WatchedFiles } from './watched-files.ts';

async function open(content: string) {
  const path = join(temporaryDirectory(), 'limit');
  writeFileSync(path, content);
  const clock = new FakeClock();
  const log = { info: vi.fn(), warn: vi.fn() };
  const file = await WatchedFiles.open({
    setting: 'limit_file',
    paths: [path],
    parse: ([text = '']) => BigInt(text),
    logAs: { noun: 'limit', reloaded: 'limit_reloaded', failed: 'limit_invalid' },
    clock,
    log,
  });
  return { path, clock, log, file };
}

test('rejects a file that is invalid at startup', async () => {
  await expect(open('one')).rejects.toThrow(SyntaxError);
});

test('applies a change at the next poll, and logs it once', async () => {
  const { path, clock, log, file } = await open('1');
  writeFileSync(path, '2');
  await clock.advance(1_000);
  await expect.poll(() => file.current).toBe(2n);
  await file.refresh();
  expect(log.info.mock.calls).toEqual([[{ event: 'limit_reloaded' }, expect.any(String)]]);
});

test.each([
  ['invalid', (path: string) => writeFileSync(path, 'two')],
  ['missing', (path: string) => rmSync(path)],
])('keeps its value and warns once while the file is %s', async (_state, damage) => {
  const { path, log, file } = await open('1');
  damage(path);
  await file.refresh();
  await file.refresh();
  expect([file.current, file.problem]).toEqual([1n, expect.any(String)]);
  expect(log.warn.mock.calls).toEqual([[{ event: 'limit_invalid' }, expect.any(String)]]);
  writeFileSync(path, '1');
  await file.refresh();
  expect(file.problem).toBeUndefined();
  await file.refresh();
  expect(log.info.mock.calls).toEqual([[{ event: 'limit_reloaded' }, expect.any(String)]]);
});
