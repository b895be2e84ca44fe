// Tests an impostor that holds a valid provisioning token and reports existing identities to a discovery service that
// has no leases for them, because it is a second instance or has restarted.

import { randomUUID } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { parse, stringify } from 'yaml';
import { freePorts } from '../../../cli/demo/launch/ports.ts';
import { launch } from '../../../cli/demo/launch/service-process.ts';
import type { Stack } from '../../../cli/demo/launch/stack.ts';
import { quoteWord } from '../../../shared/process/shell-words.ts';
import { untilConfigured, untilConfirmed } from '../../support/e2e/confirmed.ts';
import { untilLine } from '../../support/e2e/json-log.ts';
import { nodesOnDisk, stateProblems } from '../../support/e2e/nodes-on-disk.ts';
import {
  DiscoveryObserver,
  fleetToken,
  newSigner,
  type Reporter,
  type ReportType,
  registryAt,
  reportTypes,
  type SeenNode,
  submitReport,
} from '../../support/e2e/raw-reports.ts';
import { prepareKeylessStack, testHelper } from '../../support/e2e/workspace.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { identifyResponse, normalHandlers, startAgent } from './agents.ts';
import type { RecordingServer } from './servers.ts';

/** One node blocks the only worker in the helper step, and the others stay queued. */
const names = ['node-00001.swarm.local', 'node-00002.swarm.local', 'node-00003.swarm.local'];

test('an impostor cannot take over nodes through a second discovery service', async () => {
  const { stack, go } = await prepare();
  const second = await startSecondDiscovery(stack);
  const nodes = await startAndListNodes(stack);
  const impostor = await Impostor.start(stack, second);
  for (const [index, identity] of names.entries()) {
    // Use the node's real boot ID for one identity, and new boot IDs for the others.
    const bootId = index === 1 ? nodes.get(identity)?.boot_id : undefined;
    await impostor.report(identity, reportTypes, bootId);
    await impostor.untilConflictLogged(identity, nodes);
  }
  go();
  await expectProvisionedOnce(stack);
  expect(impostor.agent.connections).toBe(0);
  // The impostor's PROVISIONED reports do not count as confirmations.
  await untilConfirmed(stack, names.length, 60_000);
  const samples = await stack.metrics('provisioner');
  expect(samples?.sum('slipway_provisioner_confirmed_total')).toBe(names.length);
});

test('an impostor cannot take over nodes by reporting first after discovery restarts', async () => {
  const { stack, go } = await prepare({ report_interval: '1m' });
  const nodes = await startAndListNodes(stack);
  await stack.end('discovery', 'SIGKILL');
  await stack.start('discovery');
  const impostor = await Impostor.start(stack, `127.0.0.1:${stack.ports.nodes}`);
  for (const identity of names) await impostor.report(identity, ['STARTUP']);
  for (const identity of names) await impostor.untilConflictLogged(identity, nodes);
  go();
  await expectProvisionedOnce(stack);
  // Discovery may probe the impostor when the real nodes report again.
  expect(impostor.agent.methods.filter((method) => method !== 'Identify')).toEqual([]);
});

/** Prepares a stack whose helper blocks until `go` is called. */
async function prepare(discovery: Readonly<Record<string, unknown>> = {}) {
  const file = join(temporaryDirectory(), 'go');
  const stack = await prepareKeylessStack({
    nodes: names.length,
    tls: 'required',
    helper: `${testHelper('waiting.sh')} ${quoteWord(file)}`,
    discovery: { probe_timeout: '10s', ...discovery },
    provisioner: { workers: 1, helper_timeout: '2m', identify_timeout: '20s' },
  });
  return { stack, go: () => writeFileSync(file, '') };
}

