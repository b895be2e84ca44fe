import { expect, it } from 'vitest';
import { newRunId } from '../../../../shared/model/identity.ts';
import { assessedSite, setOf } from '../../../../test/support/harnesses/assessment-harness.ts';
import { identity } from '../../../../test/support/node-events.ts';
import { inputFor } from '../../../../test/support/plans.ts';
import type { NodeRecord } from '../../model/node-record.ts';
import { Planner } from '../plan/planner.ts';
import { planPage } from './change-plan.ts';
import { Scope, type ScopeOptions } from './scope.ts';

const { signal } = new AbortController();
const profile = (name: string, body: string) =>
  `- { name: ${name}, match: { identity: "${name}-*" }, ${body} }`;
const file = (content: string) => `files: [{ path: conf, content: ${content} }]`;
const profilesOf = (...profiles: string[]) => setOf({ 'profiles.yaml': `profiles:\n${profiles.join('\n')}` });

async function open() {
  const site = await assessedSite(await profilesOf(profile('web', file('one')), profile('db', file('one'))));
  for (const name of ['db-1', 'web-1', 'web-2']) await site.deliver(name);
  await site.settle();
  const change = (name: string, fields: Partial<NodeRecord>) =>
    site.records.upsert(identity(name), () => fields);
  const plan = async (profiles: string[], scope: Partial<ScopeOptions> = {}, force = false) => {
    site.profiles.current = await profilesOf(...profiles);
    const candidate = {
      id: '',
      whyBroken: async () => undefined,
      overlap: async () => ({}),
      endsFreeze: async () => false,
    };
    const planner = new Planner({ ...site.options, candidate, lastInput: (name) => inputFor(name, {}) });
    const inScope = new Scope({ filter: {}, from: '', ...scope }, site.nodes, undefined);
    const page = await planPage({ planner, scope: inScope, force, allowRemoval: false }, '', signal);
    const stages = Object.fromEntries(page.nodes.map((node) => [node.identity, node.stage]));
    return { ...page, stages, selected: page.selected.map((node) => node.identity) };
  };
  return { site, change, plan };
}

const webEdit = [profile('web', file('two')), profile('db', file('one'))];

it('selects the changed nodes in scope, and only counts the unaffected ones', async () => {
  const { plan } = await open();
  expect(await plan(webEdit, { filter: { exclude: ['web-2'] } })).toMatchObject({
    selected: ['web-1'],
    outOfScope: ['web-2'],
    stages: { 'db-1': 'CURRENT', 'web-1': undefined },
    leftOut: { unchanged: 1 },
    matching: 2,
  });
  expect((await plan(webEdit, { from: 'web-2' })).selected).toEqual(['web-2']);
  expect((await plan(webEdit, { skipped: new Set(['web-2']) })).selected).toEqual(['web-1']);
});

it.each([false, true])('leaves a frozen node out, with force %s', async (force) => {
  const { site, plan } = await open();
  const page = await plan([profile('web', file('two')), profile('db', 'defer: until the audit')], {}, force);
  expect(page).toMatchObject({ selected: ['web-1', 'web-2'], leftOut: { frozen: 1 } });
  await site.settle();
  expect((await site.site.current())(site.record('db-1'))).toMatchObject({
    health: 'WELL',
    findings: [{ code: 'FROZEN', details: 'until the audit' }],
  });
});

it('selects a booting machine only if its content changes', async () => {
  const { site, change, plan } = await open();
  for (const name of ['db-1', 'web-1']) {
    const run = { runId: site.record(name).confirmed?.runId, startedAt: 0 } as NodeRecord['run'];
    change(name, { state: 'AWAITING_CONFIRMATION', run });
  }
  change('web-3', { state: 'RUNNING', run: { runId: newRunId(), startedAt: 1 } as NodeRecord['run'] });
  expect(await plan(webEdit)).toMatchObject({
    selected: ['web-1', 'web-2'],
    stages: { 'db-1': 'UNCONFIRMED', 'web-1': 'BOOTING', 'web-3': 'UNCONFIRMED' },
  });
});

it('admits a machine that the profiles have kept waiting, but not one that lacks an approval', async () => {
  const { change, plan } = await open();
  const deferredBy = (cause: string) =>
    ({ state: 'DEFERRED', run: { outcome: 'DEFERRED', cause } }) as NodeRecord;
  change('mail-1', { state: 'REFUSED', reason: 'NODE_REFUSED', cause: 'PROFILE_REFUSED' });
  change('mail-2', deferredBy('NO_PROFILE'));
  change('mail-3', deferredBy('APPROVAL_REQUIRED'));
  change('other-1', deferredBy('NO_PROFILE'));
  expect((await plan([...webEdit, profile('mail', file('new'))])).stages).toMatchObject({
    'mail-1': 'ADMITTED',
    'mail-2': 'ADMITTED',
    'mail-3': 'UNCONFIRMED',
    'other-1': 'UNCONFIRMED',
  });
});

it('limits an undo to the nodes that received a withdrawn revision after its publication', async () => {
  const { change, plan } = await open();
  const confirmedAt = (at: number) => ({ at, runId: newRunId() });
  change('db-1', { revision: 'older' });
  change('web-1', { revision: 'bad-secrets', confirmed: confirmedAt(200) });
  change('web-2', { revision: 'bad', confirmed: confirmedAt(50) });
  const everything = [profile('web', file('two')), profile('db', file('two'))];
  expect((await plan(everything, { withdrawn: { bad: 100 } })).selected).toEqual(['web-1']);
});
