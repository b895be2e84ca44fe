import { expect, test, vi } from 'vitest';
import { sleep } from '../../../shared/async/clock.ts';
import {
  ListNodeRecordsResponse,
  type NodeFilter,
  NodeRecord,
  NodeState,
} from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { NodePlan, PlanNodesResponse, PlanResult } from '../../../shared/gen/slipway/provisioner/v1/plan.ts';
import { RolloutOperation } from '../../../shared/gen/slipway/provisioner/v1/rollouts.ts';
import { FakeClock } from '../../../test/support/fakes/fake-clock.ts';
import { plainView } from '../../../test/support/views.ts';
import { CommandError } from '../../command-error.ts';
import type { ProvisionerApi } from '../provisioner-api.ts';
import { perform } from './actions.ts';
import { Plans } from './plans.ts';
import { Selections } from './selection.ts';

const pace = { batchSize: 5, maxFailures: 2 };
const key = (letter: string) => `SHA256:${letter.repeat(42)}A`;

function setUp() {
  const results = ['CHANGED', 'UNCHANGED', 'FAILED', 'REFUSED', 'UNKNOWN'] as const;
  const site = PlanNodesResponse.fromPartial({
    revision: 'r1',
    updatesEnabled: true,
    nodes: results.map((name) => ({
      identity: name.toLowerCase(),
      result: PlanResult[name],
      selected: name !== 'UNCHANGED' && name !== 'REFUSED',
    })),
  });
  const records = [
    NodeRecord.create({ identity: 'confirmed', state: NodeState.CONFIRMED }),
    NodeRecord.create({ identity: 'failed', state: NodeState.FAILED }),
    NodeRecord.create({ identity: 'retired', state: NodeState.SHUT_DOWN, reason: 'NODE_RETIRED' }),
  ];
  const calls = {
    planNodes: vi.fn(async () => structuredClone(site)),
    listNodeRecords: async ({ filter: { identities, findings } }: { filter: NodeFilter }) => ({
      records: records.filter(
        ({ identity }) => findings.length === 0 && (identities.length === 0 || identities.includes(identity)),
      ),
      nextPageToken: '',
    }),
    getFleetHealth: async () => ({}),
    listPendingMachines: async () => ({
      machines: [{ refusal: { identity: 'db', nodeKey: key('a') }, boundKey: key('c') }],
    }),
    startRollout: vi.fn(async (_request: unknown) => ({ rollout: { id: 'id' } })),
    approveIdentity: vi.fn(async (_request: unknown) => ({})),
  };
  const [api, clock] = [calls as unknown as ProvisionerApi, new FakeClock()];
  const plans = new Plans(api, clock);
  const planId = async () => Object(await plans.read(new URLSearchParams(), plainView)).id;
  const selections = new Selections(api, clock);
  const act = (body: object) => perform({ api, plans, selections }, body);
  const selectAll = (query = '') => selections.save(new URLSearchParams(query));
  return { ...calls, api, site, records, clock, plans, planId, selectAll, act };
}

test('neither plans nor selects nodes from records that may be out of date', async () => {
  const { api, site, planId, selectAll } = setUp();
  const whyStale = 'member b does not answer';
  site.whyStale = whyStale;
  vi.spyOn(api, 'listNodeRecords').mockResolvedValue(ListNodeRecordsResponse.create({ whyStale }));
  const refusal = { status: 409, message: expect.stringContaining(whyStale) };
  await expect(planId()).rejects.toMatchObject(refusal);
  await expect(selectAll()).rejects.toMatchObject(refusal);
});

test('applies a plan once, to the nodes that the provisioner selects, at its revision', async () => {
  const { act, planId, startRollout, site } = setUp();
  for (const node of site.nodes) node.selected = node.identity === 'changed' || node.identity === 'unknown';
  const request = { action: 'apply', plan: await planId(), ...pace };
  expect(await Promise.allSettled([act(request), act(request)])).toMatchObject([
    { value: { rollout: 'id' } },
    { reason: { status: 409 } },
  ]);
  expect(startRollout.mock.calls).toMatchObject([
    [{ operation: RolloutOperation.UPDATE, identities: ['changed', 'unknown'], revision: 'r1', ...pace }],
  ]);
});

test('reprovisions only the changed nodes of a site without node keys', async () => {
  const { act, planId, site, startRollout } = setUp();
  site.updatesEnabled = false;
  for (const node of site.nodes) node.selected = node.identity === 'changed';
  await act({ action: 'apply', plan: await planId(), ...pace });
  expect(startRollout.mock.calls).toMatchObject([
    [{ operation: RolloutOperation.REPROVISION, identities: ['changed'] }],
  ]);
});

test('refuses a plan after the profiles have changed or broken, and after an hour', async () => {
  const { act, planId, site, clock, startRollout } = setUp();
  const request = { action: 'apply', plan: await planId(), ...pace };
  site.revision = 'r2';
  await expect(act(request)).rejects.toThrow('have changed');
  Object.assign(site, { revision: 'r1', updatesEnabled: false });
  await expect(act(request)).rejects.toThrow('have changed');
  site.profilesProblem = 'line 3';
  await expect(act(request)).rejects.toThrow('invalid');
  site.profilesProblem = '';
  await clock.advance(3_600_001);
  await expect(act(request)).rejects.toThrow('expired');
  expect(startRollout).not.toHaveBeenCalled();
});