/** Starts the stack and returns the nodes once the provisioner has admitted them. */
async function startAndListNodes(stack: Stack): Promise<ReadonlyMap<string, SeenNode>> {
  await stack.startAll();
  const known = async () => (await stack.metrics('provisioner'))?.sum('slipway_provisioner_hosts');
  await expect.poll(known, { timeout: 30_000 }).toBe(names.length);
  return new DiscoveryObserver(stack).nodes();
}

/** Checks that each real node was provisioned exactly once. */
async function expectProvisionedOnce(stack: Stack): Promise<void> {
  await untilConfigured(stack, names.length, 60_000);
  const states = await nodesOnDisk(stack);
  expect(stateProblems(states)).toEqual([]);
  expect([...states.values()].map(({ configurations }) => configurations)).toEqual([1, 1, 1]);
  const runs = async () =>
    (await stack.metrics('provisioner'))?.sumBy('outcome', 'slipway_provisioner_runs_total');
  await expect.poll(runs, { timeout: 30_000 }).toEqual(new Map([['PROVISIONED', names.length]]));
}

/** An impostor whose agent would complete any provisioning run. */
class Impostor {
  readonly agent: RecordingServer;
  readonly #stack: Stack;
  readonly #reporter: Omit<Reporter, 'identity' | 'bootId'>;

  private constructor(stack: Stack, agent: RecordingServer, reporter: Omit<Reporter, 'identity' | 'bootId'>) {
    this.#stack = stack;
    this.agent = agent;
    this.#reporter = reporter;
  }

  /** @param discovery the host:port of discovery's node listener */
  static async start(stack: Stack, discovery: string): Promise<Impostor> {
    const [signer, token] = [await newSigner(), fleetToken(stack)];
    const self = identifyResponse(names[0] ?? '', randomUUID());
    const agent = await startAgent({ host: '127.0.0.66' }, signer, normalHandlers(self, token));
    const [host = '', port = ''] = agent.address.split(':');
    const registry = registryAt(stack, discovery);
    return new Impostor(stack, agent, { registry, host, port: Number(port), signer, token });
  }

  async report(identity: string, types: readonly ReportType[], bootId: string = randomUUID()): Promise<void> {
    for (const type of types) await submitReport({ ...this.#reporter, identity, bootId }, type);
  }

  /** Resolves when the provisioner has logged the conflict. */
  async untilConflictLogged(identity: string, nodes: ReadonlyMap<string, SeenNode>): Promise<void> {
    const { address } = await untilLine(this.#stack.logFile('provisioner'), (line) => {
      return line.identity === identity && line.newcomer_address === this.agent.address;
    });
    expect([identity, address]).toEqual([identity, nodes.get(identity)?.address]);
  }
}

/** Adds a second discovery service to a stack that has not started, and returns its node listener's host:port. */
async function startSecondDiscovery(stack: Stack): Promise<string> {
  const ports = await freePorts(['nodes', 'consumers', 'monitor']);
  const [nodes, consumers] = [`127.0.0.1:${ports.nodes}`, `127.0.0.1:${ports.consumers}`];
  const file = join(stack.directory, 'discovery-2.yaml');
  const config = readConfig(stack.configFile('discovery'));
  const changes = { listen: consumers, listen_nodes: nodes, monitor_port: ports.monitor };
  writeFileSync(file, stringify({ ...config, ...changes }));
  const provisioner = readConfig(stack.configFile('provisioner'));
  const discovery = [`127.0.0.1:${stack.ports.consumers}`, consumers];
  writeFileSync(stack.configFile('provisioner'), stringify({ ...provisioner, discovery }));
  const logFile = join(stack.directory, 'discovery-2.log');
  const launched = await launch({ service: 'discovery', args: ['--config', file], logFile });
  onTestFinished(async () => void (await launched.end('SIGKILL')));
  await untilLine(logFile, ({ event }) => event === 'started');
  return nodes;
}

function readConfig(file: string): Readonly<Record<string, unknown>> {
  return parse(readFileSync(file, 'utf8')) as Readonly<Record<string, unknown>>;
}
