import { execFileSync } from 'node:child_process';
import { hash, randomBytes } from 'node:crypto';
import { mkdirSync, readFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { expect, test } from 'vitest';
import { temporaryDirectory } from '../../../test/support/temporary-directory.ts';
import { listFiles } from '../restore/move-files.ts';
import { packArchive } from './archive.ts';
import { readArchive } from './read-archive.ts';

const contents: Record<string, string> = {
  'store.jsonl': randomBytes(1 << 20).toString('hex'),
  'site/slipway-backup.json': 'a file of the site',
  'site/._own': 'listed',
  'site/é': '',
  [`site/${'ü'.repeat(49)}`]: 'a long name',
};

/** Returns a file with the output of shell code, which finds a backup in `backup` and its files in `x/`. */
async function repacked(code: string): Promise<string> {
  const cwd = temporaryDirectory();
  mkdirSync(join(cwd, 'x'));
  const entries = Object.entries(contents).map(([path, text]) => ({
    path,
    mode: 0o600,
    size: text.length,
    sha256: hash('sha256', text),
    read: () => Readable.from([Buffer.from(text)]),
  }));
  const about = {
    release: '1',
    created: new Date().toISOString(),
    directory: '/a',
    leftOut: [],
    directories: [],
  };
  await writeFile(
    join(cwd, 'backup'),
    packArchive(entries, about, () => {}),
  );
  execFileSync('tar', ['-xzf', 'backup', '-C', 'x'], { cwd, stdio: 'pipe' });
  execFileSync('sh', ['-ec', `(${code}) >'any name.zip'`], { cwd, stdio: 'pipe' });
  return join(cwd, 'any name.zip');
}

test.each([
  ['gunzipped', 'gunzip <backup'],
  ['gzipped twice', 'gzip <backup'],
  ['padded, as bsdtar pads a pipe', 'dd if=backup bs=10240 conv=sync'],
  ['packed with the manifest last', 'tar -czC x site store.jsonl slipway-backup.json'],
  ['packed as GNU tar with ./', 'tar -czC x --format=gnu .'],
  ['packed as pax with a global header', 'tar -cz --format=pax --pax-option=comment=a x'],
  ['packed as ustar in large records', 'tar -cb 2048 --format=ustar ./x'],
  ['packed by its absolute path', 'tar -cP "$PWD/x"'],
  ['packed in a folder named site', 'mv x site; tar -c --sort=name site'],
  ['given other modes', 'chmod -R 777 x; tar -c x'],
  [
    'packed on macOS',
    'echo a | tee ._x x/._slipway-backup.json >x/site/.DS_Store; mv x/site/é x/site/e\u0301; tar -cz ._x x',
  ],
])('reads a backup that was %s', async (_name, code) => {
  const into = temporaryDirectory();
  const { files } = await readArchive(await repacked(code), into);
  const unpacked = listFiles(into).map((path) => [path, readFileSync(join(into, path), 'utf8')]);
  expect(Object.fromEntries(unpacked)).toEqual(contents);
  expect(new Set(files.map(({ mode }) => mode))).toEqual(new Set([0o600]));
});

test.each([
  ['extract that first', "printf 'PK\\003\\004'"],
  ['extract that first', "printf 'PK\\003\\004'; cat backup"],
  ['extract that first', "(printf '\\3757zXZ'; cat backup) | gzip"],
  ['extract that first', "printf '\\050\\265\\057\\375'; cat backup"],
  ['gzipped more than 3 times', 'gzip <backup | gzip | gzip'],
  ['extract that first', 'tar -c backup'],
  ['not a backup', 'cat x/store.jsonl'],
  ['truncated', 'head -c -1 backup | gzip'],
  ['truncated', 'gzip <backup | head -c -1'],
  ['lacks store.jsonl', 'gunzip <backup | head -c 99999'],
  ['site/._own was altered', 'printf edited >x/site/._own; tar -c x'],
  ['not in the manifest', 'mv x/store.jsonl .; tar -c x store.jsonl'],
  ['repeated', 'tar -c --hard-dereference x x/slipway-backup.json'],
])('rejects a file with "%s": %s', async (message, code) => {
  await expect(readArchive(await repacked(code))).rejects.toThrow(message);
});
