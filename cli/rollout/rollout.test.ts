import { status } from '@grpc/grpc-js';
import { expect, it } from 'vitest';
import { NodeRecord, NodeState } from '../../shared/gen/slipway/provisioner/v1/fleet.js';
import { RpcError } from '../../shared/grpc/errors.js';
import { toCommandError } from '../connection/failure.js';
import { type Connections, failed, type NodeResult, operations, succeeded } from './operations.js';
import { commandFrom } from './report.js';
import { type RolloutApi, type RolloutOptions, roll } from './rollout.js';

function rpcError(code: status, reason = '') {
  const target = { peer: 'provisioner', addresses: ['p:1'], tls: undefined, timeoutMs: 1_000 } as const;
  return toCommandError(new RpcError(code, 'it failed', { reason }), target);
}

/** Rolls over the nodes a to e in batches of two. A node without a behaviour succeeds at the first poll. */
async function run(
  behaviours: Readonly<Record<string, NodeResult | Error | 'NEVER'>>,
  api: Partial<RolloutApi> = {},
  over: Partial<RolloutOptions> = {},
) {
  const results: Record<string, string> = {};
  const order: string[] = [];
  let now = 0;
  const end = await roll({
    operation: operations.reprovision,
    identities: ['a', 'b', 'c', 'd', 'e'],
    batchSize: 2,
    maxFailures: 1,
    waitMs: 10_000,
    signal: new AbortController().signal,
    now: () => now,
    pause: async () => {
      now += 1_000;
    },
    onBatch: () => {},
    onResult: (identity, { result, reason }) => {
      results[identity] = `${result} ${reason}`.trim();
      order.push(`-${identity}`);
    },
    api: {
      obstacle: async () => undefined,
      records: async (identities) =>
        identities.map((identity) => NodeRecord.fromPartial({ identity, state: NodeState.CONFIRMED })),
      async start({ identity }) {
        order.push(`+${identity}`);
        const behaviour = behaviours[identity] ?? succeeded;
        if (behaviour instanceof Error) throw behaviour;
        return () => (behaviour === 'NEVER' ? undefined : behaviour);
      },
      ...api,
    },
    ...over,
  });
  return {
    results,
    order: order.join(''),
    remaining: end.remaining.join(''),
    exitCode: end.stopped?.exitCode,
  };
}

it('starts a batch when the previous one has finished', async () => {
  expect(await run({})).toMatchObject({ order: '+a+b-a-b+c+d-c-d+e-e', remaining: '', exitCode: undefined });
});

it('finishes the batch in which the failures reach the limit, and starts no other', async () => {
  const behaviours = { a: failed('HELPER_EXIT', ''), c: rpcError(status.UNAVAILABLE, 'UNREACHABLE') };
  expect(await run(behaviours)).toMatchObject({ results: { b: 'SUCCEEDED' }, remaining: 'cde', exitCode: 1 });
  const tolerant = await run(behaviours, {}, { maxFailures: 2 });
  expect(tolerant).toMatchObject({ results: { c: 'FAILED UNREACHABLE', d: 'SUCCEEDED' }, remaining: 'e' });
});

it('skips a node that the operation does not apply to', async () => {
  const { results, remaining } = await run({ a: rpcError(status.FAILED_PRECONDITION, 'PROVISIONING') });
  expect([results.a, remaining]).toEqual(['SKIPPED PROVISIONING', '']);
});

it('fails a node that takes too long', async () => {
  expect(await run({ b: 'NEVER' })).toMatchObject({ results: { b: 'FAILED TIMEOUT' }, remaining: 'cde' });
});

it('sends no request while the provisioner cannot run nodes', async () => {
  const obstacle = async () => ({ message: 'not ready', isBrief: true });
  expect(await run({}, { obstacle })).toMatchObject({ order: '', remaining: 'abcde', exitCode: 1 });
});

it('keeps waiting while the provisioner restarts, and stops if its breaker opens', async () => {
  const answers = [
    undefined,
    rpcError(status.UNAVAILABLE),
    { message: 'not ready', isBrief: true },
    { message: 'breaker', isBrief: false },
  ];
  const obstacle = async () => {
    const answer = answers.shift();
    if (answer instanceof Error) throw answer;
    return answer;
  };
  expect(await run({ b: 'NEVER' }, { obstacle })).toMatchObject({
    results: { a: 'SUCCEEDED', b: 'UNFINISHED' },
    remaining: 'cde',
    exitCode: 1,
  });
});

it('leaves the nodes untouched and exits with 5 if the caller is not an operator', async () => {
  const denied = rpcError(status.PERMISSION_DENIED, 'ROLE_MISSING');
  expect(await run({ a: denied, b: denied })).toMatchObject({ remaining: 'abcde', exitCode: 5 });
});

it('reports a request that the provisioner did not answer as unfinished', async () => {
  expect(await run({ a: rpcError(status.DEADLINE_EXCEEDED) })).toMatchObject({
    results: { a: 'UNFINISHED', b: 'UNFINISHED' },
    remaining: 'cde',
    exitCode: 4,
  });
});

it.each(['STOPPING', 'NO_OWNER', 'CALLS_LIMIT'])(
  'leaves a node untouched if its request gets %s',
  async (reason) => {
    const { results, remaining } = await run({ a: rpcError(status.UNAVAILABLE, reason) });
    expect([results.a, remaining]).toEqual([undefined, 'acde']);
  },
);

it('reports a node as unfinished if its owner was lost during the request', async () => {
  const { results } = await run({ a: rpcError(status.UNAVAILABLE, 'OWNER_LOST') });
  expect(results.a).toBe('UNFINISHED OWNER_LOST');
});

it('waits for a node that the provisioner has just configured, although it does not answer', async () => {
  const record = (state: NodeState, confirmedRunId = '') =>
    NodeRecord.fromPartial({ identity: 'a', state, confirmedRunId });
  const start = (current: NodeRecord) => {
    const connections = {
      provisioner: { client: {}, call: () => Promise.reject(rpcError(status.UNAVAILABLE, 'UNREACHABLE')) },
      fleet: { client: {}, call: async () => ({ records: [current], nextPageToken: '' }) },
    };
    return operations.provision.start(connections as unknown as Connections, record(NodeState.FAILED), false);
  };
  const check = await start(record(NodeState.AWAITING_CONFIRMATION));
  expect(check?.(record(NodeState.CONFIRMED, 'run'))).toEqual(succeeded);
  await expect(start(record(NodeState.FAILED))).rejects.toThrow('it failed');
});

it('quotes the command that continues, and replaces its starting point', () => {
  expect(commandFrom(['restart', '--from', 'a', '--match', 'web *', '--from=b', '-y'], 'c')).toBe(
    "slipway restart --match 'web *' -y --from c",
  );
});
