// Examples of shared and nested directories. test/integration/service-rule.test.ts tests the rule itself.

import { expect, test } from 'vitest';
import type { Change, Service } from './change.ts';
import { planSteps } from './plan.ts';
import { runPlan } from './run-plan.ts';
import type { HookStep, Plan, StepRecord } from './step.ts';
import { judgeActivation, judgeRollback } from './verdicts.ts';

const service = (name: string, path: string, daemon = name): Service => ({
  name,
  paths: [path],
  commands: { activate: `restart ${daemon}`, deactivate: `stop ${daemon}` },
});

const kept = (path: string) => ({
  path,
  existed: true,
  wasDelivered: true,
  isDelivered: true,
  isChanged: false,
});
const edited = (path: string) => ({ ...kept(path), isChanged: true });
const added = (path: string) => ({ ...edited(path), existed: false, wasDelivered: false });
const removed = (path: string) => ({ ...edited(path), isDelivered: false });

const node = { name: '(node)', paths: [], commands: {} };
const changeOf = (given: Pick<Change, 'before' | 'after' | 'files'>): Change => ({
  ...given,
  node,
  hasActivated: true,
  vacantPaths: ['/x/new'],
  retried: [],
});

function hooksOf(plan: Plan): StepRecord[] {
  const hooks: StepRecord[] = [];
  for (let next = plan.next(); !next.done; next = plan.next('SUCCEEDED'))
    if (next.value.action !== 'PROBE')
      hooks.push({ service: next.value.service.name, hook: next.value.hook });
  return hooks;
}

const format = (hooks: StepRecord[]) => hooks.map((each) => `${each.service}.${each.hook}`).join(' ');

test.each<[string, Pick<Change, 'before' | 'after' | 'files'>, string, string]>([
  [
    'renames a service',
    { before: [service('a', '/x')], after: [service('b', '/x')], files: [kept('/x/f')] },
    'b.activate',
    'a.activate',
  ],
  [
    'adds a service for the unchanged files of another',
    { before: [service('a', '/x')], after: [service('a', '/x'), service('b', '/x')], files: [kept('/x/f')] },
    'b.activate',
    'a.activate',
  ],
  [
    'renames a service and one of its files',
    {
      before: [service('a', '/x')],
      after: [service('b', '/x', 'a')],
      files: [removed('/x/f'), added('/x/g')],
    },
    'b.activate',
    'a.activate',
  ],
  [
    'replaces a daemon with another in a shared directory',
    {
      before: [service('a', '/x')],
      after: [service('b', '/x')],
      files: [removed('/x/a'), added('/x/b'), kept('/x/c')],
    },
    'a.deactivate b.activate',
    'b.activate a.activate',
  ],
  [
    "drops a service within another one's directory",
    {
      before: [service('a', '/x'), service('b', '/x/b')],
      after: [service('a', '/x')],
      files: [removed('/x/b/f')],
    },
    'b.deactivate a.activate',
    'a.activate b.activate',
  ],
  [
    "adds a service in a new directory within another one's",
    {
      before: [service('a', '/x')],
      after: [service('a', '/x'), service('b', '/x/new')],
      files: [added('/x/new/f')],
    },
    'a.activate b.activate',
    'b.deactivate a.activate',
  ],
  [
    'drops a service, and edits the file that it keeps',
    { before: [service('a', '/x')], after: [], files: [edited('/x/f')] },
    'a.activate',
    'a.activate',
  ],
  [
    'drops a service, and changes none of its files',
    { before: [service('a', '/x')], after: [], files: [kept('/x/f')] },
    '',
    '',
  ],
  [
    'moves a service, and removes its only file',
    { before: [service('a', '/x')], after: [service('a', '/x/new')], files: [removed('/x/f')] },
    'a.activate',
    'a.activate',
  ],
])('plans a change that %s, and its rollback', (_, given, activation, rollback) => {
  const change = changeOf(given);
  const started = hooksOf(planSteps(change));
  expect(format(started)).toBe(activation);
  expect(
    format(hooksOf(planSteps(change, { started, hasRebooted: false, changedUnits: [], canProbe: false }))),
  ).toBe(rollback);
});

/** Rolls a change back after the given hooks, while the site is down. */
async function rollBack(change: Change, hooks: string, succeeds = (_step: HookStep) => true) {
  const started = hooks
    .split(' ')
    .map((each) => ({ service: each.split('.')[0], hook: each.split('.')[1] }) as StepRecord);
  const run = async (step: HookStep) => ({ outcome: succeeds(step) ? 'SUCCEEDED' : 'FAILED' }) as const;
  const runner = { prepare: () => {}, run, check: run, probe: async () => false };
  const plan = planSteps(change, { started, hasRebooted: false, changedUnits: [], canProbe: true });
  const results = await runPlan(plan, runner, { records: [], save: () => {} });
  const { problems } = judgeRollback(change, started, results);
  return [
    results.map((each) => `${each.service.name}.${each.hook}`).join(' '),
    problems.map(({ name }) => name),
  ];
}

