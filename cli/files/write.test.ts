import { execFileSync, spawnSync } from 'node:child_process';
import {
  chmodSync,
  chownSync,
  lchownSync,
  linkSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { assertDistinctPaths, writeAtomically } from './write.ts';

function folder(): string {
  const path = mkdtempSync(join(tmpdir(), 'slipway-write-'));
  onTestFinished(() => rmSync(path, { recursive: true }));
  return path;
}

test('writes a file with its mode and leaves no temporary file', async () => {
  const path = join(folder(), 'site.seed');
  await writeAtomically({ path, text: 'seed', isPrivate: true }, false);
  expect(readFileSync(path, 'utf8')).toBe('seed');
  expect(statSync(path).mode & 0o777).toBe(0o600);
  expect(readdirSync(join(path, '..'))).toEqual(['site.seed']);
});

test('leaves no files behind if the write fails', async () => {
  const directory = folder();
  // The name fits the file system's limit, but the longer temporary name does not.
  const path = join(directory, 'k'.repeat(240));
  await expect(writeAtomically({ path, text: 'seed', isPrivate: true }, false)).rejects.toThrow(
    'cannot write',
  );
  expect(readdirSync(directory)).toEqual([]);
});

test.each(['a file', 'a dangling symlink'])('does not overwrite %s', async (what) => {
  const directory = folder();
  const path = join(directory, 'site.seed');
  if (what === 'a file') writeFileSync(path, 'old');
  else symlinkSync('nowhere', path);
  await expect(writeAtomically({ path, text: 'new', isPrivate: true }, false)).rejects.toThrow('--force');
  expect(readdirSync(directory)).toEqual(['site.seed']);
});

const isRoot = process.geteuid?.() === 0;

function existingKey(mode: number) {
  const directory = folder();
  const path = join(directory, 'key.pem');
  writeFileSync(path, 'the old key');
  chmodSync(path, mode);
  const renew = (name = path) => writeAtomically({ path: name, text: 'new', isPrivate: true }, true);
  return { directory, path, renew };
}

test.each([
  [0o640, 0o640],
  [0o400, 0o400],
  [0o644, 0o600],
])('a replaced key keeps its mode, unless all users could read it: %d', async (before, after) => {
  const { directory, path, renew } = existingKey(before);
  await renew();
  expect(statSync(path).mode & 0o777).toBe(after);
  expect(readFileSync(path, 'utf8')).toBe('new');
  expect(readdirSync(directory)).toEqual(['key.pem']);
});

test.runIf(isRoot)('a key that all users could read stays readable by its own group', async () => {
  const { path, renew } = existingKey(0o644);
  chownSync(path, 0, 12346);
  await renew();
  expect(statSync(path)).toMatchObject({ mode: 0o100640, gid: 12346 });
});

test.skipIf(!isRoot || spawnSync('setfacl', ['--version']).error).each(['with', 'without'])(
  'a replaced file keeps its owner, group and ACL, %s GNU cp (needs root and setfacl)',
  async (cp) => {
    const { path, renew } = existingKey(0o600);
    chownSync(path, 12345, 12346);
    execFileSync('setfacl', ['-m', 'u:12347:r', path]);
    const access = () => execFileSync('getfacl', ['-np', path], { encoding: 'utf8' });
    const [before, { ino }] = [access(), statSync(path)];
    if (cp === 'without') vi.stubEnv('PATH', '/nowhere');
    await renew().finally(() => vi.unstubAllEnvs());
    expect(access()).toBe(before);
    expect(readFileSync(path, 'utf8')).toBe('new');
    expect(statSync(path).ino === ino).toBe(cp === 'without');
  },
);

test.each([symlinkSync, linkSync])(
  'writes through a link, which counts as the same file: %o',
  async (link) => {
    const { directory, path, renew } = existingKey(0o600);
    const other = join(directory, 'other.pem');
    link(path, other);
    expect(() => assertDistinctPaths([path, other])).toThrow('named twice');
    await renew(other);
    expect([path, other].map((each) => readFileSync(each, 'utf8'))).toEqual(['new', 'new']);
  },
);

test.skipIf(!isRoot)(
  "does not give a secret to another user's file or link in a shared directory",
  async () => {
    const { directory, path, renew } = existingKey(0o600);
    chmodSync(directory, 0o1777);
    chownSync(path, 12345, 12345);
    const link = join(directory, 'link');
    symlinkSync(path, link);
    lchownSync(link, 12345, 12345);
    await expect(renew(link)).rejects.toThrow('belongs to user 12345');
    await renew();
    expect(statSync(path).uid).toBe(0);
  },
);
