// Tests the features that follow the table of a site's files: .gitignore, access checks, held keys and Compose projects.

import { execFileSync, spawnSync } from 'node:child_process';
import {
  appendFileSync,
  chmodSync,
  chownSync,
  existsSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { parse } from 'yaml';
import { freePorts } from '../../cli/demo/launch/ports.ts';
import { findReaders, grantAccess } from '../../cli/site/access/grant.ts';
import { createRotation } from '../../cli/site/ca/rotation-files.ts';
import { siteFiles, sitePaths } from '../../cli/site/file-table.ts';
import { writeGitignores } from '../../cli/site/gitignore.ts';
import { placeOf } from '../../cli/site/layout.ts';
import { listFiles } from '../../cli/site/restore/move-files.ts';
import { adoptProject } from '../../cli/site/runtime/compose-project.ts';
import { createKubernetesFiles } from '../../cli/site/runtime/kubernetes.ts';
import { siteToBackUp, storesOf } from '../support/backup-suite.ts';
import { slipway } from '../support/fakes/fake-terminal.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

const isRoot = process.geteuid?.() === 0;

function write(directory: string, files: Record<string, string>, mode = 0o644): void {
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(directory, name)), { recursive: true });
    writeFileSync(join(directory, name), text);
    chmodSync(join(directory, name), mode);
  }
}

/** Writes profiles with a data file, a template and a secret. */
function writeProfiles(directory: string, secretsDir = 'secrets'): void {
  write(directory, {
    'profiles.yaml': `data: nodes.csv\nsecrets_dir: "${secretsDir}"\nprofiles:\n  - { name: a, match: { identity: "a*" }, secrets: [db], files: [{ path: m, template: templates/motd }] }\n`,
    'nodes.csv': 'identity\na1\n',
    'templates/motd': '{{ secrets.db }}',
    [`${secretsDir}/db`]: 'password',
  });
}

async function init(site: string, ...flags: string[]) {
  const result = await slipway(['init', site, '--host', '127.0.0.1', ...flags]);
  expect(result.code, result.err).toBe(0);
  return result;
}

async function composeSite(): Promise<string> {
  const site = join(temporaryDirectory(), 'site');
  await init(site, '--compose');
  return site;
}

/** Returns the files that `git add -A` stages in a new repository. */
function staged(directory: string): string[] {
  const env = { PATH: process.env.PATH, GIT_DIR: temporaryDirectory(), GIT_WORK_TREE: directory };
  const script = 'git init -q -b main && git add -A && git ls-files';
  return execFileSync('sh', ['-c', script], { cwd: directory, env, encoding: 'utf8' }).trim().split('\n');
}

test('the table lists every file that init writes, and accepts its content', async () => {
  const site = await composeSite();
  await createKubernetesFiles(site);
  const written = siteFiles.filter(
    ({ isFromRotation, path }) => !isFromRotation && path !== sitePaths.runMarker,
  );
  const paths = written.map(({ path }) => placeOf(path, 'compose'));
  expect(listFiles(site).sort()).toEqual([...paths, 'provisioner/.gitignore'].sort());
  for (const { path, validate } of written)
    expect(validate(readFileSync(join(site, placeOf(path, 'compose')), 'utf8')), path).toBe(true);
});

test('init --compose gives a linked directory to its container', async () => {
  const site = temporaryDirectory();
  symlinkSync(temporaryDirectory(), join(site, 'provisioner'));
  expect((await init(site, '--compose')).err).toBe('');
});