test.each([
  ['db app', 'db.activate app.activate'],
  ['app db', 'app.activate db.activate app.activate'],
])('restores a service that depends on a dropped one, in the order %s', async (order, hooks) => {
  const before = order.split(' ').map((name) => service(name, `/${name}`));
  const change = changeOf({
    before,
    after: [service('app', '/app')],
    files: [removed('/db/f'), edited('/app/f')],
  });
  let hasDatabase = false;
  const succeeds = (step: HookStep) => {
    hasDatabase ||= step.service.name === 'db';
    return hasDatabase;
  };
  expect(await rollBack(change, 'db.deactivate app.activate', succeeds)).toEqual([hooks, []]);
});

test('reloads an outer service after it stops a new one within its directory', async () => {
  const outer = service('outer', '/x');
  const change = changeOf({
    before: [outer],
    after: [service('inner', '/x/new'), outer],
    files: [kept('/x/f'), added('/x/new/f')],
  });
  expect(await rollBack(change, 'inner.activate')).toEqual(['inner.deactivate outer.activate', []]);
});

const withoutActivate = { name: 'a', paths: ['/x'], commands: { deactivate: 'stop' } };

test('reports a dropped service that no hook can start again', async () => {
  const change = changeOf({ before: [withoutActivate], after: [], files: [removed('/x/f')] });
  expect(await rollBack(change, 'a.deactivate')).toEqual(['', ['a']]);
});

test('an outage stops neither a renamed service nor one that no hook can start again', async () => {
  const files = [edited('/x/f')];
  const renamed = changeOf({ before: [service('a', '/x')], after: [service('b', '/x')], files });
  expect(await rollBack(renamed, 'b.activate')).toEqual(['a.activate', []]);
  expect(await rollBack(changeOf({ before: [], after: [withoutActivate], files }), 'c.activate')).toEqual([
    '',
    [],
  ]);
});

test('a service without a hook to run has not succeeded', () => {
  const change = changeOf({
    before: [service('a', '/x')],
    after: [withoutActivate],
    files: [edited('/x/f')],
  });
  expect(judgeActivation(change, []).succeeded).toEqual(new Set());
});

test("only reloads the machine's daemon if the change has not reached it, even in an outage", async () => {
  const own = {
    ...service('own', '/y'),
    commands: { activate: 'reload', rollback: 'stop', deactivate: 'stop' },
  };
  const files = [edited('/x/f'), { ...edited('/y/f'), wasDelivered: false }];
  const change = changeOf({ before: [service('a', '/x')], after: [service('a', '/x'), own], files });
  expect(await rollBack(change, 'a.activate')).toEqual(['own.activate a.activate', []]);
});

test('does not start a new service in a shared directory that the change has not reached', async () => {
  const change = changeOf({
    before: [service('a', '/x')],
    after: [service('a', '/x'), service('b', '/x')],
    files: [edited('/x/a'), added('/x/b')],
  });
  expect(await rollBack(change, 'a.activate')).toEqual(['a.activate', []]);
});

test.each([
  ['no unit', [], 'a.activate'],
  ["only the started hook's unit", ['a.service'], 'a.activate'],
  ['that unit and its socket', ['a.service', 'a.socket'], 'a.activate'],
  ['the unit of a new service', ['a.service', 'b.service'], 'b.deactivate a.activate'],
  ['a unit that no hook names', ['other.service'], 'b.deactivate a.activate'],
])(
  'stops an unreached new service only if it may have started: systemd has changed %s',
  (_, units, hooks) => {
    const change = changeOf({
      before: [service('a', '/a')],
      after: [service('a', '/a'), service('b', '/x/new')],
      files: [edited('/a/f'), added('/x/new/f')],
    });
    const started = [{ service: 'a', hook: 'activate' }] as const;
    const plan = planSteps(change, { started, hasRebooted: false, changedUnits: units, canProbe: false });
    expect(format(hooksOf(plan))).toBe(hooks);
  },
);

test.each([
  ['names two units', 'systemctl restart app proxy', 'reload-web'],
  [
    "names a unit in the path of the service's program",
    'systemctl restart proxy',
    '/usr/sbin/proxy -s reload',
  ],
])('reloads an unreached new service if a started hook %s', (_, activate, reload) => {
  const app = { ...service('app', '/a'), commands: { activate } };
  const web = { ...service('web', '/etc/web'), commands: { activate: reload } };
  const change = changeOf({ before: [app], after: [app, web], files: [edited('/a/f'), added('/etc/web/f')] });
  const rollback = {
    started: [{ service: 'app', hook: 'activate' }],
    changedUnits: activate
      .split(' ')
      .slice(2)
      .map((name) => `${name}.service`),
    hasRebooted: false,
    canProbe: false,
  } as const;
  expect(format(hooksOf(planSteps(change, rollback)))).toContain('web.activate');
});
