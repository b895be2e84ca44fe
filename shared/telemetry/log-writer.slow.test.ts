import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { temporaryDirectory } from '../../test/support/temporary-directory.ts';
import { droppedLogLines, LogWriter, logFile } from './log-writer.ts';

test('buffers while the reader stalls, counts what it drops, and resumes with whole lines in order', async () => {
  let isStalled = true;
  const written: Buffer[] = [];
  const write = (bytes: Buffer) => {
    if (isStalled) throw Object.assign(new Error('the pipe is full'), { code: 'EAGAIN' });
    written.push(bytes.subarray(0, 700));
    return Math.min(bytes.length, 700);
  };
  const lines = Array.from({ length: 5000 }, (_, index) => `${String(index).padEnd(1023)}\n`);
  const before = droppedLogLines();
  const dropped = await new Promise((onRecovered) => {
    const writer = new LogWriter({ write, reopen: () => {} }, onRecovered);
    for (const line of lines) writer.write(line);
    isStalled = false;
  });
  expect([dropped, droppedLogLines() - before]).toEqual([904, 904]);
  expect(Buffer.concat(written).toString() === lines.slice(0, 4096).join('')).toBe(true);
});

test('reopens a rotated file, and keeps the old one if that fails', () => {
  const path = join(temporaryDirectory(), 'log');
  const file = logFile(path);
  renameSync(path, `${path}.1`);
  file.reopen();
  file.write(Buffer.from('a'));
  renameSync(path, `${path}.2`);
  mkdirSync(path);
  expect(() => file.reopen()).toThrow(/EISDIR/);
  file.write(Buffer.from('b'));
  expect([1, 2].map((number) => readFileSync(`${path}.${number}`, 'utf8'))).toEqual(['', 'ab']);
});

test('opens a named pipe that has no reader, and does not wait when it is full', () => {
  const path = join(temporaryDirectory(), 'log');
  execFileSync('mkfifo', [path]);
  const file = logFile(path);
  expect(file.write(Buffer.alloc(4 << 20))).toBeLessThan(4 << 20);
  file.reopen();
  expect(() => file.write(Buffer.from('a'))).toThrow(/EAGAIN/);
});

test('a process exits although nobody reads its output and a child has made it blocking', async () => {
  const script = `
    import { spawnSync } from 'node:child_process';
    import { createLogger } from '${new URL('./logger.ts', import.meta.url).href}';
    const log = createLogger({ service: 'x', site: 'lab', level: 'info', logfile: 'stdout' });
    spawnSync('true', { stdio: 'inherit' });
    for (let line = 0; line < 10_000; line++) log.info('x'.repeat(1000));
    process.exit(7);`;
  const child = spawn(process.execPath, ['--input-type=module', '-e', script]);
  onTestFinished(() => void child.kill('SIGKILL'));
  expect(await once(child, 'exit')).toEqual([7, null]);
});