describe('.gitignore', () => {
  test('lets git stage only the public files of a site that has been used', async () => {
    const { site, ok } = await siteToBackUp();
    writeProfiles(site);
    await (await storesOf(site)).close();
    await createRotation(site, ['site'], undefined, new Date());
    await ok('user-data', '--output', join(site, 'user-data.yaml'));
    await ok('operator', 'add', 'ops', '--output', join(site, 'ops.slipway.json'));
    await ok('backup', join(site, 'site.tar.gz'));
    write(site, { 'agent-state/node-key.json': '', 'node/password': '', 'site.seed.bak': '' });
    expect((await init(site, '--force', '--assume-not-revoked')).err).toBe('');
    const expected = `.gitignore agent.yaml ca-statements.json certs/ca.pem certs/discovery.pem certs/operator.pem
      certs/provisioner.pem certs/viewer.pem discovery.yaml has-run.txt helper.sh node-ca.pem nodes.csv profiles.yaml
      provisioner.yaml revoked-tokens.txt site.public templates/motd`;
    expect(staged(site).filter((name) => !name.startsWith('certs/operators/'))).toEqual(
      expected.split(/\s+/),
    );
  });

  test.each([[[]], [['--compose']]])("covers a restored site's own names for secrets: %j", async (flags) => {
    const { site, file, target, ok } = await siteToBackUp();
    rmSync(join(site, '.gitignore'));
    writeProfiles(site, 'our [vault]');
    write(site, { 'hook.txt': 'password'.repeat(4) });
    write(site, { 'balancer.yaml': 'password' }, 0o600);
    const webhook = '{ name: a, url: "https://example.invalid/password", secret_file: hook.txt }';
    appendFileSync(join(site, 'provisioner.yaml'), `webhooks: [${webhook}]\n`);
    await ok('backup', file);
    await ok('restore', file, target, ...flags);
    for (const top of [target, join(target, 'provisioner')].filter(existsSync)) {
      const names = staged(top);
      expect(names.join()).toMatch(/nodes.csv.*profiles.yaml.*templates\/motd/);
      expect(names.join()).not.toMatch(/seed|secret|key|store|journal/);
      for (const name of names)
        expect(readFileSync(join(top, name), 'utf8'), name).not.toMatch(/password|eyJ\w+\./);
    }
  });

  test('covers keys and linked secrets under any name, and keeps added lines in a move into containers', async () => {
    const { site, file, target, ok } = await siteToBackUp();
    rmSync(join(site, '.gitignore'));
    writeProfiles(site);
    renameSync(join(site, 'secrets'), join(site, 'vault'));
    symlinkSync('vault', join(site, 'secrets'));
    write(site, {
      'tls/web.pem': readFileSync(join(site, 'ssh-ca-key.pem'), 'utf8'),
      'templates/.env.liquid': '',
    });
    await writeGitignores(site);
    appendFileSync(join(site, '.gitignore'), '/nodes.csv\n');
    await ok('backup', file);
    await ok('restore', file, target, '--compose');
    for (const top of [site, target]) {
      expect(staged(top)).toContain('templates/.env.liquid');
      expect(staged(top).join()).not.toMatch(/\/db|web.pem|nodes.csv|seed/);
    }
  });

  test('is restored unchanged into a new directory, with a warning only for a later private file', async () => {
    const { root, site, file, target, ok, run } = await siteToBackUp();
    await ok('backup', file);
    expect((await run('restore', file, join(root, 'first'))).err).toBe('');
    write(site, { 'web.yaml': 'a token' }, 0o600);
    await ok('backup', join(root, 'later.tar.gz'));
    expect((await run('restore', join(root, 'later.tar.gz'), target)).err).toBe(
      `warning: to keep the site's private files out of git, make sure that ${target}/.gitignore covers: /web.yaml\n`,
    );
    expect(readFileSync(join(target, '.gitignore'))).toEqual(readFileSync(join(site, '.gitignore')));
  });

  test('is never replaced, and its missing patterns are listed', async () => {
    const { site, file, ok, run } = await siteToBackUp();
    await ok('backup', file);
    write(site, { '.gitignore': '*.seed\r\n/certs/\r\n' });
    for (const { err } of [await run('restore', file, site, '--force'), await init(site, '--force')])
      expect(err).toMatch(/covers: \*-key.pem\* \*.key \*.secret.* \/replaced \/data/);
    expect(readFileSync(join(site, '.gitignore'), 'utf8')).toBe('*.seed\r\n/certs/\r\n');
  });
});

