// Tests `slipway apply` in a cluster of two members, with an admin who has only an access file and a git checkout.

import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { userInfo } from 'node:os';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { parse, stringify } from 'yaml';
import { freePorts } from '../../cli/demo/launch/ports.ts';
import { builtFile } from '../../cli/demo/launch/programs.ts';
import { shareOf } from '../../services/provisioner/cluster/placement.ts';
import { partitionOf } from '../../services/provisioner/model/partition.ts';
import { example, PATH } from '../e2e/agent/example-site.ts';
import { Machine } from '../support/e2e/node-keys/machine.ts';
import { eventually } from '../support/e2e/node-keys/program.ts';
import { collect, KeySite, type Settings } from '../support/e2e/node-keys/site.ts';
import { Admin } from '../support/e2e/publishing.ts';
import { sharedPostgres } from '../support/postgres/fixture.ts';

const postgres = sharedPostgres();
const timeout = 900_000;
const names = ['a', 'b'] as const;
type Name = (typeof names)[number];

async function startCluster() {
  const database = await postgres().createDatabase();
  const site = await KeySite.prepare({ node_keys: 'required' }, ['--publish']);
  onTestFinished(({ task }) => site.close(task.result?.state === 'fail'));
  site.configure('provisioner', { node_discovery: `127.0.0.1:${site.ports.nodes}`, monitor_port: 0 });
  const ports = await freePorts(names);
  const admin = await Admin.add(site, 'eve', [ports.a, ports.b]);
  const at = (name: Name) => ['--provisioner', `127.0.0.1:${ports[name]}`];
  const statusAt = async (name: Name) => JSON.parse(await admin.run('status', '--json', ...at(name)));
  const start = async (name: Name, settings: Settings = {}) => {
    const cluster = { name, url: database.url, lease: '5s' };
    site.configure(
      'provisioner',
      { listen: `127.0.0.1:${ports[name]}`, data_dir: name, empty_store: 'open', cluster, ...settings },
      name,
    );
    const program = site.service('provisioner', name);
    await program.logged(/watching a discovery service/);
    return program;
  };
  const balanced = () =>
    eventually('two owners', async () => {
      const views = await Promise.all(names.map(statusAt));
      return views.every(
        ({ ready, cluster }) => ready && cluster.members.map(partitionsOf).join() === shares,
      );
    });
  await site.startDiscovery();
  const members = { a: await start('a'), b: await start('b') };
  const shares = names.map((name) => shareOf(name, names).size).join();
  await balanced();
  site.connectTo(ports.b);
  const revisionAt = async (name: Name) => (await statusAt(name)).profiles.revision;
  return { site, admin, members, at, start, balanced, revisionAt };
}

const partitionsOf = ({ partitions }: { partitions: number }) => partitions;

/** Moves the example's paths below the site's test directory, and its accounts to this user. */
function adapted(site: KeySite, name: string, identity = '{{ identity }}'): string {
  return readFileSync(join(example, name), 'utf8')
    .replaceAll(/(?<=: )\/etc\/[^\s,]+/g, (path) => (name === 'profiles.yaml' ? `"${path}"` : path))
    .replaceAll('/etc/', `${site.path(identity)}/etc/`)
    .replaceAll(/owner: [\w-]+/g, `owner: ${userInfo().username}`)
    .replace('user haproxy', '');
}

/** Returns the example's services without their daemons. Of the hooks, only HAProxy's syntax check remains. */
function servicesOf(site: KeySite, identity: string) {
  const { services } = parse(adapted(site, 'services.yaml', identity));
  for (const service of Object.values<{ activate?: string }>(services))
    service.activate &&= /^haproxy -c .*$/m.exec(service.activate)?.[0] ?? 'true';
  return services;
}

/** Starts an agent from user data that the admin creates, as cloud-init would. */
async function addMachine(site: KeySite, admin: Admin, identity: string): Promise<void> {
  const disk = (path: string) => site.path(identity, path);
  mkdirSync(disk('etc/ssh'), { recursive: true });
  execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', disk('etc/ssh/ssh_host_ed25519_key')]);
  const own = { identity, jwt_file: disk('token'), state_dir: disk('state'), config_dir: disk('config') };
  const settings = join(admin.env.XDG_CONFIG_HOME, 'agent.yaml');
  writeFileSync(settings, stringify({ services: servicesOf(site, identity), ...own }));
  const userData = await admin.run(
    'user-data',
    '--identity',
    identity,
    '--managed',
    '--agent-config',
    settings,
  );
  for (const { path, content } of parse(userData).write_files)
    writeFileSync(path.endsWith('agent.yaml') ? disk('agent.yaml') : path, content, { mode: 0o600 });
  site.spawn(identity, ['agent', '--config', disk('agent.yaml')]);
  await site.confirmed(identity);
}

