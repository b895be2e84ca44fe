// Tests an impostor that holds a valid provisioning token and reports existing identities from another address, before,
// during and after provisioning.

import { randomUUID } from 'node:crypto';
import { setInterval as every } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { freePorts } from '../../../cli/demo/launch/ports.ts';
import type { Stack } from '../../../cli/demo/launch/stack.ts';
import { openCompactToken, publicKeyOf } from '../../support/e2e/compact-tokens.ts';
import { untilConfirmed } from '../../support/e2e/confirmed.ts';
import { linesOf } from '../../support/e2e/json-log.ts';
import { loggedOf, secretsOf } from '../../support/e2e/logged.ts';
import { filesOfNodes } from '../../support/e2e/node-files.ts';
import { nodesOnDisk, stateProblems } from '../../support/e2e/nodes-on-disk.ts';
import { RefusedCall } from '../../support/e2e/raw-grpc.ts';
import {
  DiscoveryObserver,
  deliver,
  fleetToken,
  newSigner,
  type Reporter,
  registryAt,
  reportBytes,
  reportTypes,
  type SeenNode,
  signEnvelope,
  submitReport,
} from '../../support/e2e/raw-reports.ts';
import { prepareKeylessStack, testHelper } from '../../support/e2e/workspace.ts';
import { agentPaths, forward, RecordingServer } from './servers.ts';
import { ReportTap } from './tap.ts';

/** The impostor's IP address. */
const elsewhere = '127.0.0.66';

/** Each identity gets a different technique, because conflicts over one identity are resolved one at a time. */
const byAnotherBoot = 'node-00001.swarm.local';
const byItsBootId = 'node-00002.swarm.local';
const byItsReports = 'node-00003.swarm.local';
const names = [byAnotherBoot, byItsBootId, byItsReports];

test('an impostor with a valid token cannot move, supersede or remove a node, and its address is logged', async () => {
  const { tap: port } = await freePorts(['tap']);
  const stack = await prepareKeylessStack({
    nodes: names.length,
    tls: 'required',
    helper: testHelper('stamped.sh'),
    discovery: { trust_advertised_host: false, interval: '2s', report_interval: '1s', probe_timeout: '10s' },
    provisioner: { interval: '2s', identify_timeout: '20s' },
    swarm: ['--addresses', 'ports', '--listen', '127.0.0.1:0', '--discovery', `127.0.0.1:${port}`],
  });
  await stack.start('discovery');
  const tap = await ReportTap.start(stack, port);
  await stack.start('mock-node');
  const observer = new DiscoveryObserver(stack);
  await expect.poll(async () => (await observer.nodes()).size, { timeout: 30_000 }).toBe(names.length);
  const nodes = await observer.nodes();
  const impostor = await Impostor.start(stack, nodes);

  // Before provisioning.
  await impostor.reportAsAnotherBoot(byAnotherBoot);
  await impostor.reportAsSameBoot(byItsBootId);
  await impostor.replay(byItsReports, tap);
  const conflictsOf = (name: string) => {
    const [address, newcomer] = impostor.addressPair(name);
    // A replayed report contains the real node's port.
    const replayed = `${elsewhere}:${address.split(':')[1]}`;
    return [name, address, name === byItsReports ? replayed : newcomer] as const;
  };
  for (const name of names) await observer.untilConflict(...conflictsOf(name));
  expect(summarize(await observer.nodes())).toEqual(summarize(nodes));

  // During provisioning and restart.
  const flooding = impostor.flood(names);
  await stack.start('provisioner');
  await untilConfirmed(stack, names.length, 60_000);

  // After provisioning.
  observer.events.length = 0;
  await observer.untilConflict(byAnotherBoot, ...impostor.addressPair(byAnotherBoot));
  await flooding.stop();

  expect(impostor.connections).toBe(0);
  expect(observer.events.filter(({ node }) => node.address.startsWith(elsewhere))).toEqual([]);
  const states = await nodesOnDisk(stack);
  expect(stateProblems(states)).toEqual([]);
  expect([...states.values()].map(({ configurations }) => configurations)).toEqual([1, 1, 1]);
  for (const node of filesOfNodes(stack)) {
    const { claims } = openCompactToken(node.read('server.jwt'));
    expect(claims).toMatchObject({
      identity: node.identity,
      public_key: publicKeyOf(node.read('server.seed')),
    });
  }
  const samples = await stack.metrics('provisioner');
  expect(samples?.sumBy('outcome', 'slipway_provisioner_runs_total')).toEqual(new Map([['PROVISIONED', 3]]));
  const conflictLines = linesOf(stack.logFile('discovery')).filter(({ newcomer }) => newcomer !== undefined);
  for (const name of names) {
    const [identity, address, newcomer] = conflictsOf(name);
    expect(conflictLines).toContainEqual(
      expect.objectContaining({ level: 'warn', identity, address, newcomer }),
    );
  }
  expect(loggedOf(stack, secretsOf(stack))).toEqual([]);
});

