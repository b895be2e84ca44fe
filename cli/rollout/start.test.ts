import { status } from '@grpc/grpc-js';
import { expect, it } from 'vitest';
import { ListNodeRecordsResponse, NodeState } from '../../shared/gen/slipway/provisioner/v1/fleet.ts';
import {
  type PlanNodesRequest,
  PlanNodesResponse,
  PlanResult,
} from '../../shared/gen/slipway/provisioner/v1/plan.ts';
import {
  GetRolloutResponse,
  RolloutOperation,
  RolloutResult,
  RolloutState,
  type StartRolloutRequest,
  StartRolloutResponse,
} from '../../shared/gen/slipway/provisioner/v1/rollouts.ts';
import { RpcError } from '../../shared/grpc/errors.ts';
import { whyLeftOut } from '../../shared/model/plan-selection.ts';
import {
  answering,
  type FakeServices,
  startFakeServices,
} from '../../test/support/fakes/fake-provisioner.ts';
import { slipway } from '../../test/support/fakes/fake-terminal.ts';
import { enumName } from '../presentation/text/enum-name.ts';
import { commandFrom } from './report.ts';

/** Returns a PlanNodes handler that selects among the plan's nodes by the provisioner's rule. */
function planning(fields: Parameters<typeof PlanNodesResponse.create>[0]) {
  return answering(({ force }: PlanNodesRequest) => {
    const plan = PlanNodesResponse.create(fields);
    for (const node of plan.nodes) {
      const reason = whyLeftOut({ ...node, result: enumName(PlanResult, node.result) }, { ...plan, force });
      node.selected = reason === undefined;
      node.leftOutReason = reason ?? '';
    }
    return plan;
  }).handler;
}

/** Serves the nodes n0, n1 and so on with these plans, and a rollout that has skipped n0. */
async function setUp(plans: readonly PlanResult[], skipReason = 'UNCHANGED', over: FakeServices = {}) {
  const nodes = plans.map((result, index) => ({ identity: `n${index}`, result, state: NodeState.CONFIRMED }));
  const rollout = { id: 'r1', operation: RolloutOperation.UPDATE, nodes: 1 };
  const ended = { ...rollout, state: RolloutState.FINISHED, endedAt: new Date(), skipped: 1, entries: 1 };
  const node = { identity: 'n0', result: RolloutResult.SKIPPED, reason: skipReason, message: 'the cause' };
  const start = answering((_: StartRolloutRequest) => StartRolloutResponse.create({ rollout }));
  const { address } = await startFakeServices({
    fleet: { listNodeRecords: answering(() => ListNodeRecordsResponse.create({ records: nodes })).handler },
    plan: { planNodes: planning({ nodes, revision: 'abc', updatesEnabled: true }) },
    rollouts: {
      startRollout: start.handler,
      getRollout: answering(() => GetRolloutResponse.create({ rollout: ended, entries: [{ node }] })).handler,
    },
    ...over,
  });
  const run = (...argv: string[]) => slipway([...argv, '--insecure', '--provisioner', address]);
  return { run, started: start.requests };
}

const { CHANGED, UNCHANGED, REFUSED, FAILED, UNKNOWN } = PlanResult;

it.each([
  ['waits for a current list', 1, { code: 0, out: 'r1\n' }, 1],
  ['starts nothing from a list that stays out of date', 9, { code: 4, out: '' }, 0],
])('%s', async (_, staleLists, expected, rollouts) => {
  let lists = 0;
  const list = answering(() =>
    ListNodeRecordsResponse.create({
      records: [{ identity: 'n0', state: NodeState.CONFIRMED }],
      whyStale: lists++ < staleLists ? 'member b does not answer' : undefined,
    }),
  );
  const { run, started } = await setUp([CHANGED], '', { fleet: { listNodeRecords: list.handler } });
  const result = await run('update', '--all', '--yes', '--detach', '--wait', '1s');
  expect(result).toMatchObject({ ...expected, err: expect.stringContaining('member b does not answer') });
  expect(started).toHaveLength(rollouts);
});