test("an admin publishes the example, adds a machine, reads a failed hook's output and undoes the change", {
  timeout,
}, async ({ skip }) => {
  skip(
    spawnSync('sh', ['-c', 'command -v haproxy'], { env: { PATH } }).status !== 0,
    'haproxy is not on the PATH',
  );
  const { site, admin, at, revisionAt } = await startCluster();
  site.processEnv = { PATH };
  for (const name of ['db_password', 'stats_password'])
    writeFileSync(site.path('secrets', name), randomBytes(16).toString('hex'), { mode: 0o600 });
  const templates = readdirSync(join(example, 'templates')).map((name) => `templates/${name}`);
  for (const name of [...templates, 'nodes.csv', 'profiles.yaml'])
    admin.write({ [name]: adapted(site, name) });
  const git = (...args: string[]) =>
    execFileSync('git', ['-c', 'user.name=test', '-c', 'user.email=test@example.net', ...args], {
      cwd: admin.checkout,
      encoding: 'utf8',
    }).trim();
  git('init', '-q');
  const commit = (change: Readonly<Record<string, string>>) => {
    admin.write(change);
    git('add', '.');
    git('commit', '-qm', 'change');
    return git('rev-parse', 'HEAD');
  };
  const commits = [commit({})];
  expect(await admin.apply(...at('a'))).toMatchObject({ code: 0, published: true });
  await addMachine(site, admin, 'lb-1.example.net');

  commits.push(
    commit({ 'nodes.csv': `${adapted(site, 'nodes.csv')}web-3.example.net,web,192.0.2.13,2,FALSE\n` }),
  );
  await eventually(
    'a plan of the balancer',
    async () => (await collect(site.client.plan()))[0]?.result === 'UNCHANGED',
  );
  const good = await admin.apply(...at('b'));
  expect(good).toMatchObject({ code: 0, results: [{ identity: 'lb-1.example.net', result: 'SUCCEEDED' }] });
  expect(good.text).toMatch(/^\+ +server web-3/m);
  await addMachine(site, admin, 'web-3.example.net');
  const installed = () => readFileSync(site.path('lb-1.example.net/etc/haproxy/haproxy.cfg'), 'utf8');
  const before = installed();

  const typo = adapted(site, 'templates/haproxy.cfg').replace('roundrobin', 'roundrobbin');
  commits.push(commit({ 'templates/haproxy.cfg': typo }));
  const bad = await admin.apply(...at('a'));
  expect(bad).toMatchObject({ code: 1, undoRevision: good.revision });
  expect(await admin.run('why', 'lb-1.example.net')).toMatch(/slipway\s+hook-output/);
  expect(await admin.run('hook-output', 'lb-1.example.net')).toMatch(/ALERT.*balance/);

  expect(await admin.apply('--revision', good.revision, ...at('b'))).toMatchObject({
    code: 0,
    published: true,
  });
  expect(installed()).toBe(before);
  for (const name of names) expect(await revisionAt(name)).toMatch(good.revision);
  expect((await site.client.revisions()).revisions).toMatchObject(
    [1, 2, 1, 0].map((index) => ({ publishedBy: 'eve', commit: commits[index] })),
  );
  await eventually('a site that is well', async () => (await admin.run('status')).includes('is well'));
});

/** Returns files whose revision is whole only if all of them have the same mark. */
function marked(mark: string, kibibytes = 1): Record<string, string> {
  const sources = ['one', 'two'];
  const files = sources.map((name) => ({ path: name, source: name }));
  return {
    'profiles.yaml': stringify({ profiles: [{ name: mark, match: { identity: '*' }, files }] }),
    ...Object.fromEntries(
      sources.map((name) => [name, `${mark} ${randomBytes(kibibytes * 512).toString('hex')}`]),
    ),
  };
}

