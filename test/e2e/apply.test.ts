// Tests `slipway apply` with one provisioner and real agents.

import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { Machine } from '../support/e2e/node-keys/machine.ts';
import { eventually } from '../support/e2e/node-keys/program.ts';
import { collect, KeySite, type Settings } from '../support/e2e/node-keys/site.ts';
import { Admin } from '../support/e2e/publishing.ts';
import { slipway } from '../support/fakes/fake-terminal.ts';

const timeout = 600_000;
const profiles = `data: nodes.csv
profiles:
  - name: web
    match: { data: { role: web } }
    certificate: { directory: tls }
    files: [{ path: motd, template: templates/motd }]
  - { name: retired, match: { data: { role: retired } }, refuse: no longer in use }
`;
const rows = (...roles: readonly string[]) =>
  `identity,role\n${roles.map((role, index) => `n${index + 1}.test,${role}\n`).join('')}`;
const files = { 'profiles.yaml': profiles, 'nodes.csv': rows('web', 'web'), 'templates/motd': 'first' };

async function startSite(flags = ['--publish'], settings: Settings = {}) {
  const site = await KeySite.prepare({ node_keys: 'required', ...settings }, flags);
  onTestFinished(({ task }) => site.close(task.result?.state === 'fail'));
  await site.startDiscovery();
  await site.startProvisioner();
  const admin = await Admin.add(site, 'eve');
  admin.write(files);
  return { site, admin };
}

/** A node's hook waits while its disk has the file `hold`, and fails if its motd says so. */
async function startNode(site: KeySite, name: string): Promise<Machine> {
  const activate = `cd $SLIPWAY_CONFIG_DIR; while [ -e ../hold ]; do touch ../held; sleep 0.1; done; ! grep bad motd`;
  const settings = { hooks: { activate, rollback: 'true', timeout: '10m' } };
  return await (await Machine.prepare(site, name, settings)).start();
}

async function startNodes(site: KeySite, count: number): Promise<Machine[]> {
  const machines: Machine[] = [];
  for (let number = 1; number <= count; number++) machines.push(await startNode(site, `n${number}.test`));
  return machines;
}

const motds = (machines: readonly Machine[]) =>
  machines.map((each) => readFileSync(each.path('node/motd'), 'utf8'));
const problemsOf = async (site: KeySite) =>
  (await site.client.status()).siteProblems?.problems.map(({ kind }) => kind);

async function becomeWell(site: KeySite): Promise<void> {
  await eventually('well nodes', async () =>
    (await collect(site.client.nodes())).every(({ health }) => health === 'WELL'),
  );
}

async function renews(machine: Machine): Promise<void> {
  rmSync(machine.path('node/tls/cert.pem'));
  await machine.stop();
  await machine.start();
  await eventually('a renewal', () => existsSync(machine.path('node/tls/cert.pem')));
}