it('leaves out the nodes that an update would not change or that would be refused, unless it is forced', async () => {
  const { run, started } = await setUp([UNCHANGED, CHANGED, REFUSED, FAILED, UNKNOWN, UNCHANGED]);
  const { code, out, err } = await run('update', '--all', '--yes', '--detach');
  expect([code, out]).toEqual([0, 'r1\n']);
  expect(err).toContain('Left out 2 nodes that would not change.\nLeft out 1 node that would be refused.\n');
  await run('update', '--all', '--yes', '--force');
  expect(started).toMatchObject([
    { identities: ['n1', 'n3', 'n4'], revision: 'abc', force: false },
    { identities: { length: 6 }, revision: 'abc', force: true },
  ]);
});

it('leaves out the nodes that are not confirmed, even if it is forced', async () => {
  const records = [NodeState.CONFIRMED, NodeState.REFUSED].map((state, index) => ({
    identity: `n${index}`,
    state,
  }));
  const listNodeRecords = answering(() => ListNodeRecordsResponse.create({ records })).handler;
  const { run, started } = await setUp([CHANGED], '', { fleet: { listNodeRecords } });
  expect((await run('update', '--all', '--yes', '--force')).err).toContain('1 node without a confirmed');
  expect(started).toMatchObject([{ identities: ['n0'] }]);
});

it('says how many nodes it left out because they only have local edits', async () => {
  const nodes = [{ identity: 'n0', result: UNCHANGED, modifiedPaths: ['/a'], modifiedCount: 1 }];
  const planNodes = planning({ nodes, updatesEnabled: true });
  const { run } = await setUp([UNCHANGED], '', { plan: { planNodes } });
  const { code, out, err } = await run('update', '--all', '--json');
  expect([code, JSON.parse(out).leftOut]).toMatchObject([0, { unchanged: 1, modified: 1 }]);
  expect(err).toMatch(/^Left out 1 node whose only difference is a local edit.*without --force/s);
});

it('succeeds without a rollout if no node would change', async () => {
  const { run, started } = await setUp([UNCHANGED]);
  const { code, out } = await run('update', '--all', '--json');
  expect([code, started, JSON.parse(out).leftOut]).toEqual([
    0,
    [],
    { unchanged: 1, modified: 0, refused: 0, unconfirmed: 0, profileLost: 0, secretMissing: 0, frozen: 0 },
  ]);
});

it.each([
  [['n0'], 'UNCHANGED', 0],
  [['n0'], 'NOT_ENROLLED', 1],
  [['n0'], 'PROVISIONING', 1],
  [['--all', '--yes'], 'NOT_ENROLLED', 0],
])('update %j of a node that is skipped with %s exits with %i', async (argv, reason, code) => {
  const { run } = await setUp([CHANGED], reason);
  expect(await run('update', ...argv)).toMatchObject({
    code,
    out: expect.stringContaining(`n0 skipped: ${reason}`),
  });
});

it('exits with 5 if the caller is not an operator', async () => {
  const denied = new RpcError(status.PERMISSION_DENIED, 'no role', { reason: 'ROLE_MISSING' });
  const startRollout = answering<StartRolloutRequest, StartRolloutResponse>(() =>
    Promise.reject(denied),
  ).handler;
  const { run } = await setUp([CHANGED], '', { rollouts: { startRollout } });
  expect((await run('restart', '--all', '--yes')).code).toBe(5);
});

