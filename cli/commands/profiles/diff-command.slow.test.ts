import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { slipway } from '../../../test/support/fakes/fake-terminal.ts';
import { Repository } from '../../../test/support/git-repository.ts';
import { oneProfile, writeProfiles } from '../../../test/support/profiles.ts';
import { temporaryDirectory } from '../../../test/support/temporary-directory.ts';

const env = { PATH: process.env.PATH ?? '' };
const diff = (...args: string[]) => slipway(['profiles', 'diff', ...args], { env });
const yaml = `data: nodes.csv\n${oneProfile('files: [{ path: f, template: link }]')}`;
const inline = (content: string) => writeProfiles(oneProfile(`files: [{ path: f, content: "${content}" }]`));

/** Commits a site in a subdirectory, and then edits its template and data. */
function editedSite(committed = yaml, template = 'old {{ data.rack }}\n') {
  const top = temporaryDirectory();
  const site = join(top, 'the site');
  const git = (...args: string[]) => execFileSync('git', args, { cwd: top, env, stdio: 'pipe' });
  writeProfiles(committed, { '../t': template, 'nodes.csv': 'identity,rack\nn1,a\nn2,a\n' }, site);
  symlinkSync('../t', join(site, 'link'));
  git('init');
  git('add', '.');
  git('-c', 'user.name=a', '-c', 'user.email=a@example.net', 'commit', '-m', 'Add the site');
  const edits = { '../t': 'new {{ data.rack }}\n', 'nodes.csv': 'identity,rack\nn1,b\nn3,b\n' };
  return { top, file: writeProfiles(yaml, edits, site) };
}

test('reads all files from a revision, and falls back to the rows of both data files', async () => {
  const { top, file } = editedSite();
  const state = () => ['.git/index', 't'].map((name) => readFileSync(join(top, name)));
  const before = state();
  const { code, out, err } = await diff('HEAD', file, '--json');
  expect([code, err]).toEqual([0, expect.stringContaining("using the data files' rows")]);
  expect(JSON.parse(out)).toMatchObject({
    source: 'ROWS',
    groups: [
      { nodes: ['n1'], files: [{ diff: '@@ -1,1 +1,1 @@\n-old a\n+new b\n' }] },
      { nodes: ['n2'], new: { result: 'FAILED' } },
      { nodes: ['n3'], files: [{ change: 'ADDED' }] },
    ],
  });
  expect(state()).toEqual(before);
  expect(await diff('HEAD', file, '--rows', '--match', 'N1')).toMatchObject({
    out: expect.stringContaining('1 node changed, 0 unchanged\n'),
    err: '',
  });
});

test('reads a file outside the repository from disk', async () => {
  const outside = join(writeProfiles('', { t: 'outside\n' }), '../t');
  const { out, err } = await diff('HEAD', editedSite(yaml.replace('link', outside)).file, '--rows');
  expect(out).toContain('-outside\n');
  expect(err).toContain('is outside the repository');
});

test.each([
  ['has no such revision', () => diff('gone', editedSite().file)],
  ['"--help" is not a file', () => diff('--', '--help', editedSite().file)],
  ['control character', () => diff('HEAD\nHEAD', editedSite().file)],
  [
    'revision HEAD has no file the site/gone',
    () => diff('HEAD', editedSite(yaml.replace('link', 'gone')).file),
  ],
  ['exceeds the limit', () => diff('HEAD', editedSite(yaml, 'a'.repeat(2 ** 19)).file)],
  ['not a git repository', () => diff('HEAD', inline('a'))],
  [
    'git is not installed',
    () => slipway(['profiles', 'diff', 'HEAD', inline('a')], { env: { PATH: temporaryDirectory() } }),
  ],
  ['no data rows', () => diff(inline('a'), inline('b'))],
  ['certificate is required', () => diff(inline('a'), inline('b'), '--label', 'a=b')],
  ['--fact needs --rows', () => diff('HEAD', '--fact', 'a=b')],
  ['cannot be used with', () => diff('HEAD', '--rows', '--state', 'failed')],
])('exits with 2 and reports: %s', async (message, run) => {
  expect(await run()).toEqual({ code: 2, out: '', err: expect.stringContaining(message) });
});

test('compares two files for given names, facts and labels', async () => {
  const flags = ['--node', 'n2', '--node', 'N1', '--fact', 'f=1', '--label', 'l=2'];
  const { out } = await diff(inline('a'), inline('{{ facts.f }} {{ labels.l }}'), ...flags);
  expect(out).toMatch(/^2 nodes: n1, n2\n.*\n\+1 2\n/s);
});

test('reads a file from the commit that the revision records for its submodule', async () => {
  const site = Repository.create({
    'profiles.yaml': oneProfile('files: [{ path: f, template: a/common/t }]'),
  });
  site.addSubmodule('a/common', Repository.create({ t: 'old\n' }));
  new Repository(site.path('a/common')).commit({ t: 'new\n' });
  site.commit();
  const { code, out } = await diff('HEAD~', site.path('profiles.yaml'), '--node', 'n1');
  expect([code, out]).toEqual([0, expect.stringContaining('-old\n+new\n')]);
});

test('does not count an unchanged file of Git LFS as changed', async () => {
  const digest = createHash('sha256').update('real').digest('hex');
  const site = Repository.create({
    'profiles.yaml': oneProfile('files: [{ path: f, source: big }]'),
    big: `version https://git-lfs.github.com/spec/v1\noid sha256:${digest}\nsize 4\n`,
  });
  const summary = async (big: string) => {
    site.write({ big });
    return (await diff('HEAD', site.path('profiles.yaml'), '--node', 'n1')).out;
  };
  expect(await summary('real')).toContain('0 nodes changed');
  expect(await summary('edited')).toContain('1 node changed');
});

test('lists a directory source as the revision has it, with its links and submodules', async () => {
  const profiles = oneProfile('files: [{ path: out, source: app }]');
  const site = Repository.create({
    'profiles.yaml': profiles,
    'app/old': 'old',
    'app/.gitkeep': '',
    'other/a': 'a',
  });
  symlinkSync('../other', site.path('app/link'));
  site.addSubmodule('app/common', Repository.create({ 'inner/b': 'b' }));
  site.git('mv', 'app/old', 'app/new');
  const { out } = await diff('HEAD', site.path('profiles.yaml'), '--node', 'n1', '--json');
  expect(JSON.parse(out).groups).toMatchObject([
    {
      files: [
        { path: 'out/new', change: 'ADDED' },
        { path: 'out/old', change: 'REMOVED' },
      ],
    },
  ]);
});