test('an admin publishes, limits a rollout, is warned of broken nodes, and undoes a change', {
  timeout,
}, async () => {
  const { site, admin } = await startSite();
  const machines = await startNodes(site, 2);
  await eventually('a deferral', async () => (await site.record('n2.test'))?.state === 'DEFERRED');
  expect(await problemsOf(site)).toEqual(['NO_REVISION']);
  const why = await site.run('why', 'n2.test');
  expect(why).toContain('"slipway apply"');
  expect(why).not.toMatch(/by the helper|helper defer/);
  for (const flags of [[], ['--viewer']]) {
    const other = await Admin.add(site, `ops-${flags.length}`, undefined, flags);
    other.write(files);
    expect(await other.apply('--dry-run')).toMatchObject({
      code: 5,
      text: expect.stringContaining('--admin'),
    });
  }
  expect(await admin.apply('--dry-run')).toMatchObject({ code: 0, published: false });
  expect(await admin.cli(['apply', admin.checkout], { answer: 'n' })).toMatchObject({ code: 1 });
  expect(await admin.history()).toEqual([]);

  const { revision: first, change: firstChange, text } = await admin.apply('--verbose');
  expect(text).toContain(`receive the change at once.\nPublished revision ${first.slice(0, 8)}.`);
  expect(await site.run('profiles', 'history', '--verbose')).toContain(`revision ${first.slice(0, 8)}`);
  for (const { identity } of machines) await site.confirmed(identity);
  await becomeWell(site);
  expect([motds(machines), site.helperCalls('n1.test'), await problemsOf(site)]).toEqual([
    ['first', 'first'],
    [],
    [],
  ]);

  // The filter applies to the candidate's data file.
  admin.write({
    'templates/motd': 'second',
    'nodes.csv': 'identity,role,wave\nn1.test,web,2\nn2.test,web,1\n',
  });
  const second = await admin.apply('--data', 'wave=1');
  expect(second).toMatchObject({ code: 0, published: true, previousRevision: first });
  expect(second.text).toMatch(
    /-first.*\+second.*2 would change.*at once, whatever the filters.*leave out 1 node/s,
  );
  expect(motds(machines)).toEqual(['first', 'second']);
  expect(await admin.apply()).toMatchObject({
    code: 0,
    published: false,
    results: [{ identity: 'n1.test' }],
  });
  expect(await admin.history()).toEqual([second.revision, first]);

  // A node counts although the filter leaves it out, and although it may go to the helper.
  const breaking = [
    [{ 'nodes.csv': rows('web', 'retired') }, 'NODE_REFUSED'],
    [{ 'nodes.csv': rows('web') }, 'PROFILE_LOST'],
    [
      {
        'nodes.csv': rows('web', 'web'),
        'templates/motd': '{% if identity == "n2.test" %}{{ facts.x }}{% endif %}',
      },
      'PROFILE_FAILED',
    ],
  ] as const;
  for (const [change, reason] of breaking) {
    admin.write(change);
    expect(await admin.apply('--match', 'n1.*', '--allow-removal', '--force')).toMatchObject({
      code: 1,
      published: false,
      broken: [{ identity: 'n2.test', reason }],
    });
  }
  admin.write({ 'nodes.csv': rows('web', 'retired'), 'templates/motd': 'second' });
  const { revision: third } = await admin.apply('--allow-breaking');

  // The node was already refused, so the next revision needs no flag.
  admin.write({ 'templates/motd': 'bad' });
  const failed = await admin.apply();
  expect(failed).toMatchObject({ code: 1, published: true, broken: [], undoRevision: third });
  expect(failed.undoChange).toBe(failed.change);
  expect(failed.text).toContain(`slipway apply --undo ${failed.change.slice(0, 8)}\n`);
  expect(failed.text).toMatch(/n1.test failed: .* exited with code 1\n {2}bad\n/);
  expect(failed.text).not.toMatch(/BEING_CHECKED|OUTDATED|confirmed/);
  const status = await site.run('status');
  expect(status).toContain(`slipway apply --undo ${failed.change.slice(0, 8)}"`);
  // One entry is for the edit, and the other for the refused node.
  expect(status.match(/What to do/g)).toHaveLength(2);
  expect(await site.run('why', 'n1.test')).toContain('Publish any edit with "slipway apply"');
  admin.write({ 'templates/motd': 'still bad' });
  const failedFix = await admin.apply();
  expect(failedFix).toMatchObject({ code: 1, published: true, undoRevision: third });
  expect(await admin.apply('--revision', firstChange.slice(0, 8))).toMatchObject({
    code: 0,
    revision: first,
  });
  expect(motds(machines)).toEqual(['first', 'first']);
  await becomeWell(site);
  expect(
    (await site.events('PROFILES_PUBLISHED')).map(({ profilesPublished }) => profilesPublished),
  ).toMatchObject(
    [first, second.revision, third, failed.revision, failedFix.revision, first].map((revision) => ({
      by: 'eve',
      revision,
    })),
  );

  const exported = join(admin.checkout, 'exported');
  await site.run('profiles', 'export', exported, '--revision', first);
  expect(await site.run('profiles', 'check', join(exported, 'profiles.yaml'), '--json')).toContain(first);

  // The update's warnings come before the question, and only once.
  admin.write({ ...files, 'profiles.yaml': profiles.replace(/.*certificate.*\n/, '') });
  for (const answer of ['n', 'y']) {
    const { err } = await admin.cli(['apply', admin.checkout], { answer });
    expect(err.match(/removes a certificate from n1.test, n2.test/g)).toHaveLength(1);
  }
});

