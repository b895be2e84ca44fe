import { setImmediate } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { stringify } from 'yaml';
import { sleep } from '../../../../shared/async/clock.ts';
import { assessedSite, setOf } from '../../../../test/support/harnesses/assessment-harness.ts';
import { maxReloadWaitMs } from '../../content/profiles/profile-source.ts';

const names = ['db1', 'lb1', 'web1', 'web2'];
const profileOf = (role: string) => ({
  name: role,
  match: { data: { role } },
  files: [{ path: 'f', template: role }],
});
const profiles = [{ ...profileOf('db'), secrets: ['key'] }, profileOf('lb'), profileOf('web')];
const files = {
  'profiles.yaml': stringify({ data: 'csv', profiles }),
  csv: 'identity,role,rack\ndb1,db,r1\nlb1,lb,r1\nweb1,web,r1\nweb2,web,r2\n',
  db: '{{ secrets.key }}',
  lb: '{{ rows | where: "role", "web" | where: "rack", data.rack | map: "identity" | join }}',
  web: '{% assign db = rows | find: "role", "db" %}{{ db.identity }} {{ data.rack }}',
};

async function settledSite(first: object = {}) {
  const site = await assessedSite(await setOf({ ...files, ...first }, { key: 'one' }));
  for (const name of names) await site.deliver(name);
  await site.settle();
  const edit = async (change: object, key = 'one') => {
    site.profiles.current = await setOf({ ...files, ...first, ...change }, { key });
  };
  const outdated = () => names.filter((name) => site.record(name).assessment?.condition !== 'CURRENT');
  return { site, edit, outdated };
}

test.each<[string, object, string[]]>([
  ['a new row that no template lists', { csv: `${files.csv}web3,web,r2\ndb2,db,r1\n` }, []],
  ['a new row that a template lists', { csv: `${files.csv}web3,web,r1\n` }, ['lb1']],
  ["a node's own row", { csv: files.csv.replace('r2', 'r3') }, ['web2']],
  ['a row that comes first', { csv: files.csv.replace('db1', 'db0,db,r1\ndb1') }, ['web1', 'web2']],
  ["one profile's template", { web: 'other' }, ['web1', 'web2']],
  ['a comment', { 'profiles.yaml': `# note\n${files['profiles.yaml']}` }, []],
  ['the line endings of the data file', { csv: files.csv.replaceAll('\n', '\r\n') }, []],
])('after %s, it evaluates only the affected nodes', async (_, change, affected) => {
  const { site, edit, outdated } = await settledSite();
  await edit(change);
  expect(await site.settle()).toEqual(affected);
  expect(outdated()).toEqual(affected);
});

test('evaluates the nodes that list a secret when it changes', async () => {
  const { site, edit, outdated } = await settledSite();
  await edit({}, 'two');
  expect(await site.settle()).toEqual(['db1']);
  expect(outdated()).toEqual(['db1']);
});

test('evaluates only the changed nodes after a restart, and all of them after a restore', async () => {
  const { site, edit } = await settledSite();
  await edit({ lb: 'other' });
  site.restart();
  expect(await site.settle()).toEqual(['lb1']);
  site.state.logId = 'restored';
  expect(await site.settle()).toEqual(names);
});

test("keeps a record's time if only the inputs of its assessment change", async () => {
  const { site, edit } = await settledSite();
  const { updatedAt } = site.record('web1');
  await site.clock.advance(500);
  await edit({ web: `{% comment %}note{% endcomment %}${files.web}` });
  expect(await site.settle()).toEqual(['web1', 'web2']);
  expect(site.record('web1').updatedAt).toBe(updatedAt);
});

test('shows a node as being checked, with its stored condition, until it is evaluated', async () => {
  const { site, edit } = await settledSite();
  const listed = site.record('lb1');
  site.evaluator.assess.mockRejectedValue(new Error('the store is down'));
  await edit({ lb: 'other' });
  await site.settle();
  const waiting = {
    health: 'WAITING',
    findings: [{ code: 'BEING_CHECKED' }],
    condition: { condition: 'CURRENT' },
  };
  const diagnose = await site.site.current();
  expect(diagnose(site.record('lb1'))).toMatchObject(waiting);
  expect(diagnose(site.record('web1'))).toMatchObject({ health: 'WELL' });
  site.evaluator.assess.mockReset();
  await site.settle();
  expect(diagnose(site.record('lb1'))).toMatchObject({ findings: [{ code: 'OUTDATED' }] });
  expect(diagnose(listed)).toMatchObject(waiting);
});

/** Makes each evaluation wait for `delay`, as it waits for a real store. */
function delayEvaluations(site: Awaited<ReturnType<typeof assessedSite>>, delay: () => Promise<unknown>) {
  const assess = site.evaluator.assess.getMockImplementation() ?? expect.fail();
  site.evaluator.assess.mockImplementation((...args) => delay().then(() => assess(...args)));
}

test('a diagnosis waits for the evaluations of a small change', async () => {
  const { site, edit } = await settledSite();
  delayEvaluations(site, setImmediate);
  await edit({ lb: 'other', web: `{% comment %}note{% endcomment %}${files.web}` });
  const diagnose = await site.site.current();
  expect(names.map((name) => diagnose(site.record(name)).health)).toEqual([
    'WELL',
    'OUTDATED',
    'WELL',
    'WELL',
  ]);
});