describe('the check commands in a compose site', () => {
  async function enteredSite() {
    const site = await composeSite();
    writeProfiles(join(site, 'provisioner'));
    const before = process.cwd();
    process.chdir(site);
    onTestFinished(() => process.chdir(before));
    return site;
  }
  const run = (line: string) => slipway(line.split(' '));
  const replaceIn = (path: string, from: string, to: string) =>
    writeFileSync(path, readFileSync(path, 'utf8').replace(from, to));

  test("find the site's files, also by the container's paths", async () => {
    await enteredSite();
    replaceIn('provisioner/profiles.yaml', 'nodes.csv', '/etc/slipway/provisioner/nodes.csv');
    replaceIn('provisioner/provisioner.yaml', ': site.seed', ': /etc/slipway/provisioner/site.seed');
    for (const line of [
      'profiles check --strict',
      'profiles render a1',
      'profiles diff provisioner/profiles.yaml --rows',
      'config check provisioner',
      'config check discovery',
    ])
      expect(await run(line), line).toMatchObject({ code: 0, err: '' });
  });

  test('name a file that the container does not see', async () => {
    const site = await enteredSite();
    renameSync('provisioner/nodes.csv', 'nodes.csv');
    symlinkSync('../nodes.csv', 'provisioner/nodes.csv');
    replaceIn('provisioner/profiles.yaml', 'templates', `${site}/provisioner/templates`);
    const { code, err } = await run('profiles check --strict');
    expect([code, err]).toEqual([2, expect.stringMatching(/nodes.csv: .*not mount.*\n.*motd: .*relative/)]);
  });

  test.runIf(isRoot).each([
    ['provisioner/secrets/db', 0o600, 'profiles check --strict', 2],
    ['provisioner/templates', 0o700, 'profiles check', 0],
    ['provisioner/nodes.csv', 0o640, 'config check provisioner', 2],
    ['provisioner/helper.sh', 0o744, 'config check provisioner', 0],
    ['discovery/discovery.yaml', 0o600, 'config check discovery', 2],
  ])('name %s if only root has access, with a remedy that works', async (name, mode, line, expectedCode) => {
    await enteredSite();
    chownSync(name, 0, 0);
    chmodSync(name, mode);
    const { code, err } = await run(line);
    expect([code, err]).toEqual([expectedCode, expect.stringContaining(name)]);
    execFileSync('sh', ['-c', /; run: (.*)/.exec(err)?.[1] ?? 'false']);
    expect(await run(line)).toMatchObject({ code: 0, err: '' });
  });

  test.runIf(isRoot && spawnSync('setfacl', ['--version']).status === 0)(
    'honour an ACL and --no-secrets',
    async () => {
      await enteredSite();
      chmodSync('provisioner/secrets/db', 0o600);
      expect((await run('profiles check --strict --no-secrets')).code).toBe(0);
      execFileSync('setfacl', ['-m', 'u:7420:r', 'provisioner/secrets/db']);
      expect(await run('profiles check --strict')).toMatchObject({ code: 0, err: '' });
    },
  );
});