test("reports a slow plan's progress, and computes it only once", async () => {
  const { plans, planNodes, site, clock } = setUp();
  planNodes.mockResolvedValueOnce({ ...site, nextPageToken: 'more' });
  planNodes.mockReturnValueOnce(sleep(clock, 1500).then(() => site));
  const first = plans.read(new URLSearchParams(), plainView);
  await clock.advance(1000);
  expect(await first).toEqual({ state: 'running', planned: 5 });
  await clock.advance(500);
  expect(await plans.read(new URLSearchParams(), plainView)).toMatchObject({ state: 'done', selected: 6 });
  expect(planNodes).toHaveBeenCalledTimes(2);
});

test('leaves retired nodes out of a rollout, and unconfirmed ones out of an update, and those that match later out of both', async () => {
  const { act, startRollout, selectAll, records, site } = setUp();
  site.nodes = [NodePlan.create({ identity: 'confirmed', selected: true, result: PlanResult.CHANGED })];
  const selection = await selectAll();
  records.push(NodeRecord.create({ identity: 'later', state: NodeState.CONFIRMED }));
  for (const operation of ['restart', 'update']) await act({ action: 'roll', operation, selection, ...pace });
  expect(startRollout.mock.calls).toMatchObject([
    [{ identities: ['confirmed', 'failed'], revision: '' }],
    [{ identities: ['confirmed'], revision: 'r1' }],
  ]);
});

test('passes the fingerprints to an update, and leaves out the nodes that have lost their profile', async () => {
  const { act, startRollout, selectAll, planId, records, site } = setUp();
  records.push(NodeRecord.create({ identity: 'lost', state: NodeState.CONFIRMED }));
  site.nodes = [
    NodePlan.create({
      identity: 'lost',
      result: PlanResult.FAILED,
      reason: 'PROFILE_LOST',
      leftOutReason: 'PROFILE_LOST',
    }),
    NodePlan.create({ identity: 'confirmed', selected: true, result: PlanResult.CHANGED, fingerprint: 'f' }),
  ];
  await act({ action: 'apply', plan: await planId(), ...pace });
  await act({ action: 'roll', operation: 'update', selection: await selectAll(), ...pace });
  const request = { identities: ['confirmed'], fingerprints: ['f'] };
  expect(startRollout.mock.calls).toMatchObject([[request], [request]]);
});

test('updates one named node whatever its plan says, as the command does', async () => {
  const { act, startRollout, records, site } = setUp();
  records.splice(0, records.length, NodeRecord.create({ identity: 'lost', state: NodeState.CONFIRMED }));
  site.nodes = [
    NodePlan.create({
      identity: 'lost',
      result: PlanResult.FAILED,
      reason: 'PROFILE_LOST',
      leftOutReason: 'PROFILE_LOST',
    }),
  ];
  await act({ action: 'roll', operation: 'update', selection: { identities: ['lost'] }, ...pace });
  expect(startRollout.mock.calls).toMatchObject([[{ identities: ['lost'] }]]);
});

test('starts no rollout for a selection that is empty or has expired', async () => {
  const { act, startRollout, selectAll } = setUp();
  const roll = (selection: object) =>
    expect(act({ action: 'roll', operation: 'restart', selection, ...pace }));
  await roll({ identities: [] }).rejects.toThrow('invalid action');
  await roll(await selectAll('finding=UPDATE_FAILED')).rejects.toThrow('none of the nodes');
  await roll({ id: 'unknown', count: 3 }).rejects.toThrow('expired');
  expect(startRollout).not.toHaveBeenCalled();
});

test('refuses a filter with an unknown value', async () => {
  const { selectAll } = setUp();
  await expect(selectAll('health=fine')).rejects.toMatchObject({ status: 400 });
});

test('keeps the failure of a plan, instead of planning again at the next poll', async () => {
  const { planId, planNodes } = setUp();
  planNodes.mockRejectedValueOnce(new CommandError('no database'));
  await expect(planId()).rejects.toThrow('no database');
  await expect(planId()).rejects.toThrow('no database');
});

test('approves as verified only if the entered fingerprint is that of the machine, and the binding is as shown', async () => {
  const { act, approveIdentity } = setUp();
  const machine = { identity: 'db', nodeKey: key('a') };
  const verify = { action: 'verify', ...machine, boundKey: key('c') };
  await expect(act({ ...verify, boundKey: '', fingerprint: key('a') })).rejects.toThrow('meanwhile');
  await expect(act({ ...verify, fingerprint: key('b') })).rejects.toThrow('another fingerprint');
  await expect(act({ ...verify, fingerprint: 'abc' })).rejects.toThrow('a fingerprint is');
  await act({ ...verify, fingerprint: ` ${key('a')} ` });
  await act({ action: 'approve', machines: [machine] });
  expect(approveIdentity.mock.calls).toEqual([
    [{ ...machine, unverified: false }],
    [{ ...machine, unverified: true }],
  ]);
});

test('approves the other machines if one is refused, and says so', async () => {
  const { act, approveIdentity } = setUp();
  approveIdentity.mockRejectedValueOnce(new CommandError('it is contested'));
  const machines = ['a', 'b', 'c'].map((identity) => ({ identity, nodeKey: key(identity) }));
  await expect(act({ action: 'approve', machines })).rejects.toThrow(
    'only 2 of 3 were approved. a: it is contested',
  );
});

test('neither selects nor plans with an incomplete assessment', async () => {
  const { api, clock, planNodes, plans, planId, selectAll } = setUp();
  vi.spyOn(api, 'listNodeRecords').mockResolvedValueOnce(ListNodeRecordsResponse.create({ unassessed: 1 }));
  planNodes.mockResolvedValueOnce(PlanNodesResponse.create({ unassessed: 1 }));
  const selection = selectAll();
  const id = planId();
  await clock.advance(600);
  expect(await selection).toMatchObject({ count: 3 });
  expect((await plans.get(await id)).nodes).toHaveLength(5);
});
