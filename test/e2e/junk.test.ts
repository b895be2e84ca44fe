import { randomBytes } from 'node:crypto';
import { connect, createServer } from 'node:net';
import { status } from '@grpc/grpc-js';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { Stack } from '../../cli/demo/launch/stack.ts';
import { until } from '../../cli/demo/launch/until.ts';
import { NodeReport, ReportType } from '../../shared/gen/slipway/discovery/v1/registry.ts';
import { announce, connectRegistry, sendReport } from '../support/e2e/announce.ts';
import { untilConfirmed } from '../support/e2e/confirmed.ts';
import { failedRuns } from '../support/e2e/json-log.ts';
import { listenAnywhere } from '../support/e2e/listen.ts';
import { nodesOnDisk, stateProblems } from '../support/e2e/nodes-on-disk.ts';
import { prepareKeylessStack, testHelper } from '../support/e2e/workspace.ts';
import { FakeNodes } from '../support/fakes/fake-nodes.ts';

test('discovery rejects malformed reports and other nodes are still provisioned', async () => {
  const stack = await prepareKeylessStack({ nodes: 3, helper: testHelper('stamped.sh') });
  await stack.start('discovery');
  await stack.start('provisioner');
  await sendGarbage(stack.ports.nodes);
  const registry = connectRegistry(stack);
  const reportOf = (identity: string) =>
    NodeReport.encode(NodeReport.fromPartial({ type: ReportType.STARTUP, identity })).finish();
  const junk = [
    Buffer.alloc(0),
    randomBytes(500),
    Buffer.alloc(20_000, 0xff),
    reportOf('../../etc/passwd'),
    reportOf('x'.repeat(300)),
    reportOf('node-00001.swarm.local'),
  ];
  for (const bytes of junk) {
    await expect(sendReport(registry, bytes)).rejects.toMatchObject({ code: status.INVALID_ARGUMENT });
  }
  await stack.start('mock-node');
  await untilConfirmed(stack, 3, 30_000);
  const samples = await stack.metrics('discovery');
  expect(samples?.sum('slipway_discovery_reports_refused_total', { reason: 'ARGUMENT_INVALID' })).toBe(
    junk.length,
  );
});

test('each invalid node reply fails with its own reason and other nodes are still provisioned', async () => {
  const nodes = 5;
  const stack = await prepareKeylessStack({
    nodes,
    helper: testHelper('stamped.sh'),
    // A long interval, so that few runs are repeated. A node whose slot is early in the interval still runs twice.
    discovery: { interval: '10m' },
    provisioner: { interval: '10m' },
  });
  await stack.start('discovery');
  await stack.start('provisioner');
  await announceBadNodes(stack);
  await stack.start('mock-node');
  await untilConfirmed(stack, nodes, 60_000);
  expect(stateProblems(await nodesOnDisk(stack))).toEqual([]);

  const reasons = {
    'no-message': 'REPLY_INVALID',
    'no-boot': 'REPLY_INVALID',
    'no-json': 'REPLY_INVALID',
    'no-object': 'REPLY_INVALID',
    'wrong-identity': 'IDENTITY_MISMATCH',
    'configured-already': 'NOT_PROVISIONING',
    'huge-version': 'MESSAGE_TOO_LARGE',
    'huge-facts': 'MESSAGE_TOO_LARGE',
    smtp: 'UNREACHABLE',
  };
  const expected = Object.entries(reasons).map(([name, reason]) => `${name}.example.net ${reason}`);
  const failures = () => new Set(failedRuns(stack).map(({ identity, reason }) => `${identity} ${reason}`));
  await expect.poll(failures, { interval: 100 }).toEqual(new Set(expected));
  await vi.waitFor(async () => {
    const samples = await stack.metrics('provisioner');
    const counted = samples?.sumBy('reason', 'slipway_provisioner_runs_total', { outcome: 'FAILED' }) ?? [];
    const inMetrics = [...counted].flatMap(([reason, runs]) => Array(runs).fill(reason));
    expect(inMetrics.toSorted()).toEqual(
      failedRuns(stack)
        .map(({ reason }) => reason)
        .toSorted(),
    );
  }, 30_000);
});

/** Announces nodes that each return one invalid reply. */
async function announceBadNodes(stack: Stack): Promise<void> {
  const fakes = await FakeNodes.start();
  onTestFinished(() => fakes.stop());
  const badReplies: Readonly<Record<string, readonly [call: string, answer: object | Buffer]>> = {
    'no-message': ['Identify', Buffer.alloc(200, 0xff)],
    'no-boot': ['Identify', { bootId: '' }],
    'wrong-identity': ['Identify', { identity: 'elsewhere.example.net' }],
    'configured-already': ['Identify', { provisioning: false }],
    'huge-version': ['Identify', { version: 'x'.repeat(2 << 20) }],
    'huge-facts': ['GetInventory', { factsJson: `{"a":"${'x'.repeat(5 << 20)}"}` }],
    'no-json': ['GetInventory', { factsJson: '{"a":' }],
    'no-object': ['GetInventory', { factsJson: '[]' }],
  };
  const announced = Object.entries(badReplies).map(([name, [call, answer]], index) => {
    const node = fakes.add(`${name}.example.net`);
    node.bootNumber = index + 1;
    node.answers.set(call, answer);
    return { identity: node.identity, bootId: node.bootId, address: fakes.addressOf(node) };
  });
  const address = `127.0.0.1:${await smtpPort()}`;
  await announce(stack, [...announced, { identity: 'smtp.example.net', address }]);
}

/** Returns the port of a server that sends an SMTP greeting instead of HTTP/2. */
function smtpPort(): Promise<number> {
  const server = createServer((socket) => {
    socket.on('error', () => socket.destroy());
    socket.end('220 mail.example.net ESMTP ready\r\n');
  });
  return listenAnywhere(server, '127.0.0.1');
}

/** Sends data that is not HTTP/2 to a gRPC port. */
async function sendGarbage(port: number): Promise<void> {
  for (const bytes of [Buffer.from('GET / HTTP/1.1\r\n\r\n'), randomBytes(10_000), Buffer.alloc(0)]) {
    const socket = connect(port, '127.0.0.1', () => socket.end(bytes));
    socket.on('error', () => {});
    socket.resume();
    await until(() => socket.closed, { what: 'the connection is closed', timeoutMs: 10_000 });
  }
}