async function startWellSite() {
  const { site, admin } = await startSite();
  const { revision: first } = await admin.apply();
  const machines = await startNodes(site, 2);
  for (const { identity } of machines) await site.confirmed(identity);
  await becomeWell(site);
  return { site, admin, first, machines };
}

test('--undo withdraws every change since the content worked, and --undo-on-failure needs no admin', {
  tags: 'extended',
  timeout,
}, async () => {
  const { site, admin, first, machines } = await startWellSite();
  expect(await admin.apply('--undo', first)).toMatchObject({ code: 1 });
  admin.write({ 'templates/motd': 'bad' });
  const staged = await admin.apply('--match', 'none', '--message', 'Stage');
  expect(staged).toMatchObject({ code: 3, published: true });
  expect((await admin.cli(['update', '--all', '--dry-run'])).err).toContain(
    `filters limited change ${staged.change.slice(0, 8)}`,
  );
  admin.write({ 'nodes.csv': rows('web', 'web', 'web') });
  const failed = await admin.apply('--message', 'Add a row');
  expect(failed).toMatchObject({ code: 1, undoRevision: first });
  expect(failed.text).toMatch(/2 nodes would also receive what remains of an earlier change, in:\n.*motd\n/);

  const undo = await admin.apply('--undo', failed.undoChange.slice(0, 8));
  expect(undo).toMatchObject({ code: 0, revision: first, published: true });
  expect(undo.text).toContain(
    `  ${failed.change.slice(0, 8)} Add a row, by eve\n  ${staged.change.slice(0, 8)} Stage, by eve\n`,
  );
  expect(motds(machines)).toEqual(['first', 'first']);
  await becomeWell(site);
  expect(await admin.cli(['apply', '--yes', '--undo', undo.change])).toMatchObject({
    code: 1,
    err: expect.stringContaining('it is itself the undo of change'),
  });

  admin.write({ 'templates/motd': 'bad again' });
  const undone = await admin.apply('--undo-on-failure');
  expect(undone).toMatchObject({
    code: 1,
    results: [{ result: 'FAILED' }],
    continueCommand: '',
    undo: { change: undone.undoneBy, revision: first },
  });
  expect(undone.text).toContain(`The undo withdraws 1 change:\n  ${undone.change.slice(0, 8)} Edit `);
  expect(undone.text).not.toMatch(/slipway apply|still receive|rollout resume/);
  expect((await admin.history()).slice(0, 2)).toEqual([first, undone.revision]);
  expect(motds(machines)).toEqual(['first', 'first']);
  await becomeWell(site);
});

test('every view warns of content that has failed only on a new machine', {
  tags: 'extended',
  timeout,
}, async () => {
  const { site, admin } = await startWellSite();
  admin.write({ 'templates/motd': 'bad', 'nodes.csv': rows('web', 'web', 'web') });
  await admin.apply('--match', 'none');
  await startNode(site, 'n3.test');
  const views = [
    ['why', 'n1.test'],
    ['plan'],
    ['update', '--all', '--dry-run'],
    ['apply', admin.checkout, '--dry-run'],
  ];
  for (const view of views)
    await eventually(`the warning of ${view[0]}`, async () => {
      const { out, err } = await admin.cli(view);
      return /has failed.* on n3\.test/.test(out + err);
    });
  admin.write({ 'nodes.csv': rows('web', 'web', 'web', 'web') });
  await eventually('the warning after an unrelated edit', async () =>
    /has failed.* on n3\.test/.test((await admin.apply('--dry-run')).text),
  );
  admin.write({ 'templates/motd': 'second' });
  expect((await admin.apply('--dry-run')).text).not.toContain('has failed');
});

