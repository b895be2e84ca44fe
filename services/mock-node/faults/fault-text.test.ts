import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { readFaultText } from './fault-text.ts';

let folder: string;
let path: string;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'slipway-faults-'));
  path = join(folder, 'faults');
});

afterEach(() => rmSync(folder, { recursive: true }));

test('reads a regular file', async () => {
  writeFileSync(path, 'jwt:hang # from now on\n');
  expect(await readFaultText(path)).toBe('jwt:hang # from now on\n');
});

test('rejects a missing file', async () => {
  await expect(readFaultText(path)).rejects.toThrow('ENOENT');
});

test('rejects a folder', async () => {
  await expect(readFaultText(folder)).rejects.toThrow('not a regular file');
});

test('rejects a FIFO without blocking', async () => {
  execFileSync('mkfifo', [path]);
  await expect(readFaultText(path)).rejects.toThrow('not a regular file');
});

test('rejects a device without reading it', async () => {
  await expect(readFaultText('/dev/zero')).rejects.toThrow('not a regular file');
});

test('rejects an oversized file without reading it', async () => {
  writeFileSync(path, '#'.repeat((1 << 20) + 1));
  await expect(readFaultText(path)).rejects.toThrow('has 1048577 bytes; the limit is 1048576');
});