test('one of two concurrent applies wins, and none while the members differ', {
  tags: 'extended',
  timeout,
}, async () => {
  const { site, admin, members, at, start, balanced, revisionAt } = await startCluster();
  const other = await Admin.add(site, 'ops-2');
  admin.write(marked('first'));
  other.write(marked('second'));
  const reviewed = new Set<Admin>();
  const apply = (who: Admin, name: Name) =>
    who.cli(['apply', who.checkout, ...at(name)], {
      answer: async () => {
        reviewed.add(who);
        await eventually('both reviews', () => reviewed.size === 2);
        return 'y';
      },
    });
  const results = await Promise.all([apply(admin, 'a'), apply(other, 'b')]);
  expect(results.map(({ code }) => code).sort()).toEqual([0, 1]);
  const history = await admin.history();
  expect(history).toHaveLength(1);
  expect(results.find(({ code }) => code === 0)?.out).toContain(
    `Change ${JSON.parse(await admin.run('profiles', 'history', '--json')).revisions[0].change.slice(0, 8)} started.`,
  );
  expect(await Promise.all(names.map(revisionAt))).toEqual([history[0], history[0]]);

  await members.b.end('SIGTERM');
  await start('b', { keep_originals: false });
  await balanced();
  admin.write(marked('third'));
  expect(await admin.apply(...at('a'))).toMatchObject({
    code: 1,
    text: expect.stringContaining('members a and b differ in keep_originals'),
  });
  expect(await admin.history()).toEqual(history);
});

test("reviews a node with its owner's secrets, and asks again if one appears after the review", {
  tags: 'extended',
  timeout,
}, async () => {
  const { site, admin, members, at, start, balanced } = await startCluster();
  writeFileSync(site.path('secrets/db'), 'value', { mode: 0o600 });
  await members.b.end('SIGTERM');
  await start('b', { secrets_dir: 'other-secrets' });
  await balanced();
  const candidates = Array.from({ length: 50 }, (_, index) => `db-${index}.test`);
  const identity = candidates.find((each) => shareOf('a', names).has(partitionOf(each))) ?? expect.fail();
  const edit = (version: string) => {
    const files = [{ path: 'conf', content: `${version} {{ secrets.db }}` }];
    const profiles = [{ name: 'db', match: { identity }, secrets: ['db'], files }];
    admin.write({ 'profiles.yaml': stringify({ profiles }) });
  };
  edit('first');
  await admin.apply(...at('a'));
  const machine = await (await Machine.prepare(site, identity, {})).start();
  await site.confirmed(identity);
  // The owner writes its records every 500 ms.
  await eventually('the stored confirmation', async () => {
    const { out } = await admin.cli(['fleet', '--state', 'confirmed', ...at('b')]);
    return out.includes(identity);
  });

  edit('second');
  expect(await admin.apply('--dry-run', ...at('b'))).toMatchObject({ untouched: [identity], broken: [] });
  rmSync(site.path('secrets/db'));
  await eventually(
    'the missing secret',
    async () => (await collect(site.client.plan()))[0]?.reason === 'SECRET_MISSING',
  );
  const answers = ['y', 'n'];
  const declined = await admin.cli(['apply', admin.checkout, ...at('b')], {
    answer: async () => {
      if (answers.length === 2) writeFileSync(site.path('secrets/db'), 'value', { mode: 0o600 });
      return answers.shift() ?? '';
    },
  });
  expect(declined).toMatchObject({ code: 1, err: expect.stringContaining('db is missing on member b') });
  expect(declined.err).toContain('cancelled; the change is applied, but no node was updated');
  expect([answers, readFileSync(machine.path('node/conf'), 'utf8')]).toEqual([[], 'first value']);
  expect(await admin.apply(...at('b'))).toMatchObject({ code: 0, published: false });
  expect(readFileSync(machine.path('node/conf'), 'utf8')).toBe('second value');
});

