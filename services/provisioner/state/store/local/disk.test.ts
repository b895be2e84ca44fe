import { mkdtempSync, readdirSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { describeWriteError, makeLockFile, tryToWrite } from './disk.ts';

let folder: string;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'slipway-disk-'));
});

afterEach(() => rmSync(folder, { recursive: true }));

describe('disk write errors', () => {
  it.each([
    [{ code: 'ENOSPC', errno: -28 }, 'no space is left on the disk of /log'],
    [{ code: 28 }, 'no space is left on the disk of /log'],
    [{ code: 'Unknown system error -122', errno: -122 }, 'the quota on the disk of /log is used up'],
    [{ code: 30 }, 'the disk of /log is mounted read-only'],
    [{ code: 'EIO', errno: -5 }, 'the disk of /log reports an I/O error'],
    [{ code: 'EMFILE', errno: -24 }, '/log cannot be written: no'],
  ])('are described: %j', (error, why) => {
    expect(describeWriteError('/log', Object.assign(new Error('no'), error))).toBe(why);
  });

  it('are detected by a probe that leaves no file behind', async () => {
    await tryToWrite(folder, 100_000);
    expect(readdirSync(folder)).toEqual([]);
    await expect(tryToWrite(join(folder, 'missing'), 1)).rejects.toThrow(/ENOENT/);
  });
});

describe('the lock file', () => {
  const lock = () => join(folder, 'events/lock.mdb');

  it('is fully allocated, and its folder is created', async () => {
    await makeLockFile(join(folder, 'events'));
    const { size, blocks } = statSync(lock());
    expect(blocks * 512).toBeGreaterThanOrEqual(size);
    expect(size).toBeGreaterThan(8_272);
  });

  it('is extended if it is too short, and otherwise left unchanged', async () => {
    await makeLockFile(join(folder, 'events'));
    const { size } = statSync(lock());
    truncateSync(lock(), 4_096);
    await makeLockFile(join(folder, 'events'));
    expect(statSync(lock()).size).toBe(size);
    writeFileSync(lock(), Buffer.alloc(2 * size, 1));
    await makeLockFile(join(folder, 'events'));
    expect(statSync(lock()).size).toBe(2 * size);
  });
});
