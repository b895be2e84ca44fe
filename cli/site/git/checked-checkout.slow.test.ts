import { chmodSync, readFileSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { loadBundle } from '../../../services/provisioner/offline/profiles.ts';
import { slipway } from '../../../test/support/fakes/fake-terminal.ts';
import { gitEnv, Repository } from '../../../test/support/git-repository.ts';
import { oneProfile } from '../../../test/support/profiles.ts';
import { temporaryDirectory } from '../../../test/support/temporary-directory.ts';
import { readCheckedCheckout } from './checked-checkout.ts';
import { hasConflictMarkers } from './conflict-markers.ts';

const pointer = `version https://git-lfs.github.com/spec/v1\noid sha256:${'a'.repeat(64)}\nsize 200000\n`;
const withoutGit = { ...gitEnv, PATH: '/nonexistent' };

function profilesWith(name: string, kind = 'source'): string {
  return oneProfile(`files: [{ path: out, ${kind}: ${JSON.stringify(name)} }]`);
}

function siteWith(name: string, content: string, others: Record<string, string> = {}): Repository {
  return Repository.create({ 'profiles.yaml': profilesWith(name), [name]: content, ...others });
}

function read({ directory }: Repository, env: NodeJS.ProcessEnv = gitEnv) {
  return readCheckedCheckout(directory, env);
}

async function expectClean(repository: Repository): Promise<void> {
  expect(await read(repository)).toMatchObject({ commit: repository.head, warnings: [] });
}

async function isDirty(repository: Repository): Promise<boolean> {
  return (await read(repository)).commit === `${repository.head}-dirty`;
}

function leaveConflict(repository: Repository, name: string): void {
  repository.git('checkout', '-b', 'theirs');
  repository.commit({ [name]: 'theirs\n' });
  repository.git('checkout', '--detach', 'HEAD~');
  repository.commit({ [name]: 'ours\n' });
  expect(() => repository.git('merge', 'theirs')).toThrow();
}

/** The profiles use common/inner/motd, which is in a submodule of a submodule. */
function siteWithSubmodules() {
  const middle = Repository.create({ README: 'one' });
  middle.addSubmodule('inner', Repository.create({ motd: 'one\n' }));
  const site = Repository.create({ 'profiles.yaml': profilesWith('common/inner/motd') });
  site.addSubmodule('common', middle);
  return { site, inner: new Repository(site.path('common/inner')) };
}

describe('the commit', () => {
  it('is dirty only if a published file differs or is not tracked', async () => {
    const top = new Repository(temporaryDirectory());
    top.write({ 'site/profiles.yaml': profilesWith('fïle'), 'site/fïle': 'one', 'site/README': 'one' });
    const commit = async () => (await readCheckedCheckout(top.path('site'), gitEnv)).commit;
    expect(await commit()).toBe('');
    top.git('init');
    expect(await commit()).toBe('');
    top.git('add', 'site/profiles.yaml', 'site/README');
    top.git('commit', '-m', 'first');
    expect(await commit()).toBe(`${top.head}-dirty`);
    top.commit();
    top.write({ 'site/README': 'two' });
    chmodSync(top.path('site/fïle'), 0o755);
    expect(await commit()).toBe(top.head);
    top.git('update-index', '--assume-unchanged', 'site/fïle');
    top.write({ 'site/fïle': 'two' });
    expect(await commit()).toBe(`${top.head}-dirty`);
  });

  it.each(['--all', ':(top)*', 'a "b" $(c)', '0:x'])('follows the file %s', async (name) => {
    const site = siteWith(name, 'one\n');
    await expectClean(site);
    await expect(read(site.clone('-c', 'core.autocrlf=true'))).resolves.toHaveProperty('warnings.length', 1);
    site.write({ [name]: 'two\n' });
    expect(await isDirty(site)).toBe(true);
  });

  it('is found in a linked work tree with SHA-256, and under the variables of a hook', async () => {
    const site = Repository.create(
      { 'profiles.yaml': profilesWith('f'), f: 'one' },
      '--object-format=sha256',
    );
    const linked = new Repository(join(temporaryDirectory(), 'linked'));
    site.git('worktree', 'add', linked.directory);
    const head = linked.commit({ f: 'two' });
    const env = { ...gitEnv, GIT_DIR: site.path('.git'), GIT_INDEX_FILE: '.git/index' };
    expect(await read(linked, env)).toMatchObject({ commit: head, warnings: [] });
  });

  it('is dirty if a link leads to another committed file', async () => {
    const site = Repository.create({ 'profiles.yaml': profilesWith('link/f'), 'a/f': 'a', 'b/f': 'b' });
    symlinkSync('a', site.path('link'));
    site.commit();
    await expectClean(site);
    rmSync(site.path('link'));
    symlinkSync('b', site.path('link'));
    expect(await isDirty(site)).toBe(true);
  });

  it('covers nested submodules, and warns about one at another commit', async () => {
    const { site, inner } = siteWithSubmodules();
    await expectClean(site);
    inner.commit({ unused: 'one' });
    await expectClean(site);
    inner.write({ motd: 'two\n' });
    expect(await isDirty(site)).toBe(true);
    inner.commit();
    expect(await read(site)).toMatchObject({
      commit: `${site.head}-dirty`,
      mayBeStale: true,
      warnings: [expect.stringMatching(/^common\/inner is a submodule at another commit/)],
    });
  });
});

describe('the check refuses', () => {
  it('an LFS pointer, with or without git and a repository', async () => {
    const site = siteWith('geo.db', pointer, { '.gitattributes': '*.db filter=lfs -text\n' });
    const problem = 'geo.db is a Git LFS pointer';
    await expect(read(site)).rejects.toThrow(problem);
    await expect(read(site, withoutGit)).rejects.toThrow(problem);
    site.commit({ 'geo.db': `# A pointer looks like this:\n${pointer}` });
    await expectClean(site);
    rmSync(site.path('.git'), { recursive: true });
    site.write({ 'geo.db': pointer.replaceAll('\n', '\r\n') });
    await expect(read(site)).rejects.toThrow(problem);
  });

  it('a file that git-crypt has not decrypted', async () => {
    await expect(read(siteWith('f', '\0GITCRYPT\0abc'))).rejects.toThrow('git-crypt unlock');
  });

  it('a file until its filter has converted it', async () => {
    const site = siteWith('f', 'uryyb\n', { '.gitattributes': 'f filter=rot13\n' });
    await expect(read(site)).rejects.toThrow('f needs the git filter rot13');
    site.git('config', 'filter.rot13.smudge', 'cat');
    await expectClean(site);
    for (const key of ['smudge', 'clean']) site.git('config', `filter.rot13.${key}`, 'tr a-z n-za-m');
    await expect(read(site)).rejects.toThrow('f was checked out without its git filter');
    rmSync(site.path('f'));
    site.git('checkout', 'f');
    await expectClean(site);
  });

  it.each([
    [['core.autocrlf=true'], 'needs the git filter rot13, which this clone lacks'],
    [['filter.rot13.smudge=/nonexistent'], 'needs the git filter rot13, which fails'],
    [['filter.rot13.smudge=false', 'filter.rot13.required=true'], 'needs the git filter rot13, which fails'],
    [['filter.rot13.clean=tr a-z n-za-m'], 'was checked out without its git filter'],
  ])('an unconverted file with the settings %j', async (settings, problem) => {
    const site = siteWith('f', 'uryyb\n', { '.gitattributes': 'f filter=rot13\n' });
    const clone = site.clone(
      ...settings.filter((each) => each.startsWith('core.')).map((each) => `-c${each}`),
    );
    for (const setting of settings) clone.git('config', ...setting.split('='));
    await expect(read(clone)).rejects.toThrow(`f ${problem}`);
  });

  it('no file whose filter only cleans it, and has nothing to remove', async () => {
    const site = siteWith('f', 'one\n', { '.gitattributes': 'f filter=strip\n' });
    site.git('config', 'filter.strip.clean', 'tr -d 0-9');
    await expectClean(site);
  });

  it('no conflict that the commit in progress resolves, when it runs as a hook', async () => {
    const site = siteWith('f', 'one\n');
    leaveConflict(site, 'f');
    site.write({ f: 'resolved\n' });
    const [index, next] = [site.path('.git/index'), site.path('.git/next-index')];
    const unmerged = readFileSync(index);
    site.git('add', 'f');
    renameSync(index, next);
    writeFileSync(index, unmerged);
    await expect(read(site)).rejects.toThrow('f has a merge conflict');
    const env = { ...gitEnv, GIT_INDEX_FILE: next };
    expect(await read(site, env)).toMatchObject({ warnings: [] });
    const other = siteWith('g', 'one\n');
    leaveConflict(other, 'g');
    await expect(read(other, env)).rejects.toThrow('g has a merge conflict');
  });

  it.each([
    ['link', 'a/f'],
    ['link/f', 'a'],
  ])('%s if git has written the link as text', async (name, target) => {
    const site = Repository.create({ 'profiles.yaml': profilesWith(name), 'a/f': 'one' });
    symlinkSync(target, site.path('link'));
    site.commit();
    await expect(read(site.clone('-c', 'core.symlinks=false'))).rejects.toThrow('link is a symbolic link');
  });

  it('a file outside a sparse checkout, and leaves a deleted one to the loader', async () => {
    const site = siteWith('a/f', 'one');
    await expect(read(site.clone('--sparse'))).rejects.toThrow('a/f is outside the sparse checkout');
    rmSync(site.path('a/f'));
    await expect(read(site)).rejects.toThrow('a/f does not exist');
  });

  it.each(['f', 'profiles.yaml'])('%s while it is unmerged', async (name) => {
    const site = siteWith('f', 'one\n');
    leaveConflict(site, name);
    await expect(read(site)).rejects.toThrow(`${name} has a merge conflict`);
    await expect(read(site, withoutGit)).rejects.toThrow(`${name} has the markers of a merge conflict`);
  });

  it('no conflict in a file that is not published', async () => {
    const site = siteWith('f', 'Title\n=======\n', { README: 'one\n' });
    leaveConflict(site, 'README');
    await expectClean(site);
  });

  it('a submodule that is not checked out, or has a conflict', async () => {
    const { site, inner } = siteWithSubmodules();
    const clone = site.clone();
    await expect(read(clone)).rejects.toThrow('common is a submodule that is not checked out');
    clone.git('submodule', 'update', '--init');
    await expect(read(clone)).rejects.toThrow('common/inner is a submodule that is not checked out');
    leaveConflict(inner, 'motd');
    await expect(read(site)).rejects.toThrow('common/inner/motd has a merge conflict');
  });
});

describe('the check warns', () => {
  it('about a source whose line endings depend on the clone', async () => {
    const site = siteWith('run', '#!/bin/sh\n');
    const clone = () => site.clone('-c', 'core.autocrlf=true');
    expect(await read(clone())).toMatchObject({
      commit: `${site.head}-dirty`,
      warnings: [expect.stringMatching(/^run has CRLF line endings/)],
    });
    site.commit({ 'profiles.yaml': profilesWith('run', 'template') });
    await expectClean(clone());
    site.commit({ 'profiles.yaml': profilesWith('run'), '.gitattributes': 'run eol=crlf\n' });
    await expectClean(clone());
    await expectClean(siteWith('run.bat', 'echo\r\n').clone('-c', 'core.autocrlf=true'));
  });
});

describe('a repository that git cannot read', () => {
  const unreadable = 'cannot check the files against the repository';

  it.each([
    ['git is not installed', withoutGit],
    ['safe.directory', { ...gitEnv, GIT_TEST_ASSUME_DIFFERENT_OWNER: '1' }],
  ])('is refused with "%s", unlike a plain directory', async (text, env) => {
    const site = siteWith('f', 'one');
    await expect(read(site, env)).rejects.toThrow(text);
    rmSync(site.path('.git'), { recursive: true });
    expect(await read(site, env)).toMatchObject({ commit: '', warnings: [] });
  });

  it.each([
    ['HEAD', 'damaged'],
    ['index', 'damaged'],
    ['config', '[damaged'],
    ['refs/heads/main', 'damaged'],
    ['refs/heads/main', 'a'.repeat(40)],
  ])('is refused if its %s is "%s", also inside another', async (name, content) => {
    const site = siteWith('f', 'one');
    site.write({ [`.git/${name}`]: content });
    await expect(read(site)).rejects.toThrow(unreadable);
    const outer = Repository.create({});
    renameSync(site.directory, outer.path('site'));
    await expect(read(new Repository(outer.path('site')))).rejects.toThrow(unreadable);
  });
});

describe('conflict markers', () => {
  const conflict = '<<<<<<< HEAD\none\n=======\ntwo\n>>>>>>> topic\n';

  it.each([
    ['a conflict', conflict, true],
    ['a conflict with CRLF', conflict.replaceAll('\n', '\r\n'), true],
    ['a conflict in UTF-16', Buffer.from(`\ufeff${conflict}`, 'utf16le'), true],
    ['longer markers', '<<<<<<<<< a\n=========\n>>>>>>>>> b\n', true],
    ['only the first marker', '<<<<<<< HEAD\none\n', true],
    ["only diff3's marker", 'one\n||||||| 3f2a9c1\nbase\n', true],
    ['only the last marker', 'two\n>>>>>>> topic\n', true],
    ['headings', 'Secrets\n=======\n\nDetails\r\n=======\r\n\nServers\n>>>>>>> \n', false],
    ['a banner', '>>>>>>>>>> Production <<<<<<<<<<\n', false],
    ['a binary file', `\0\n${conflict}`, false],
  ])('in %s', (_, content, isFound) => {
    expect(hasConflictMarkers(Buffer.from(content))).toBe(isFound);
  });

  it.each(['source', 'template'])(
    'are refused in a %s unless its entry opts out, also outside git',
    async (kind) => {
      const site = Repository.create({ 'app/a': conflict, 'app/b': conflict });
      const entries = `{ path: app, ${kind}: app }, { path: app/a, ${kind}: app/a, allow_conflict_markers: true }`;
      site.commit({ 'profiles.yaml': oneProfile(`files: [${entries}]`) });
      const onlyB = { problems: [{ message: expect.stringMatching(/^app\/b has the markers/) }] };
      await expect(read(site)).rejects.toMatchObject(onlyB);
      rmSync(site.path('.git'), { recursive: true });
      await expect(read(site)).rejects.toMatchObject(onlyB);
      site.write({ 'app/b': 'resolved' });
      expect(await read(site)).toMatchObject({ warnings: [] });
    },
  );
});

it('makes apply and profiles check --publish fail without a connection, but not --strict for a warning', async () => {
  const run = (...argv: string[]) => slipway(argv, { env: gitEnv });
  const file = siteWith('f', pointer).path('profiles.yaml');
  const refusal = { code: 2, err: expect.stringContaining('f is a Git LFS pointer') };
  expect(await run('apply', file, '--yes', '--insecure', '--provisioner', '127.0.0.1:1')).toMatchObject(
    refusal,
  );
  expect(await run('profiles', 'check', file, '--publish')).toMatchObject(refusal);
  const flags = ['--yes', '--allow-older', '--insecure', '--provisioner', '127.0.0.1:1'];
  expect(
    await slipway(['apply', siteWith('f', 'one').directory, ...flags], { env: withoutGit }),
  ).toMatchObject({
    code: 2,
    err: expect.stringContaining('git is not installed'),
  });
  expect((await run('apply', join(file, '../missing/profiles.yaml'), ...flags)).err).toContain(
    'does not exist',
  );
  const converted = siteWith('f', 'one\n').clone('-c', 'core.autocrlf=true').path('profiles.yaml');
  expect(await run('profiles', 'check', converted, '--publish', '--strict')).toMatchObject({
    code: 0,
    err: expect.stringContaining('f has CRLF line endings'),
  });
});

describe('a directory source', () => {
  const files = {
    'app/a': 'a',
    'app/inner/b': 'b',
    'app/empty/.gitkeep': '',
    '.gitignore': '*.env\n/built\n',
  };
  const siteWithDirectory = () => Repository.create({ 'profiles.yaml': profilesWith('app'), ...files });

  it('makes the commit dirty if it has gained or lost a file', async () => {
    const site = siteWithDirectory();
    site.write({ 'app/a~': 'stray' });
    await expectClean(site);
    site.write({ 'app/new': 'new' });
    expect(await isDirty(site)).toBe(true);
    site.commit();
    rmSync(site.path('app/inner'), { recursive: true });
    expect(await isDirty(site)).toBe(true);
    site.git('add', '--all');
    expect(await isDirty(site)).toBe(true);
    site.commit();
    await expectClean(site);
  });

  const withEntries = (...entries: string[]) => ({
    'profiles.yaml': oneProfile(`files: [${entries.map((each, index) => `{ path: out${index}, ${each} }`)}]`),
  });

  it('cannot have an ignored file, whatever else it has', async () => {
    const site = siteWithDirectory();
    site.write({ 'app/empty/db.env': 'password' });
    for (const entries of [
      ['source: app'],
      ['template: app/empty'],
      ['source: app/empty/db.env', 'source: app'],
    ]) {
      site.write(withEntries(...entries));
      await expect(read(site)).rejects.toThrow('app/empty/db.env is ignored by git');
    }
    site.git('add', '--force', 'app/empty/db.env');
    site.commit();
    await expectClean(site);
  });

  it('has ignored files only below the entries that allow them', async () => {
    const site = siteWithDirectory();
    site.write({ 'built/a': 'a', 'app/inner/out.env': 'out' });
    const allowed = (name: string) => `source: ${name}, allow_ignored: true`;
    const refuses = async (name: string, ...entries: string[]) => {
      site.write(withEntries(...entries));
      await expect(read(site)).rejects.toThrow(`${name} is ignored by git`);
    };
    await refuses('built/a', 'source: built', allowed('app'));
    await refuses('built/a', 'source: built', allowed('built'));
    await refuses('app/inner/out.env', 'source: app/inner', allowed('app'));
    site.commit(withEntries(allowed('built'), 'source: built/a', 'source: app', allowed('./app/inner/')));
    const { bundle, set } = await read(site);
    expect(bundle.files.map(({ path }) => path)).toEqual(
      expect.arrayContaining(['built/a', 'app/inner/out.env']),
    );
    expect((await loadBundle(bundle)).set.revision).toBe(set.revision);
    site.commit(withEntries('source: built/a'));
    expect(await isDirty(site)).toBe(true);
  });

  it.each([
    ['app/link', '../db.env', 'db.env'],
    ['app/link', '../built', 'built/a'],
    ['app/link.env', 'a', 'app/link.env'],
    ['app/link.env', 'inner', 'app/link.env'],
  ])('cannot have a link %s to %s if git ignores either', async (link, target, ignored) => {
    const site = siteWithDirectory();
    site.write({ 'db.env': 'password', 'built/a': 'a' });
    symlinkSync(target, site.path(link));
    await expect(read(site)).rejects.toThrow(`${ignored} is ignored by git`);
  });

  it("follows a submodule's ignore files, and needs its repository for that", async () => {
    const site = siteWithDirectory();
    site.addSubmodule('app/common', Repository.create({ 'c.env': 'c', '.gitignore': 'local' }));
    await expectClean(site);
    site.write({ 'app/common/local': 'password' });
    await expect(read(site)).rejects.toThrow('app/common/local is ignored by git');
    rmSync(site.path('app/common/.git'));
    await expect(read(site)).rejects.toThrow('app/common is a submodule that is not checked out');
  });

  it.each([
    ['app/clone.env', 'f'],
    ['app/more.env/clone', 'f'],
    ['app/inner', 'db.env'],
  ])('cannot hide an ignored file in the repository %s', async (root, name) => {
    const site = siteWithDirectory();
    site.write({ [`${root}/${name}`]: 'password' });
    site.git('init', root);
    await expect(read(site)).rejects.toThrow(`${root}/${name} is ignored by git`);
  });

  it("follows the global ignore file, and under sudo also the caller's", async () => {
    const site = siteWithDirectory();
    const home = new Repository(temporaryDirectory());
    home.write({ '.config/git/ignore': 'one', own: 'two' });
    site.write({ 'app/one': '1', 'app/two': '2' });
    const env = { ...gitEnv, [process.geteuid?.() === 0 ? 'SUDO_HOME' : 'HOME']: home.directory };
    await expect(read(site, { ...gitEnv, HOME: home.directory })).rejects.toThrow('app/one is ignored');
    await expect(read(site, env)).rejects.toThrow('app/one is ignored');
    home.write({ '.gitconfig': '[core]\nexcludesFile = ~/own' });
    await expect(read(site, { ...env, GIT_CONFIG_GLOBAL: undefined })).rejects.toThrow('app/two is ignored');
  });

  it('is refused if git skips an ignore file', async () => {
    const site = siteWithDirectory();
    site.write({ 'app/local': 'password', patterns: 'local' });
    symlinkSync('../patterns', site.path('app/.gitignore'));
    await expect(read(site)).rejects.toThrow('app/.gitignore');
  });

  it('cannot be checked out in part', async () => {
    const site = siteWithDirectory();
    site.addSubmodule('app/common', Repository.create({ c: 'c', d: 'd' }));
    await expectClean(site);
    await expect(read(site.clone())).rejects.toThrow('app/common is a submodule that is not checked out');
    rmSync(site.path('app/common/c'));
    expect(await isDirty(site)).toBe(true);
    site.git('sparse-checkout', 'set', 'app/empty');
    await expect(read(site)).rejects.toThrow('app/inner/b is outside the sparse checkout');
  });
});
