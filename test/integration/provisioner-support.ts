// Starts a real provisioner with a fake discovery service and fake nodes.

import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Client, credentials, type ServerCredentials } from '@grpc/grpc-js';
import { onTestFinished } from 'vitest';
import { stringify } from 'yaml';
import { createApp, type ProvisionerApp } from '../../services/provisioner/app.ts';
import { loadProvisionerConfig } from '../../services/provisioner/config.ts';
import { type Clock, systemClock } from '../../shared/async/clock.ts';
import { NodeEventType } from '../../shared/gen/slipway/discovery/v1/discovery.ts';
import { ProvisionerServiceClient } from '../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { callUnary, type UnaryMethod } from '../../shared/grpc/client/call.ts';
import { type Logger, loggerTo } from '../../shared/telemetry/logger.ts';
import type { TestCertificate } from '../support/certificates.ts';
import { eventMessage, FakeDiscovery, synced, wireNode } from '../support/fakes/fake-discovery.ts';
import { type FakeNode, FakeNodes } from '../support/fakes/fake-nodes.ts';

const helperScript = `#!/bin/sh
cat > /dev/null
echo '{"configuration": {"plugin.choria.server.provision": "false"}}'
`;

export interface LogLine {
  readonly level: string;
  readonly msg: string;
  readonly [field: string]: unknown;
}

/** A temporary folder with a helper that returns a fixed configuration. Collects the provisioner's log lines. */
export class Site {
  readonly folder: string = mkdtempSync(join(tmpdir(), 'slipway-provisioner-'));
  readonly lines: LogLine[] = [];
  readonly #waiting = new Set<() => void>();

  constructor() {
    onTestFinished(() => rmSync(this.folder, { recursive: true, force: true }));
    this.write('helper.sh', helperScript);
  }

  write(name: string, text: string): void {
    const file = join(this.folder, name);
    writeFileSync(file, text);
    chmodSync(file, 0o755);
  }

  /** Starts a provisioner that is stopped after the test. */
  async start(
    discoveries: readonly string[],
    settings: Readonly<Record<string, unknown>> = {},
    clock: Clock = systemClock,
  ): Promise<ProvisionerApp> {
    this.write(
      'provisioner.yaml',
      stringify({
        tls: { mode: 'insecure' },
        listen: '127.0.0.1:0',
        monitor_host: '127.0.0.1',
        monitor_port: 0,
        discovery: discoveries,
        node_networks: ['127.0.0.0/8'],
        helper: join(this.folder, 'helper.sh'),
        data_dir: join(this.folder, 'data'),
        shutdown_grace: '5s',
        ...settings,
        features: { jwt: false, ...(settings.features as object) },
      }),
    );
    const { config } = loadProvisionerConfig({ file: join(this.folder, 'provisioner.yaml'), env: {} });
    const app = await createApp(config, this.#log(), { env: process.env, clock });
    onTestFinished(() => app.stop());
    return app;
  }

  /** Waits for the first matching log line, which may already have been written. */
  async line(matches: (line: LogLine) => boolean): Promise<LogLine> {
    for (;;) {
      const found = this.lines.find(matches);
      if (found !== undefined) return found;
      await new Promise<void>((resolve) => this.#waiting.add(resolve));
    }
  }

  #log(): Logger {
    const write = (text: string) => {
      this.lines.push(JSON.parse(text));
      for (const wake of this.#waiting) wake();
      this.#waiting.clear();
    };
    return loggerTo({ write }, { service: 'provisioner', site: 'lab', level: 'debug' });
  }
}

export async function startDiscovery(port = 0, credentials?: ServerCredentials): Promise<FakeDiscovery> {
  const discovery = await FakeDiscovery.start(port, credentials);
  onTestFinished(() => discovery.stop());
  return discovery;
}

/** @param certificate shared by all the nodes; without it they use plaintext */
export async function startNodes(certificate?: TestCertificate): Promise<FakeNodes> {
  const nodes = await FakeNodes.start(certificate);
  onTestFinished(() => nodes.stop());
  return nodes;
}

/** Returns a discovery greeting whose snapshot lists these nodes. */
export function snapshotOf(nodes: FakeNodes, ...present: readonly FakeNode[]) {
  return () => [...present.map((node) => sighting(nodes, node)), synced()];
}

export function sighting(nodes: FakeNodes, node: FakeNode) {
  return eventMessage({ node: wire(nodes, node) });
}

/** Returns the PROVISIONED event that confirms the node's last configuration. */
export function provisionedEvent(nodes: FakeNodes, node: FakeNode) {
  return eventMessage({
    type: NodeEventType.PROVISIONED,
    node: wire(nodes, node),
    runId: node.runId,
    configurationDigest: node.configurationDigest,
  });
}

function wire(nodes: FakeNodes, node: FakeNode) {
  return wireNode({
    identity: node.identity,
    bootId: node.bootId,
    address: nodes.addressOf(node),
    certificateSha256: Buffer.from(nodes.certificateSha256, 'hex'),
  });
}

/** Creates a generated ProvisionerService client. */
export function operator(app: ProvisionerApp): ProvisionerServiceClient {
  const client = new ProvisionerServiceClient(app.addresses.api ?? '', credentials.createInsecure());
  onTestFinished(() => client.close());
  return client;
}

/** Returns true if the health check of the whole server is SERVING. */
export async function isServing(app: ProvisionerApp): Promise<boolean> {
  const client = new Client(app.addresses.api ?? '', credentials.createInsecure());
  const pass = (bytes: Buffer) => bytes;
  const check: UnaryMethod<Buffer, Buffer> = (request, metadata, options, callback) =>
    client.makeUnaryRequest(
      '/grpc.health.v1.Health/Check',
      pass,
      pass,
      request,
      metadata,
      options,
      (error, reply = Buffer.alloc(0)) => callback(error, reply),
    );
  try {
    // An empty request checks the whole server. In the reply, field 1 is the status and 1 is SERVING.
    const reply = await callUnary(check, Buffer.alloc(0), { timeoutMs: 5_000 });
    return reply.equals(Buffer.from([0x08, 1]));
  } finally {
    client.close();
  }
}

/** Sums the series of a metric whose lines contain all the words. */
export async function metric(
  app: ProvisionerApp,
  name: string,
  ...words: readonly string[]
): Promise<number> {
  const text = await app.metrics.registry.metrics();
  return text
    .split('\n')
    .filter(
      (line) => line.startsWith(`slipway_provisioner_${name}{`) && words.every((word) => line.includes(word)),
    )
    .reduce((sum, line) => sum + Number(line.slice(line.lastIndexOf(' ') + 1)), 0);
}