describe('a restored site', () => {
  test('mounts only the used secrets if secrets_dir is the site itself', async () => {
    const { site, file, target, ok } = await siteToBackUp();
    const profile = {
      name: 'a',
      match: { identity: 'a*' },
      secrets: ['db'],
      files: [{ path: 'a', content: 'b' }],
    };
    write(site, {
      db: 'x',
      'ops.slipway.json': '',
      'profiles.yaml': JSON.stringify({ secrets_dir: '.', profiles: [profile] }),
    });
    await ok('backup', file);
    await ok('restore', file, target, '--compose');
    expect(listFiles(target)).toEqual(expect.arrayContaining(['ops.slipway.json', 'provisioner/db']));
    await ok('config', 'check', 'provisioner', join(target, 'provisioner/provisioner.yaml'));
  });

  test.each([[{}], [{ 'vault/db': 'shared', 'vault/key/web-1': 'own' }]])(
    'keeps publishing, with its admin and the secrets %j, in containers and out of git',
    async (secrets) => {
      const { site, file, target, ok } = await siteToBackUp();
      write(site, { 'profiles.yaml': 'secrets_dir: vault\nprofiles: []\n' });
      await ok('init', site, '--host', '127.0.0.1', '--force', '--publish');
      rmSync(join(site, '.gitignore'));
      write(site, secrets, 0o600);
      const { provisioner } = await freePorts(['provisioner']);
      const settings = readFileSync(join(site, 'provisioner.yaml'), 'utf8');
      write(site, { 'provisioner.yaml': settings.replace(':7420', `:${provisioner}`) });
      await ok('backup', file);
      await ok('restore', file, target, '--compose');

      const mount = join(target, 'provisioner');
      expect(parse(readFileSync(join(mount, 'provisioner.yaml'), 'utf8'))).toMatchObject({
        publish: true,
        secrets_dir: 'vault',
        node_discovery: '127.0.0.1:7410',
      });
      const { uid } = statSync(mount);
      expect(statSync(join(mount, 'vault'))).toMatchObject({ mode: 0o40700, uid });
      for (const [name, text] of Object.entries(secrets))
        expect([readFileSync(join(mount, name), 'utf8'), statSync(join(mount, name)).uid]).toEqual([
          text,
          uid,
        ]);
      expect(staged(target).filter((name) => name.includes('vault'))).toEqual([]);
      expect(
        await ok('operator', 'list', '--site', target, '--provisioner', `127.0.0.1:${provisioner}`),
      ).toMatch(/^operator +admin /m);
    },
  );

  test('keeps the relative paths of profiles that cannot be loaded', async () => {
    const { site, file, target, ok, run } = await siteToBackUp();
    writeProfiles(site);
    rmSync(join(site, 'nodes.csv'));
    expect((await run('backup', file)).code).toBe(1);
    await ok('restore', file, target, '--compose');
    expect(readFileSync(join(target, 'provisioner/profiles.yaml'))).toEqual(
      readFileSync(join(site, 'profiles.yaml')),
    );
  });

  test.runIf(isRoot)('gives each service the access that it had, and no more', async () => {
    const site = await composeSite();
    write(site, { 'public/shared': '', 'public/own/file': '', 'public/neither': '' }, 0o640);
    execFileSync('sh', ['-c', 'chown 7410:7420 shared; chown -R 7420 own; chmod 700 own'], {
      cwd: join(site, 'public'),
    });
    const names = [
      'public/shared',
      'public/own/file',
      'public/neither',
      'provisioner/site.seed',
      'certs/ca-key.pem',
    ];
    const readers = findReaders(site, names);
    expect([...readers.values()]).toEqual([
      ['discovery', 'provisioner'],
      ['provisioner'],
      [],
      ['provisioner'],
      [],
    ]);
    execFileSync('chown', ['-R', '0:0', site]);
    await grantAccess(site, readers);
    expect(findReaders(site, names)).toEqual(readers);
  });

  test.each([[[]], [['--compose']]])(
    'finds the files of its profiles, however they are named: %j',
    async (flags) => {
      const { site, file, target, ok, run } = await siteToBackUp();
      write(site, { 'releases/1/motd': 'hello', 'secrets/db': 'password', 'secrets/unused': 'x' });
      symlinkSync('releases/1', join(site, 'templates'));
      chmodSync(join(site, 'secrets'), 0o700);
      const profiles = `secrets_dir: ${site}/secrets # ours
profiles:
  - name: a
    match: { identity: "a*" }
    secrets: [db]
    configuration: { source: certs/ca.pem }
    files:
      - { path: ca, source: certs/ca.pem }
      - { path: motd, template: templates/motd }
`;
      write(site, { 'profiles.yaml': profiles.replaceAll('\n', '\r\n') });
      const render = (directory: string) =>
        ok('profiles', 'render', 'a1', '--profiles', join(directory, 'profiles.yaml'));
      const before = await render(site);
      await ok('backup', file);
      rmSync(site, { recursive: true });
      await ok('restore', file, target, ...flags);
      const directory = flags.length > 0 ? join(target, 'provisioner') : target;
      expect(await run('config', 'check', 'provisioner', join(directory, 'provisioner.yaml'))).toMatchObject({
        code: 0,
        err: '',
      });
      const withoutRevision = (text: string) => text.replace(/revision [\da-f]{8}\b/, '');
      expect(withoutRevision(await render(directory))).toBe(withoutRevision(before));
      expect(statSync(join(directory, 'secrets')).mode & 0o777).toBe(0o700);
      expect(existsSync(join(directory, 'secrets/unused'))).toBe(true);
    },
  );
});

describe('a backup', () => {
  test("names each copy of the site CA's key, and says that it lacks the key only if it has none", async () => {
    const { root, site, run } = await siteToBackUp();
    const key = join(site, 'certs/ca-key.pem');
    await createRotation(site, ['site'], undefined, new Date());
    write(site, { notes: `ours:\n${readFileSync(key, 'utf8')}`.replaceAll('\n', '\r\n') });
    rmSync(key);
    const first = await run('backup', join(root, '1'));
    expect(first.out).toContain(
      'site CA: certs/rotations/1/old/ca-key.pem, notes\n  node CA: node-ca-key.pem\n  SSH host CA: ssh-ca-key.pem\n',
    );
    expect(first.out).not.toContain('key is not in');
    expect(first.err).toContain('not offline');

    for (const name of ['notes', 'certs/rotations/1/old/ca-key.pem']) rmSync(join(site, name));
    const second = await run('backup', join(root, '2'));
    expect(second.out).toMatch(
      /site CA: none.*other: .*1\/new\/ca-key.pem.*site.seed.*key is not in the backup/s,
    );
    expect(second.err).not.toContain('not offline');
  });

  test('lists a file whose name is not UTF-8, and saves the others', async () => {
    const { site, file, ok } = await siteToBackUp();
    writeFileSync(Buffer.from(`${site}/caf\xe9`, 'latin1'), '');
    expect(await ok('backup', file)).toMatch(/caf.*: its name is not UTF-8/);
  });
});