test('a frozen node keeps its files, and stops no rollout', { tags: 'extended', timeout }, async () => {
  const { admin, machines } = await startWellSite();
  const freeze = '  - { name: held, match: { identity: n1.test }, defer: until the audit }\n';
  admin.write({
    'profiles.yaml': profiles.replace('profiles:\n', `profiles:\n${freeze}`),
    'templates/motd': 'second',
  });
  expect(await admin.apply()).toMatchObject({ code: 1, broken: [{ identity: 'n1.test' }] });
  expect(await admin.apply('--allow-breaking')).toMatchObject({ code: 0, leftOut: { frozen: 1 } });
  admin.write({ 'templates/motd': 'third' });
  const later = await admin.apply();
  expect(later).toMatchObject({ code: 0, results: [{ identity: 'n2.test' }], leftOut: { frozen: 1 } });
  expect(motds(machines)).toEqual(['first', 'third']);
  const plan = await admin.run('plan');
  for (const text of [later.text, plan]) expect(text).toMatch(/1 node frozen.*\n.*until the audit/);
  expect(plan).not.toContain('stops a rollout');
  expect(JSON.parse(await admin.run('update', '--all', '--json'))).toMatchObject({ leftOut: { frozen: 1 } });

  admin.write({ 'profiles.yaml': profiles, 'templates/motd': 'bad' });
  const unfreeze = await admin.apply();
  expect(unfreeze).toMatchObject({ code: 1, results: [{ identity: 'n1.test', result: 'FAILED' }] });
  expect(unfreeze.text).toMatch(/On n1\.test:\n.*\n-first\n.*On n2\.test:\n.*\n-third\n/s);
  expect(unfreeze.text).toContain('1 node would no longer be frozen:\n    n1.test\n');
  expect(await admin.apply('--undo', unfreeze.undoChange)).toMatchObject({
    code: 0,
    revision: later.revision,
    text: expect.stringContaining('The undo freezes 1 node: n1.test.'),
  });
  expect(motds(machines)).toEqual(['first', 'third']);
});

test('a secret neither hides a broken template nor makes a good revision look bad', {
  tags: 'extended',
  timeout,
}, async () => {
  const { site, admin } = await startSite();
  const secret = site.path('secrets/motd');
  writeFileSync(secret, 'good', { mode: 0o600 });
  await admin.apply();
  await startNodes(site, 1);
  await site.confirmed('n1.test');
  await becomeWell(site);
  admin.write({
    'profiles.yaml': profiles.replace('    files:', '    secrets: [motd]\n    files:'),
    'templates/motd': '{{ secrets.motd }}',
  });
  expect(await admin.apply()).toMatchObject({ code: 0, results: [{ result: 'SUCCEEDED' }] });

  writeFileSync(secret, 'bad');
  const failed = await admin.apply();
  expect(failed).toMatchObject({ code: 1, results: [{ result: 'FAILED' }] });
  expect(failed.text + (await site.run('status'))).not.toMatch(/--revision|--undo/);

  rmSync(secret);
  await eventually('the problem', async () => (await problemsOf(site))?.includes('SECRET_MISSING'));
  admin.write({ 'templates/motd': '{{ secrets.motd }} again' });
  expect(await admin.apply('--dry-run')).toMatchObject({ code: 0, broken: [] });
  admin.write({ 'templates/motd': '{{ secrets.motd }} {{ facts.x }}' });
  expect(await admin.apply()).toMatchObject({ code: 1, broken: [{ reason: 'PROFILE_FAILED' }] });
});

test('an undo stops the rollout of the bad revision, and a stale review publishes nothing', {
  tags: 'extended',
  timeout,
}, async () => {
  const { site, admin } = await startSite();
  admin.write({ 'nodes.csv': rows('web', 'web', 'web') });
  const { revision: first } = await admin.apply();
  const machines = await startNodes(site, 3);
  for (const { identity } of machines) await site.confirmed(identity);
  await becomeWell(site);
  const [, slow = expect.fail()] = machines;
  writeFileSync(slow.path('hold'), '');
  admin.write({ 'templates/motd': 'unwanted' });
  const { id: rollout } = await admin.apply('--batch', '1', '--detach');
  await eventually('the second node', () => existsSync(slow.path('held')));

  // A new row changes no node, so the rollout goes on.
  admin.write({ 'nodes.csv': rows('web', 'web', 'web', 'web') });
  expect(await admin.apply('--dry-run')).toMatchObject({ code: 0, outdatedRollouts: [] });

  const undo = admin.apply('--revision', first, '--verbose');
  await eventually('the stop', async () => (await site.client.rollout(rollout)).rollout?.state === 'STOPPED');
  rmSync(slow.path('hold'));
  expect(await undo).toMatchObject({
    code: 0,
    text: expect.stringContaining(`(rollout ${rollout}) will stop`),
  });
  expect(motds(machines)).toEqual(['first', 'first', 'first']);
  await becomeWell(site);

  const other = await Admin.add(site, 'ops-2');
  other.write({ ...files, 'nodes.csv': rows('web', 'web', 'web', 'retired') });
  const before = await admin.history();
  const stale = await admin.cli(['apply', admin.checkout], {
    answer: async () => {
      expect(await other.apply()).toMatchObject({ code: 0, published: true });
      return 'y';
    },
  });
  expect(stale).toMatchObject({ code: 1, err: expect.stringContaining('of ops-2 is now current') });
  expect((await admin.history()).slice(1)).toEqual(before);
  expect(motds(machines)).toEqual(['first', 'first', 'first']);
});

