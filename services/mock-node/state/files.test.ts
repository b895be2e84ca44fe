import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { coalesceSyncs, diskFiles } from '../../../shared/agent/state/files.ts';
import { MemoryFiles } from './memory-files.ts';

let folder: string;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'slipway-files-'));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
});

describe.each([
  ['on a disk', diskFiles],
  ['in memory', new MemoryFiles()],
])('%s', (_where, files) => {
  beforeEach(() => files.makeDirectory(folder));

  test('files are written, listed, renamed, read and removed', async () => {
    const at = (name: string) => join(folder, 'a/b', name);
    await files.makeDirectory(join(folder, 'a/b'));
    await files.write(at('x'), 'first', 0o600);
    await files.write(at('x'), 'next', 0o600);
    expect(await files.mode(at('x'))).toBe(0o600);
    await files.write(at('y'), Buffer.from('other'), 0o644);
    await files.rename(at('x'), at('y'));
    await files.sync(join(folder, 'a/b'));
    expect(await files.list(join(folder, 'a/b'))).toEqual(['y']);
    expect(String(await files.read(at('y')))).toBe('next');
    await files.remove(join(folder, 'a'));
    expect(await files.list(folder)).toEqual([]);
  });

  test('files get the requested permissions regardless of the umask', async () => {
    const umask = process.umask(0o077);
    onTestFinished(() => void process.umask(umask));
    await files.write(join(folder, 'open'), 'x', 0o644);
    await files.write(join(folder, 'closed'), 'x', 0o600);
    await files.makeDirectory(join(folder, 'a'));
    const modes = ['open', 'closed', 'a'].map((name) => files.mode(join(folder, name)));
    expect(await Promise.all(modes)).toEqual([0o644, 0o600, 0o700]);
    expect(await files.mode(join(folder, 'x'))).toBeUndefined();
  });

  test('a missing path reads as empty, can be removed, and cannot be renamed', async () => {
    expect(await files.read(join(folder, 'x'))).toBeUndefined();
    expect(await files.list(join(folder, 'x'))).toEqual([]);
    await files.remove(join(folder, 'x'));
    await expect(files.rename(join(folder, 'x'), join(folder, 'y'))).rejects.toThrow('ENOENT');
  });

  test('a path below a file reads as missing', async () => {
    await files.write(join(folder, 'x'), 'x', 0o600);
    expect(await files.read(join(folder, 'x/y'))).toBeUndefined();
  });
});

test('syncs that arrive during a running sync share the next one', async () => {
  const releases: (() => void)[] = [];
  const shared = coalesceSyncs(
    { ...diskFiles, sync: () => new Promise<void>((resolve) => releases.push(resolve)) },
    '/nodes',
  );
  const done: number[] = [];
  const syncs = [1, 2, 3].map((number) => shared.sync('/nodes').then(() => done.push(number)));
  expect(releases).toHaveLength(1);
  releases[0]?.();
  await syncs[0];
  expect(done).toEqual([1]);
  await expect.poll(() => releases.length).toBe(2);
  releases[1]?.();
  await Promise.all(syncs);
  expect(releases).toHaveLength(2);
});