/** Returns the identity, address, boot ID and certificate hash of each node. */
function summarize(nodes: ReadonlyMap<string, SeenNode>): string[][] {
  return [...nodes.values()].map(({ identity, address, boot_id, certificate_sha256 }) => [
    identity,
    address,
    boot_id,
    certificate_sha256.toString('hex'),
  ]);
}

/** An impostor with the provisioning token, its own key, and a server that counts connections. */
class Impostor {
  readonly #nodes: ReadonlyMap<string, SeenNode>;
  readonly #agent: RecordingServer;
  readonly #reporter: Omit<Reporter, 'identity'>;

  private constructor(
    nodes: ReadonlyMap<string, SeenNode>,
    agent: RecordingServer,
    reporter: Omit<Reporter, 'identity'>,
  ) {
    this.#nodes = nodes;
    this.#agent = agent;
    this.#reporter = reporter;
  }

  static async start(stack: Stack, nodes: ReadonlyMap<string, SeenNode>): Promise<Impostor> {
    const signer = await newSigner();
    const agent = await RecordingServer.start({ host: elsewhere }, signer, agentPaths, () => Buffer.of());
    const registry = registryAt(stack, await forward(`127.0.0.1:${stack.ports.nodes}`, elsewhere));
    const port = Number(agent.address.split(':')[1]);
    const reporter = { registry, port, bootId: randomUUID(), signer, token: fleetToken(stack) };
    return new Impostor(nodes, agent, reporter);
  }

  /** The number of connections to the impostor's server. */
  get connections(): number {
    return this.#agent.connections;
  }

  /** Returns the node's address and the impostor's address. */
  addressPair(name: string): [string, string] {
    return [this.#node(name).address, this.#agent.address];
  }

  async reportAsAnotherBoot(identity: string): Promise<void> {
    for (const type of reportTypes) await submitReport({ ...this.#reporter, identity }, type);
  }

  async reportAsSameBoot(identity: string): Promise<void> {
    const reporter = { ...this.#reporter, identity, bootId: this.#node(identity).boot_id };
    for (const type of reportTypes) {
      await expect(submitReport(reporter, type)).rejects.toMatchObject({ reason: 'CERTIFICATE_MISMATCH' });
    }
  }

  /** Replays and tampers with reports that the node signed. */
  async replay(identity: string, tap: ReportTap): Promise<void> {
    const reporter = { ...this.#reporter, identity, bootId: this.#node(identity).boot_id };
    const [first, second] = await tap.untilReports(identity, 2);
    if (first === undefined || second === undefined) throw new Error('expected two reports');
    await deliver(reporter, second);
    await expect(deliver(reporter, first)).rejects.toMatchObject({ reason: 'SEQUENCE_STALE' });
    const forged = reportBytes(reporter, 'ALIVE');
    const own = signEnvelope(forged, reporter.signer);
    const refused = [
      { ...own, certificate: first.certificate },
      { ...first, report: forged },
      { ...first, certificate: own.certificate },
    ];
    for (const envelope of refused) {
      await expect(deliver(reporter, envelope)).rejects.toMatchObject({ reason: 'SIGNATURE_INVALID' });
    }
    // Deliver a genuine report from the impostor's address before the original arrives.
    await tap.beforeNext(identity, async (envelope) => void (await deliver(reporter, envelope)));
  }

  /** Sends every report type for every identity with three different boot IDs, repeatedly until stopped. */
  flood(identities: readonly string[]): { stop(): Promise<void> } {
    const done = new AbortController();
    const ended = this.#floodUntilAborted(identities, done.signal);
    const stop = async () => {
      done.abort();
      await ended;
    };
    onTestFinished(stop);
    return { stop };
  }

  async #floodUntilAborted(identities: readonly string[], signal: AbortSignal): Promise<void> {
    const boots = (identity: string) => [this.#reporter.bootId, this.#node(identity).boot_id, randomUUID()];
    const reports = identities.flatMap((identity) =>
      reportTypes.flatMap((type) => [0, 1, 2].map((which) => ({ identity, type, which }))),
    );
    try {
      for await (const _ of every(50, undefined, { signal })) {
        const sent = reports.map(({ identity, type, which }) =>
          submitReport({ ...this.#reporter, identity, bootId: boots(identity)[which] ?? '' }, type),
        );
        for (const result of await Promise.allSettled(sent)) {
          if (result.status === 'rejected' && !(result.reason instanceof RefusedCall)) throw result.reason;
        }
      }
    } catch (error) {
      if (!signal.aborted) throw error;
    }
  }

  #node(name: string): SeenNode {
    const node = this.#nodes.get(name);
    if (node === undefined) throw new Error(`no node ${name}`);
    return node;
  }
}