it.each([[['n0']], [['--all', '--yes']], [['--all', '--yes', '--force']]])(
  'update %j needs node_keys, and valid profiles unless it is forced',
  async (argv) => {
    const update = async (plan: Partial<PlanNodesResponse>) => {
      const planNodes = planning({ nodes: [{ identity: 'n0', result: CHANGED }], ...plan });
      const { run, started } = await setUp([CHANGED], 'UNCHANGED', { plan: { planNodes } });
      return { ...(await run('update', ...argv)), rollouts: started.length };
    };
    expect(await update({})).toMatchObject({
      code: 1,
      err: expect.stringContaining('node_keys'),
      rollouts: 0,
    });
    expect(await update({ updatesEnabled: true, profilesProblem: 'a typo' })).toMatchObject({
      err: expect.stringContaining('the previous profiles are in use: a typo'),
      rollouts: argv.includes('--force') ? 1 : 0,
    });
  },
);

it('says that the rollout may have started if the reply is lost', async () => {
  const lost = new RpcError(status.UNAVAILABLE, 'connection dropped');
  const startRollout = answering<StartRolloutRequest, StartRolloutResponse>(() =>
    Promise.reject(lost),
  ).handler;
  const { run } = await setUp([CHANGED], '', { rollouts: { startRollout } });
  expect(await run('restart', '--all', '--yes')).toMatchObject({
    code: 4,
    err: expect.stringContaining('slipway rollout list'),
  });
});

it.each([
  ['7', 7],
  ['25%', 2],
  ['0.5%', 1],
  ['100%', 10],
  ['0%', undefined],
  ['101%', undefined],
  ['1.5', undefined],
  ['1001', undefined],
])('--batch %s of ten nodes is %s', async (batch, size) => {
  const { run, started } = await setUp(Array(10).fill(CHANGED));
  const { code } = await run('update', '--all', '--yes', '--batch', batch);
  expect([code, started[0]?.batchSize]).toEqual([size ? 0 : 2, size]);
});

it.each([[[]], [['--force']]])(
  'update %j passes the fingerprints on, and leaves out a node that has lost its profile',
  async (flags) => {
    const nodes = [
      { identity: 'n0', result: FAILED, reason: 'PROFILE_LOST' },
      { identity: 'n1', result: CHANGED, removed: ['(TLS certificate)'], fingerprint: 'f1' },
    ];
    const planNodes = planning({ nodes, updatesEnabled: true });
    const { run, started } = await setUp([FAILED, CHANGED], '', { plan: { planNodes } });
    expect((await run('update', '--all', '--yes', ...flags)).err).toMatch(
      /removes a certificate from n1\n.*lost their profile.* n0\n/,
    );
    expect(started).toMatchObject([
      { identities: ['n1'], fingerprints: ['f1'], followFacts: flags.length > 0 },
    ]);
  },
);

it('only counts the nodes of a rolling update that turn out to be unchanged', async () => {
  const entries = ['n0', 'n1', 'n2'].flatMap((identity, index) => [
    { batch: { number: index + 1, total: 3, first: identity, last: identity } },
    { node: { identity, result: RolloutResult.SKIPPED, reason: 'UNCHANGED' } },
  ]);
  const rollout = { id: 'r1', operation: RolloutOperation.UPDATE, nodes: 3 };
  const ended = { ...rollout, state: RolloutState.FINISHED, endedAt: new Date(), skipped: 3, entries: 6 };
  const rollouts = {
    startRollout: answering(() => StartRolloutResponse.create({ rollout })).handler,
    getRollout: answering(() => GetRolloutResponse.create({ rollout: ended, entries })).handler,
  };
  const { run } = await setUp([UNKNOWN, UNKNOWN, UNKNOWN], '', { rollouts });
  const { out } = await run('update', '--all', '--yes');
  expect(out).toMatch(
    /batch 1 of 3: n0\n3 nodes: 0 updated, 3 skipped\nSkipped 3 nodes that had nothing to change.\n$/,
  );
  expect(JSON.parse((await run('update', '--all', '--yes', '--json')).out).results).toHaveLength(3);
});

it('quotes the command that continues, and replaces its starting point', () => {
  expect(commandFrom(['restart', '--from', 'a', '--match', 'web *', '--from=b', '-y'], 'c')).toBe(
    "slipway restart --match 'web *' -y --from c",
  );
});
