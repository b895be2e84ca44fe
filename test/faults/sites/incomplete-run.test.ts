// Breaks a real node's connection between Configure and Restart, and checks that a later run recovers the node.

import { expect, test } from 'vitest';
import { freePorts } from '../../../cli/demo/launch/ports.ts';
import type { Stack } from '../../../cli/demo/launch/stack.ts';
import { until } from '../../../cli/demo/launch/until.ts';
import { agentFlags } from '../../support/e2e/init-stack.ts';
import { type LogLine, linesOf, untilLine } from '../../support/e2e/json-log.ts';
import { launchNode } from '../../support/e2e/lone-node.ts';
import { NodeFiles } from '../../support/e2e/node-files.ts';
import { prepareStack } from '../../support/e2e/workspace.ts';
import type { FaultProxy } from '../../support/fault-proxy.ts';
import { type NodeOnDisk, readNodeState } from '../../support/node-state/read-node-state.ts';
import { startProxy } from './proxy.ts';

const identity = 'far.example.net';

/** The node listens on `nodeHost` but advertises `proxyHost`, so calls pass through the proxy. */
const nodeHost = '127.0.0.2';
const proxyHost = '127.0.0.3';

interface ProxiedNode {
  readonly stack: Stack;
  readonly proxy: FaultProxy;
  readonly state: () => Promise<NodeOnDisk>;
}

/** Starts a node behind a proxy, and resolves when the node has injected the fault that makes one call hang. */
async function startProxiedNode(fault: string, timeouts: Record<string, string> = {}): Promise<ProxiedNode> {
  const { port } = await freePorts(['port']);
  const stack = await prepareStack({
    nodes: 1,
    discovery: { interval: '2s', report_interval: '1s' },
    provisioner: {
      interval: '2s',
      hold: '3s',
      confirm_timeout: '2s',
      ...timeouts,
    },
  });
  const proxy = await startProxy({
    listen: `${proxyHost}:${port}`,
    target: `${nodeHost}:${port}`,
  });
  await stack.start('discovery');
  await stack.start('provisioner');
  const { logFile } = await launchNode(stack, {
    identity,
    host: nodeHost,
    port,
    discovery: `127.0.0.1:${stack.ports.nodes}`,
    flags: [...agentFlags('dialled'), '--advertise-host', proxyHost, '--fault', `${fault}:x1`],
  });
  await untilLine(logFile, ({ event }) => event === 'fault_injected', 60_000);
  return { stack, proxy, state: () => readNodeState(new NodeFiles(stack, identity).directory) };
}

async function untilStage({ state }: ProxiedNode, stage: NodeOnDisk['stage']): Promise<NodeOnDisk> {
  const condition = async () => {
    const found = await state();
    return found.stage === stage && found;
  };
  return await until(condition, { what: `the node is ${stage}`, timeoutMs: 30_000, everyMs: 5 });
}

/** Resolves with the node's first log line that has these fields and is not from an excluded run. */
function untilLogged(
  { stack }: ProxiedNode,
  fields: Readonly<Record<string, string>>,
  excludedRuns: readonly LogLine[] = [],
): Promise<LogLine> {
  const known = new Set(excludedRuns.map(({ run_id }) => run_id));
  const matches = (line: LogLine) =>
    line.identity === identity &&
    Object.entries(fields).every(([key, value]) => line[key] === value) &&
    !known.has(line.run_id);
  return untilLine(stack.logFile('provisioner'), matches);
}

/** Restores the connection, and expects a later run to provision the node and name the incomplete run. */
async function expectRecovery(node: ProxiedNode, incomplete: LogLine, verb: string): Promise<void> {
  node.proxy.set({ kind: 'PASS' });
  const recovered = await untilLogged(node, { event: 'run_finished', outcome: 'PROVISIONED' }, [incomplete]);
  expect(recovered.message).toBe(`run ${incomplete.run_id} had ${verb} it and could not restart it`);
  const confirmed = await untilLogged(node, { event: 'node_confirmed' });
  expect(confirmed.run_id).toBe(recovered.run_id);
  const state = await node.state();
  expect(state).toMatchObject({ confirmed: true, runId: recovered.run_id, problems: [] });
  const warned = linesOf(node.stack.logFile('provisioner')).filter(
    ({ event, run_id }) => event === 'incomplete_run_retried' && run_id === recovered.run_id,
  );
  expect(warned).toHaveLength(1);
}

test('a connection reset before the Configure reply fails the run, and a later run restarts the node', async () => {
  const node = await startProxiedNode('configure:hang-after');
  await untilStage(node, 'CONFIGURED');
  node.proxy.set({ kind: 'RESET' });
  const incomplete = await untilLogged(node, { event: 'run_finished', outcome: 'FAILED' });
  expect(incomplete).toMatchObject({ reason: 'RPC_FAILED' });
  expect(incomplete.message).toMatch(/^perhaps configured, and not restarted: /);
  const { status, runId } = await node.state();
  expect([status, runId]).toEqual(['COMMITTED', incomplete.run_id]);
  await expectRecovery(node, incomplete, 'perhaps configured');
});

test('a connection lost after the Configure reply leaves Restart unsettled, and a later run restarts the node', {
  tags: 'extended',
}, async () => {
  const node = await startProxiedNode('restart:hang', { identify_timeout: '5s', rpc_timeout: '2s' });
  node.proxy.set({ kind: 'BLACK_HOLE' });
  const incomplete = await untilLogged(node, { event: 'run_finished' });
  expect(incomplete).toMatchObject({
    outcome: 'PROVISIONED',
    unsettled: true,
  });
  const missed = await untilLogged(node, { event: 'confirmation_missed' });
  expect(missed.run_id).toBe(incomplete.run_id);
  expect((await node.state()).status).toBe('COMMITTED');
  await expectRecovery(node, incomplete, 'configured');
});