test('views wait only once for an evaluation that hangs', async () => {
  const { site, edit } = await settledSite();
  delayEvaluations(site, () => new Promise(() => {}));
  await edit({ lb: 'other' });
  const first = site.site.current();
  await setImmediate();
  await site.clock.advance(750);
  for (const diagnose of [await first, await site.site.current()])
    expect(diagnose(site.record('lb1'))).toMatchObject({ findings: [{ code: 'BEING_CHECKED' }] });
});

test('a view does not wait for the evaluation of a large change', async () => {
  const added = Array.from({ length: 101 }, (_, index) => `db${index + 2}`);
  const { site, edit } = await settledSite({
    csv: files.csv + added.map((name) => `${name},db,r1\n`).join(''),
  });
  for (const name of added) await site.deliver(name);
  await site.settle();
  delayEvaluations(site, () => new Promise(() => {}));
  await edit({ db: 'other' });
  const diagnose = await site.site.current();
  expect(diagnose(site.record('db2'))).toMatchObject({ findings: [{ code: 'BEING_CHECKED' }] });
});

test('says that counts and selections by health are incomplete until a slow evaluation ends', async () => {
  const { site, edit } = await settledSite();
  delayEvaluations(site, () => sleep(site.clock, 10_000));
  await edit({ web: 'other' });
  expect(site.assessor.unassessed).toBe(names.length);
  const ask = () => Promise.all([site.nodes.summarise({}), site.page({ filter: { health: ['OUTDATED'] } })]);
  const early = ask();
  await setImmediate();
  await site.clock.advance(3_000);
  expect(await early).toMatchObject([{ unassessed: 2 }, { unassessed: 2, nodes: [] }]);
  expect(await site.page({ filter: { profiles: ['web'] } })).not.toHaveProperty('unassessed');
  site.evaluator.assess.mockReset();
  await site.clock.advance(10_000);
  const [summary, plan] = await ask();
  expect([summary.unassessed, plan.unassessed, plan.nodes.length]).toEqual([undefined, undefined, 2]);
});

test('is complete although a node that is switched off has yet to report its installation', async () => {
  const { site, edit } = await settledSite();
  site.records.update(site.record('web1').identity, () => ({ installation: undefined }));
  await edit({ web: 'other' });
  const summary = await site.nodes.summarise({ findings: ['BEING_CHECKED'] });
  expect(summary.groups).toMatchObject([{ identities: ['web1'] }]);
  expect(summary.unassessed).toBeUndefined();
});

test('is incomplete during a takeover, and while an edit is slow to load', async () => {
  const { site } = await settledSite();
  const takeover = site.assessor.takeOver(Promise.resolve([]));
  expect(site.assessor.unassessed).toBe(names.length);
  await takeover;
  await site.settle();
  expect(site.assessor.unassessed).toBe(0);
  site.profiles.awaitReload = () => site.clock.advance(maxReloadWaitMs);
  expect(await site.nodes.summarise({ health: ['WELL'] })).toMatchObject({ unassessed: names.length });
});

test('a view waits for the evaluation of a node that has just been updated', async () => {
  const { site, edit } = await settledSite();
  await edit({ lb: 'other' });
  await site.settle();
  await site.clock.advance(5_000);
  delayEvaluations(site, setImmediate);
  await site.deliver('lb1');
  expect((await site.nodes.summarise({})).groups).toEqual([]);
});

test('reaches every node although an edit interrupts every other evaluation', async () => {
  const { site, edit, outdated } = await settledSite();
  const editAll = (text: string) => edit({ db: text, lb: text, web: text });
  const assess = site.evaluator.assess.getMockImplementation() ?? expect.fail();
  let calls = 0;
  site.evaluator.assess.mockImplementation(async (...args) => {
    calls += 1;
    if (calls > 2 * names.length) throw new Error('the test allows no more evaluations');
    if (calls % 2 === 1) await editAll(`version ${calls}`);
    await site.assessor.scan();
    return await assess(...args);
  });
  await editAll('first');
  await site.settle();
  expect(outdated()).toEqual(names);
});

test('stores no secret that a template looks up', async () => {
  const { site, edit } = await settledSite({ db: '{{ rows | where: "rack", secrets.key | size }}' });
  await edit({}, 'hunter2');
  await site.settle();
  expect(JSON.stringify(site.record('db1'))).not.toContain('hunter2');
  await edit({ csv: `${files.csv}x,none,hunter2\n` }, 'hunter2');
  expect(await site.settle()).toEqual(['db1']);
});

test('evaluates a node at every change if its reply has a fixed expiry', async () => {
  const expiring = profiles.map((each) =>
    each.name === 'lb' ? { ...each, server_claims: { exp: 4e9 } } : each,
  );
  const { site } = await settledSite({ 'profiles.yaml': stringify({ data: 'csv', profiles: expiring }) });
  site.restart();
  expect(await site.settle()).toEqual(['lb1']);
});

test('a plan reuses the assessments of unaffected nodes only on request, and never with force', async () => {
  const { site, edit } = await settledSite();
  await edit({ lb: 'other' });
  const evaluated = async (request: object) =>
    (await site.page(request)).nodes.filter((each) => each.fingerprint).map((each) => each.identity);
  expect(await evaluated({ reuseAssessments: true })).toEqual(['lb1']);
  expect(await evaluated({ reuseAssessments: true, force: true })).toEqual(names);
  expect(await evaluated({})).toEqual(names);
});