test('the switch changes no node in either direction, and nodes renew without a revision', {
  tags: 'extended',
  timeout,
}, async () => {
  const { site, admin } = await startSite([]);
  mkdirSync(site.path('templates'));
  for (const [name, content] of Object.entries(files)) writeFileSync(site.path(name), content);
  await site.run('plan');
  const [machine = expect.fail()] = await startNodes(site, 1);
  await site.confirmed('n1.test');
  await becomeWell(site);
  expect(await admin.apply()).toMatchObject({ code: 1, text: expect.stringContaining('publish: true') });
  expect(readFileSync(site.path('data/keyed.journal'), 'utf8')).not.toContain('revision-chunks');

  await site.restartProvisioner({ publish: true, profiles: undefined });
  await renews(machine);
  await expect(site.client.update('n1.test')).rejects.toMatchObject({ reason: 'NO_REVISION' });
  await expect(site.client.reprovision('n1.test')).rejects.toMatchObject({ reason: 'NO_REVISION' });
  expect(await site.cli('reprovision', '--all', '--yes')).toMatchObject({ code: 1 });
  await eventually(
    'a settled node',
    async () => (await site.record('n1.test'))?.renewal?.state === 'CONFIRMED',
  );
  await eventually(
    'a plan without changes',
    async () => (await admin.apply('--dry-run')).untouched.length === 0,
  );
  expect(await admin.apply()).toMatchObject({ code: 0, published: true, results: [] });
  await becomeWell(site);

  await site.run('profiles', 'export', site.path('exported'));
  await site.restartProvisioner({ publish: false, profiles: 'exported/profiles.yaml' });
  expect(await collect(site.client.plan())).toMatchObject([{ result: 'UNCHANGED' }]);
  expect((await site.events('UPDATE_STARTED')).every(({ updateStarted }) => updateStarted.renewal)).toBe(
    true,
  );
  expect([site.helperCalls('n1.test'), (await site.events('NODE_CONFIRMED')).length]).toEqual([[], 1]);
});

