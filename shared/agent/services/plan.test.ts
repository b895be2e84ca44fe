// Examples of shared and nested directories. test/integration/service-rule.test.ts tests the rule itself.

import { expect, test } from 'vitest';
import type { Change, Service } from './change.js';
import { planSteps } from './plan.js';
import type { Plan, StepRecord } from './step.js';

const service = (name: string, path: string, daemon = name): Service => ({
  name,
  paths: [path],
  commands: { activate: `restart ${daemon}`, deactivate: `stop ${daemon}` },
});

const kept = (path: string) => ({ path, wasDelivered: true, isDelivered: true, isChanged: false });
const edited = (path: string) => ({ ...kept(path), isChanged: true });
const added = (path: string) => ({ ...edited(path), wasDelivered: false });
const removed = (path: string) => ({ ...edited(path), isDelivered: false });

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
  const node = { name: '(node)', paths: [], commands: {} };
  const change = { ...given, node, hasActivated: true, vacantPaths: ['/x/new'], retried: [] };
  const started = hooksOf(planSteps(change));
  expect(format(started)).toBe(activation);
  expect(format(hooksOf(planSteps(change, { started, hasRebooted: false, canProbe: false })))).toBe(rollback);
});