test('killing the command or its member leaves the old revision or the new one, whole', {
  timeout,
  tags: 'extended',
}, async () => {
  const { admin, members, at, start, balanced, revisionAt } = await startCluster();
  const marks: string[] = [];
  /** Resolves when the command has printed its review, which it does just before it publishes. */
  const startApply = async (mark: string) => {
    marks.push(mark);
    admin.write(marked(mark, 4_096));
    const args = [builtFile('cli/main.js'), 'apply', admin.checkout, '--yes', ...at('a')];
    const command = spawn(process.execPath, args, { env: admin.env, stdio: ['ignore', 'pipe', 'ignore'] });
    const exited = once(command, 'exit');
    await Promise.race([once(command.stdout, 'data'), exited]);
    return { command, exited };
  };
  const { exited: firstExit } = await startApply('start');
  const startedAt = performance.now();
  expect(await firstExit).toEqual([0, null]);
  const durationMs = performance.now() - startedAt;
  for (let round = 0; round < 9; round++) {
    const { command, exited } = await startApply(`round-${round}`);
    await setTimeout((durationMs * round) / 8);
    if (round % 3 === 1) command.kill('SIGKILL');
    else {
      await members.a.end();
      members.a = await start('a');
    }
    await exited;
    await balanced();
    const current = await eventually('agreement', async () => {
      const [id] = await admin.history();
      return (await Promise.all(names.map(revisionAt))).every((each) => each === id) && id;
    });
    const exported = join(admin.env.XDG_CONFIG_HOME, String(round));
    await admin.run('profiles', 'export', exported, '--revision', current);
    const read = (name: string) => readFileSync(join(exported, name), 'utf8');
    const found = parse(read('profiles.yaml')).profiles[0].name;
    // A killed command's last request can still be in progress, so only the marks before this one are ruled out.
    expect(marks).toContain(found);
    marks.splice(0, marks.indexOf(found));
    expect([read('one'), read('two')].map((text) => text.split(' ')[0])).toEqual([found, found]);
    expect(await admin.run('profiles', 'check', join(exported, 'profiles.yaml'), '--json')).toContain(
      current,
    );
  }
});

test.for(['its second node', 'its publication'])(
  'a bad change undoes itself although the command and its member are killed at %s',
  { timeout, tags: 'extended' },
  async (moment) => {
    const { site, admin, members, at } = await startCluster();
    const profile = { name: 'web', match: { identity: '*' }, files: [{ path: 'motd', source: 'motd' }] };
    admin.write({ 'profiles.yaml': stringify({ profiles: [profile] }), motd: 'first' });
    const { revision: first } = await admin.apply(...at('a'));
    // The content works on the first node, so that the undo has a node to update.
    const activate = `cd $SLIPWAY_CONFIG_DIR; while [ -e ../hold ]; do touch ../held; sleep 0.1; done; [ $SLIPWAY_IDENTITY = n1.test ] || ! grep bad motd`;
    const boot = async (name: string) => {
      const hooks = { activate, rollback: 'true', timeout: '10m' };
      const machine = await (await Machine.prepare(site, name, { hooks })).start();
      await site.confirmed(name);
      return machine;
    };
    const machines = [await boot('n1.test'), await boot('n2.test'), await boot('n3.test')];
    const [, second = expect.fail()] = machines;
    await eventually(
      'well nodes',
      async () => (await collect(site.client.nodes({ health: ['WELL'] }))).length === 3,
    );

    writeFileSync(second.path('hold'), '');
    admin.write({ motd: 'bad' });
    const flags = ['--yes', '--undo-on-failure', '--batch', '1', ...at('a')];
    const command = spawn(process.execPath, [builtFile('cli/main.js'), 'apply', admin.checkout, ...flags], {
      env: admin.env,
      stdio: 'ignore',
    });
    await eventually(moment, async () =>
      moment === 'its publication'
        ? (await site.client.revisions()).revisions.length === 2
        : existsSync(second.path('held')),
    );
    command.kill('SIGKILL');
    await members.a.end('SIGKILL');
    rmSync(second.path('hold'));

    const [undo, bad] = await eventually('the end of the undo', async () => {
      const { changes } = await site.client.changes();
      return changes.length === 3 && changes.every(({ active }) => !active) && changes;
    });
    expect(bad).toMatchObject({ result: 'FAILED', undoneBy: undo?.id });
    expect(undo).toMatchObject({ result: 'SUCCEEDED', automatic: true, revision: first, undoes: bad?.id });
    machines.push(await boot('n4.test'));
    expect(machines.map((each) => readFileSync(each.path('node/motd'), 'utf8'))).toEqual(
      Array(4).fill('first'),
    );
    expect(await site.events('CHANGE_UNDONE')).toHaveLength(1);
    const published = await site.events('PROFILES_PUBLISHED');
    expect(new Set(published.map(({ profilesPublished }) => profilesPublished.change)).size).toBe(3);
  },
);