describe('the Compose project', { tags: 'extended' }, () => {
  function namesOf(site: string) {
    const env = existsSync(join(site, '.env')) ? readFileSync(join(site, '.env'), 'utf8') : '';
    const { name, volumes } = parse(readFileSync(join(site, 'docker-compose.yml'), 'utf8'));
    const isFromEnv = volumes.data.name.startsWith('$');
    const volume = isFromEnv ? /SLIPWAY_DATA_VOLUME=(\S+)/.exec(env)?.[1] : volumes.data.name;
    return { project: /COMPOSE_PROJECT_NAME=(\S+)/.exec(env)?.[1] ?? name, volume };
  }

  test('differs between new sites and copies in directories of the same name', async () => {
    const { file, target, ok } = await siteToBackUp();
    await ok('backup', file);
    await ok('restore', file, target, '--compose');
    const site = await composeSite();
    appendFileSync(join(site, '.env'), 'OURS=1\n');
    const names = [target, site, await composeSite()].map(namesOf);
    await adoptProject(site, join(temporaryDirectory(), 'site'));
    const projects = [...names, namesOf(site)].map(({ project }) => project);
    expect([...new Set(projects)]).toEqual(Array(4).fill(expect.stringMatching(/^slipway-\w+$/)));
    expect(readFileSync(join(site, '.env'), 'utf8')).toMatch(/^COMPOSE.*\nSLIPWAY_DATA_VOLUME=.*\nOURS=1\n$/);
  });

  test("is named even if the directory's .env has an empty name", async () => {
    const site = temporaryDirectory();
    write(site, { '.env': 'COMPOSE_PROJECT_NAME=""\n' });
    await init(site, '--compose');
    expect(readFileSync(join(site, '.env'), 'utf8')).toMatch(
      /^COMPOSE_PROJECT_NAME=slipway-\w+\nSLIPWAY_DATA_VOLUME=slipway-\w+\n$/,
    );
  });

  test.each(['init', 'restore'])('is new after %s in a git clone of a site', async (command) => {
    const { file, target, ok } = await siteToBackUp();
    await ok('backup', file);
    const site = await composeSite();
    for (const name of staged(site)) write(target, { [name]: readFileSync(join(site, name), 'utf8') });
    // Certificates without their keys would stop init.
    for (const name of listFiles(target)) if (name.endsWith('.pem')) rmSync(join(target, name));
    await (command === 'init' ? init(target, '--force') : ok('restore', file, target, '--force'));
    const names = [site, target].map(namesOf).flatMap(Object.values);
    expect([...new Set(names)]).toEqual(Array(4).fill(expect.stringMatching(/^slipway-/)));
  });

  // The compose file of a site from an earlier release names the volume itself.
  const withoutEnv = `rm .env; sed -i 's/[$]{SLIPWAY_DATA_VOLUME[^}]*}/slipway-earlier/' docker-compose.yml`;

  test.each([
    ['from init', 'true'],
    ["from its directory's name", withoutEnv],
    ['from its compose file', `${withoutEnv}; echo "name: ours" >> docker-compose.yml`],
    [
      'from an edited .env',
      String.raw`printf '\357\273\277export COMPOSE_PROJECT_NAME=ours\r\nSLIPWAY_DATA_VOLUME=kept\r\nA=1' > .env`,
    ],
  ])('of a site that has it %s survives init --force and a restore', async (_, edit) => {
    const { file, target, ok } = await siteToBackUp();
    await ok('backup', file);
    await ok('restore', file, target, '--compose');
    execFileSync('sh', ['-c', edit], { cwd: target });
    const before = namesOf(target);
    await ok('restore', file, target, '--force');
    expect(namesOf(target)).toEqual(before);
    await init(target, '--force');
    expect(namesOf(target)).toEqual(before);
    const other = await composeSite();
    await adoptProject(other, target);
    expect(namesOf(other)).toEqual(before);
  });
});
