import { execFileSync } from 'node:child_process';
import { renameSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { loaded, oneProfile, replyFor, writeProfiles } from '../../../../test/support/profiles.ts';
import { ProfileFiles } from './files.ts';
import { loadProfiles } from './load.ts';
import type { ProfileSet } from './profile-set.ts';

const tree = oneProfile('files: [{ path: /etc/app, source: app }]');

function contentsOf({ set }: { set: ProfileSet }): Record<string, string> {
  return Object.fromEntries(
    replyFor(set)?.files.map(({ path, content }) => [path, content.toString()]) ?? [],
  );
}

/** Loads a directory with one file, after `edit` has changed it. */
function loadEdited(edit: (at: (name: string) => string) => void) {
  const path = writeProfiles(tree, { 'app/a': 'a', 'common/b': 'b' });
  edit((name) => join(dirname(path), name));
  return loadProfiles(new ProfileFiles(path));
}

describe('a directory source', () => {
  it.each([
    ['/etc/app', 'app'],
    ['/etc/app/', './app/'],
  ])('delivers its files below %s with the attributes of the entry', async (path, source) => {
    const binary = Buffer.of(0, 0xff, 13, 10);
    const yaml = oneProfile(
      `files: [{ path: ${path}, source: ${source}, mode: 0640, owner: app, group: web }]`,
    );
    const { set } = await loaded(yaml, { 'app/tls/b': binary, 'app/a': '{{ identity }}' });
    const attributes = { mode: 0o640, owner: 'app', group: 'web' };
    expect(replyFor(set)?.files).toEqual([
      { path: '/etc/app/a', content: Buffer.from('{{ identity }}'), ...attributes },
      { path: '/etc/app/tls/b', content: binary, ...attributes },
    ]);
  });

  it('refuses a private key, but not a template that inserts one', async () => {
    const pem = (body: string) => `-----BEGIN PRIVATE KEY-----\n${body}\n-----END PRIVATE KEY-----\n`;
    await expect(loaded(tree, { 'app/ca.pem': '', 'app/tls/ca-key.pem': pem('MIGH') })).rejects.toThrow(
      'app/tls/ca-key.pem contains a private key',
    );
    const utf16 = Buffer.from(`\ufeff${pem('MIGH')}`, 'utf16le');
    for (const key of [utf16, JSON.stringify(pem('MIGH')), pem('MIGH').replaceAll('\n', '\\n\\\n')])
      await expect(loaded(tree, { 'app/key': key })).rejects.toThrow('contains a private key');
    await loaded(tree, { 'app/key.json': JSON.stringify(pem('{{ secrets.key }}')) });
    const templates = oneProfile('files: [{ path: /etc/app, template: app }]');
    const { set } = await loaded(templates, { 'app/key': pem('{{ identity }}') });
    expect(contentsOf({ set })).toEqual({ '/etc/app/key': pem('n1') });
  });

  it('renders its path, but not the names of its files', async () => {
    const names = ['.htaccess', 'a b', 'größe', 'movie.swf', '{{ identity }}', '{% raw %}{{{'];
    const yaml = oneProfile('files: [{ path: "/srv/{{ identity }}", source: app }]');
    const files = Object.fromEntries(names.map((name) => [`app/${name}`, '']));
    expect(Object.keys(contentsOf(await loaded(yaml, files))).sort()).toEqual(
      names.map((name) => `/srv/n1/${name}`).sort(),
    );
  });

  it('leaves out the files of git, editors and operating systems', async () => {
    const stray = [
      '.git/config',
      'd/.gitkeep',
      '.a.swp',
      '.a.swo',
      'a~',
      '#a#',
      'a.orig',
      'a.save.1',
      'a.dpkg-old',
      'a.rpmnew',
      '.DS_Store',
      'Icon\r',
      '..data/a',
    ];
    const files = Object.fromEntries(['a', ...stray].map((name) => [`app/${name}`, 'a']));
    expect(contentsOf(await loaded(tree, files))).toEqual({ '/etc/app/a': 'a' });
    // Emacs locks a file with a dangling link.
    expect(contentsOf(await loadEdited((at) => symlinkSync('me@host.1', at('app/.#a'))))).toEqual({
      '/etc/app/a': 'a',
    });
  });

  it('delivers a copy of what a link beside the profiles leads to', async () => {
    const result = await loadEdited((at) => {
      symlinkSync('a', at('app/alias'));
      symlinkSync('../common', at('app/common'));
    });
    expect(contentsOf(result)).toEqual({
      '/etc/app/a': 'a',
      '/etc/app/alias': 'a',
      '/etc/app/common/b': 'b',
    });
  });

  it('gets another revision if a file is only renamed', async () => {
    const before = await loadEdited(() => {});
    const after = await loadEdited((at) => renameSync(at('app/a'), at('app/z')));
    expect(after.set.revision).not.toBe(before.set.revision);
    expect(after.set.profiles[0]?.digest).not.toBe(before.set.profiles[0]?.digest);
  });

  it.each<[string, (at: (name: string) => string) => void]>([
    ['app does not exist', (at) => renameSync(at('app'), at('gone'))],
    ['the directory app has no file to deliver', (at) => renameSync(at('app/a'), at('app/.gitkeep'))],
    ['app/link cannot be used: it is a link to gone', (at) => symlinkSync('gone', at('app/link'))],
    ['is outside the directory of the profiles file', (at) => symlinkSync(writeProfiles(''), at('app/link'))],
    ['it contains the profiles file', (at) => symlinkSync('..', at('app/link'))],
    [
      'it is a link to a directory that contains it',
      (at) => {
        symlinkSync('../common', at('app/there'));
        symlinkSync('../app', at('common/back'));
      },
    ],
    ['app/pipe cannot be used: it is not a regular file', (at) => execFileSync('mkfifo', [at('app/pipe')])],
    ['has a control character', (at) => writeFileSync(at('app/a\x1b[2J'), '')],
    ['is not UTF-8', (at) => writeFileSync(Buffer.concat([Buffer.from(at('app/a')), Buffer.of(0xe9)]), '')],
  ])('fails with its line: %s', async (message, edit) => {
    const error = await loadEdited(edit).then(() => '', String);
    expect(error).toContain('profiles.yaml, line 4: ');
    expect(error).toContain(message);
    expect(error).not.toContain('\x1b');
  });

  it('cannot have more files than a node accepts, or a secret', async () => {
    const many = Object.fromEntries(Array.from({ length: 1_001 }, (_, index) => [`app/${index}`, '']));
    await expect(loaded(tree, many)).rejects.toThrow('the directory app has 1001 files; the limit is 1000');
    await expect(loaded(`secrets_dir: app/private\n${tree}`, { 'app/private/pw': 'a' })).rejects.toThrow(
      'app/private/pw is in secrets_dir',
    );
  });

  it('is not read for a profile that refuses its nodes', async () => {
    const { set } = await loaded(oneProfile('refuse: gone', 'files: [{ path: a, source: . }]'));
    expect(replyFor(set)?.refuse).toBe(true);
  });
});

describe('overlapping entries', () => {
  const files = { 'base/a': 'base', 'base/b': 'base', 'base/c': 'base', 'web/b': 'web', 'web/c': 'web' };
  const base = '{ path: /app, source: base }';
  const others = '{ path: /app/c, content: own }, { path: /app/, source: web }';
  const expected = { '/app/a': 'base', '/app/b': 'web', '/app/c': 'own' };

  it('let a single file override a directory, and a later directory an earlier one', async () => {
    expect(contentsOf(await loaded(oneProfile(`files: [${base}, ${others}]`), files))).toEqual(expected);
  });

  it("let a profile override single files of a part's directory", async () => {
    const yaml = `parts: { base: { files: [${base}] } }\n${oneProfile('include: base', `files: [${others}]`)}`;
    expect(contentsOf(await loaded(yaml, files))).toEqual(expected);
  });

  it('fail if two parts disagree about a file', async () => {
    const parts = `parts:\n  base: { files: [${base}] }\n  web: { files: [{ path: /app, source: web }] }\n`;
    await expect(loaded(parts + oneProfile('include: [base, web]'), files)).rejects.toThrow(
      'the parts base (profiles.yaml, line 2) and web (profiles.yaml, line 3) disagree about /app/b',
    );
  });

  it('keep the line of an entry that follows a directory', async () => {
    const yaml = oneProfile(
      'files:',
      `  - ${base}`,
      '  - { path: x, content: x, mode: 999 }',
      '  - { path: y, content: y }',
    );
    await expect(loaded(yaml, files)).rejects.toThrow('profiles.yaml, line 6: ');
  });
});

it('renders each file of a template directory, and hides only those with a secret', async () => {
  const yaml = `secrets_dir: s\n${oneProfile('secrets: pw', 'files: [{ path: /app, template: app }]')}`;
  const { set } = await loaded(yaml, {
    'app/a': '{{ identity }}',
    'app/b': '{{ secrets.pw }}',
    's/pw': 'swordfish',
  });
  expect(contentsOf({ set })).toEqual({ '/app/a': 'n1', '/app/b': 'swordfish' });
  expect(replyFor(set)?.files.map(({ mode }) => mode)).toEqual([undefined, 0o600]);
  await expect(loaded(yaml, { 'app/a': '\n{{ nothing }}' })).rejects.toThrow(
    'app/a, line 2: undefined variable',
  );
});
