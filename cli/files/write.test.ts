import {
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
import { expect, onTestFinished, test } from 'vitest';
import { writeAtomically } from './write.js';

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
