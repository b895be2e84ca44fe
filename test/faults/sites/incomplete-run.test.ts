// A node whose connection dies between Configure and Restart: a later run brings it into service, and its history
// says what happened.

import { expect, test } from 'vitest';
import { freePorts } from '../../../cli/launch/ports.js';
import type { Stack } from '../../../cli/launch/stack.js';
import { until } from '../../../cli/launch/until.js';
import { type NodeOnDisk, readNodeState } from '../../../services/mock-node/state/read-node-state.js';
import { type LogLine, linesOf, untilLine } from '../../support/e2e/json-log.js';
import { launchNode } from '../../support/e2e/lone-node.js';
import { NodeFiles } from '../../support/e2e/node-files.js';
import { prepareStack, testHelper } from '../../support/e2e/workspace.js';
import type { FaultProxy } from '../../support/fault-proxy.js';
import { startProxy } from './proxy.js';

const identity = 'far.example.net';

/** Where the node is, and where everybody is told that it is: there stands the proxy. */
const nodeHost = '127.0.0.2';
const proxyHost = '127.0.0.3';

interface ProxiedNode {
  readonly stack: Stack;
  readonly proxy: FaultProxy;
  readonly state: () => Promise<NodeOnDisk>;
}

/** Starts a node beyond a line on which each direction takes its time. */
async function startProxiedNode(ms: {
  readonly toNode: number;
  readonly fromNode: number;
}): Promise<ProxiedNode> {
  const { port } = await freePorts(['port']);
  const stack = await prepareStack({
    nodes: 1,
    tls: 'required',
    helper: testHelper('stamped.sh'),
    discovery: { interval: '2s', report_interval: '1s' },
    provisioner: {
      interval: '2s',
      identify_timeout: '5s',
      rpc_timeout: '2s',
      hold: '3s',
      confirm_timeout: '2s',
    },
  });
  const proxy = await startProxy({
    listen: `${proxyHost}:${port}`,
    target: `${nodeHost}:${port}`,
    mode: { kind: 'LATENCY', toServerMs: ms.toNode, toClientMs: ms.fromNode },
  });
  await stack.start('discovery');
  await stack.start('provisioner');
  await launchNode(stack, {
    identity,
    host: nodeHost,
    port,
    discovery: `127.0.0.1:${stack.ports.nodes}`,
    flags: ['--advertise-host', proxyHost],
  });
  return { stack, proxy, state: () => readNodeState(new NodeFiles(stack, identity).directory) };
}

async function untilStage({ state }: ProxiedNode, stage: NodeOnDisk['stage']): Promise<NodeOnDisk> {
  const condition = async () => {
    const found = await state();
    return found.stage === stage && found;
  };
  return await until(condition, { what: `the node is ${stage}`, timeoutMs: 30_000, everyMs: 5 });
}

/** Resolves with the first line of that kind about the node, after those that are known. */
function untilLoggedBy(
  { stack }: ProxiedNode,
  msg: string,
  excludedRuns: readonly LogLine[] = [],
): Promise<LogLine> {
  const known = new Set(excludedRuns.map(({ run_id }) => run_id));
  const matches = (line: LogLine) =>
    line.identity === identity && line.msg.startsWith(msg) && !known.has(line.run_id);
  return untilLine(stack.logFile('provisioner'), matches);
}

/** The line is good again: a later run does what is to be done, and names the one before it. */
async function expectRecovery(node: ProxiedNode, incomplete: LogLine, how: string): Promise<void> {
  node.proxy.set({ kind: 'PASS' });
  const recovered = await untilLoggedBy(node, 'run finished: PROVISIONED', [incomplete]);
  expect(recovered.message).toBe(`run ${incomplete.run_id} had ${how} it and could not restart it`);
  const confirmed = await untilLoggedBy(node, 'node came up with its configuration');
  expect(confirmed.run_id).toBe(recovered.run_id);
  const state = await node.state();
  expect(state).toMatchObject({ confirmed: true, runId: recovered.run_id, problems: [] });
  const warned = linesOf(node.stack.logFile('provisioner')).filter(
    ({ level, run_id, msg }) =>
      level === 'warn' && run_id === recovered.run_id && msg.includes(String(incomplete.run_id)),
  );
  expect(warned).toHaveLength(1);
}

test('cut off before Configure is answered: the run fails and says how it left the node, and a later one restarts it', async () => {
  const node = await startProxiedNode({ toNode: 0, fromNode: 300 });
  await untilStage(node, 'CONFIGURED');
  node.proxy.set({ kind: 'RESET' });
  const incomplete = await untilLoggedBy(node, 'run finished: FAILED');
  expect(incomplete).toMatchObject({ reason: 'RPC_FAILED' });
  expect(incomplete.message).toMatch(/^perhaps configured, and not restarted: /);
  const { status, runId } = await node.state();
  expect([status, runId]).toEqual(['COMMITTED', incomplete.run_id]);
  await expectRecovery(node, incomplete, 'perhaps configured');
});

test('cut off after Configure is answered: where Restart has gone nobody can say, and a later run restarts the node', async () => {
  const node = await startProxiedNode({ toNode: 300, fromNode: 0 });
  await untilStage(node, 'CONFIGURED');
  node.proxy.set({ kind: 'BLACK_HOLE' });
  const incomplete = await untilLoggedBy(node, 'run finished');
  expect(incomplete).toMatchObject({
    outcome: 'PROVISIONED',
    message: expect.stringContaining('the restart is not settled'),
  });
  const missed = await untilLoggedBy(node, 'node did not say that it came up with its configuration');
  expect(missed.run_id).toBe(incomplete.run_id);
  expect((await node.state()).status).toBe('COMMITTED');
  await expectRecovery(node, incomplete, 'configured');
});