test('a restore brings the history back, and only an update by name replaces newer content', {
  tags: 'extended',
  timeout,
}, async () => {
  const { site, admin } = await startSite();
  const { revision: first } = await admin.apply();
  const machines = await startNodes(site, 1);
  await site.confirmed('n1.test');
  await becomeWell(site);
  const backup = join(admin.checkout, 'backup.tar.gz');
  await site.run('backup', backup, '--site', site.directory);
  admin.write({ 'templates/motd': 'second' });
  const { revision: second } = await admin.apply();

  const restore = async () => {
    await site.provisioner.end('SIGTERM');
    await site.discovery.end('SIGTERM');
    const restored = await slipway(['restore', backup, site.directory, '--force']);
    expect(restored).toMatchObject({ code: 0, out: expect.stringContaining('slipway identity open') });
    await site.startDiscovery();
    await site.startProvisioner();
  };
  await restore();
  expect(await admin.history()).toEqual([first]);
  expect(await site.run('status')).toContain('slipway identity open');
  await expect(site.client.openEnrolment()).rejects.toMatchObject({ reason: 'APPLY_REQUIRED' });
  await eventually(
    'a check-in',
    async () => (await site.record('n1.test'))?.installation?.condition === 'UNKNOWN',
  );
  const declinedOpen = await admin.cli(['identity', 'open'], { answer: async () => 'n' });
  expect(declinedOpen).toMatchObject({
    code: 1,
    out: expect.stringMatching(/token revoke.*slipway apply.*slipway update n1\.test/s),
  });
  expect(await admin.apply()).toMatchObject({
    code: 1,
    revision: second,
    published: true,
    results: [{ identity: 'n1.test', reason: 'CONTENT_UNKNOWN' }],
  });
  expect(await site.client.openEnrolment()).toEqual({ wasClosed: true });
  await site.run('update', 'n1.test');
  expect(motds(machines)).toEqual(['second']);
  await becomeWell(site);

  await restore();
  const declined = await admin.cli(['apply', '--revision', first, '--match', 'none'], {
    answer: async () => 'n',
  });
  expect(declined.err).toMatch(/no node matches the filters.*cancelled; nothing was changed/s);
  expect(await admin.apply('--revision', first, '--match', 'none')).toMatchObject({
    code: 3,
    published: true,
    text: expect.stringContaining('no node matches the filters'),
  });
  expect(await admin.history()).toEqual([first]);
  expect(await site.client.openEnrolment()).toEqual({ wasClosed: true });
  expect(readdirSync(site.directory)).not.toContain('pending-restore');
});

test('after a restore, an undo does not go back to an old freeze', {
  tags: 'extended',
  timeout,
}, async () => {
  const { site, admin } = await startWellSite();
  const freeze = '  - { name: frozen, match: { identity: n1.test }, defer: until the audit }';
  admin.write({ 'profiles.yaml': profiles.replace('profiles:', `profiles:\n${freeze}`) });
  expect(await admin.apply('--allow-breaking')).toMatchObject({ code: 0 });
  admin.write({ ...files, 'templates/motd': 'second' });
  await admin.apply();
  const backup = join(admin.checkout, 'backup.tar.gz');
  await site.run('backup', backup, '--site', site.directory);
  admin.write({ 'templates/motd': 'third' });
  await admin.apply();
  await site.provisioner.end('SIGTERM');
  await site.discovery.end('SIGTERM');
  expect(await slipway(['restore', backup, site.directory, '--force'])).toMatchObject({ code: 0 });
  await site.startDiscovery();
  await site.startProvisioner();
  await eventually(
    'a check-in',
    async () => (await site.record('n1.test'))?.installation?.condition === 'UNKNOWN',
  );

  admin.write({ 'templates/motd': 'bad' });
  const failed = await admin.apply('--match', 'n1.test');
  expect([failed.code, failed.undoChange]).toEqual([1, undefined]);
  // The node has newer content, so only an update by name tries the bad one.
  expect(await admin.cli(['update', 'n1.test'])).toMatchObject({ code: 1 });
  expect(await admin.cli(['apply', '--yes', '--undo', failed.change])).toMatchObject({
    code: 1,
    err: expect.stringContaining('no earlier revision in the history is known to have worked'),
  });
});

test('a large revision publishes, and a slow candidate stops no renewal', {
  timeout,
  tags: 'extended',
}, async () => {
  const { site, admin } = await startSite(undefined, { identify_timeout: '2s', rpc_timeout: '10s' });
  const many = rows(...Array.from({ length: 100_000 }, () => 'web'));
  admin.write({ 'nodes.csv': many });
  expect(await admin.apply()).toMatchObject({ code: 0, published: true });
  expect((await site.client.status()).profiles?.dataRows).toBe(100_000);
  const machines = await startNodes(site, 6);
  for (const { identity } of machines) await site.confirmed(identity);

  admin.write({ 'templates/motd': '{% for a in rows %}{% for b in rows %}{% endfor %}{% endfor %}' });
  let isRenewed = false;
  const planning = (async () => {
    for (let left = 50; !isRenewed && left > 0; left--) expect((await admin.apply()).broken).toHaveLength(6);
  })();
  await renews(machines[0] ?? expect.fail()).finally(() => {
    isRenewed = true;
  });
  await planning;
  expect(await site.events('UPDATE_FAILED')).toEqual([]);
});
