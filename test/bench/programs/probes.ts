// Usage: probes.ts PLAN. Probes discovery and the provisioner continuously, like a monitoring system. Prints READY,
// then answers each input line with the results since the previous line, as JSON.

import { createInterface } from 'node:readline';
import { Client, credentials } from '@grpc/grpc-js';
import { scrape } from '../../../cli/demo/launch/scrape.ts';
import { NodeDiscoveryServiceClient } from '../../../shared/gen/slipway/discovery/v1/discovery.ts';
import { ProvisionerServiceClient } from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { callUnary } from '../../../shared/grpc/client/call.ts';
import { serviceChannelOptions } from '../../../shared/grpc/client/channel.ts';
import { serviceCredentials } from '../../../shared/grpc/client/service-credentials.ts';
import { NodeWatch, type WatchStatus } from '../overload/node-watch.ts';
import { ProbeTimes, type Times } from '../overload/probe-times.ts';
import { operatorFiles } from '../sides/provision/connections.ts';

export interface ProbePlan {
  /** host:port of discovery's consumer listener and of the provisioner. */
  readonly discovery: string;
  readonly provisioner: string;
  readonly discoveryMonitor: number;
  /** The certificate directory, or undefined without TLS. */
  readonly certificates: string | undefined;
}

export const probeNames = ['health', 'listNodes', 'readyz', 'metrics', 'getStatus'] as const;

export type ProbeName = (typeof probeNames)[number];

export interface ProbeResults {
  readonly times: Readonly<Record<ProbeName, Times>>;
  readonly watched: WatchStatus;
  /** Discovery's maximum event-loop lag. */
  readonly loopLagMs: number;
}

/** Interval of each probe. A probe does not wait for its previous call. */
const everyMs = 200;

const timeoutMs = 5_000;

if (process.argv.length > 2) await start(JSON.parse(process.argv[2] ?? ''));

async function start(plan: ProbePlan): Promise<void> {
  const files = plan.certificates === undefined ? undefined : await operatorFiles(plan.certificates);
  const credentialsOf = (service: 'discovery' | 'provisioner') =>
    files === undefined ? credentials.createInsecure() : serviceCredentials(files, service);
  const discovery = new NodeDiscoveryServiceClient(
    plan.discovery,
    credentialsOf('discovery'),
    serviceChannelOptions,
  );
  const watch = new NodeWatch(discovery);
  let loopLagMs = 0;
  const probes: Readonly<Record<ProbeName, () => Promise<unknown>>> = {
    health: () => health(plan.discovery, credentialsOf('discovery')),
    listNodes: async () => {
      // Use a new channel each time: after an outage, an existing channel backs off for seconds before reconnecting.
      const client = new NodeDiscoveryServiceClient(
        plan.discovery,
        credentialsOf('discovery'),
        serviceChannelOptions,
      );
      const request = { pageSize: 10, pageToken: '', filter: undefined };
      await callUnary(client.listNodes.bind(client), request, { timeoutMs }).finally(() => client.close());
    },
    readyz: () => get(plan.discoveryMonitor, '/readyz'),
    metrics: async () => {
      const samples = await scrape(plan.discoveryMonitor);
      if (samples === undefined) throw new Error('could not scrape discovery metrics');
      loopLagMs = Math.max(loopLagMs, samples.sum('nodejs_eventloop_lag_max_seconds') * 1000);
    },
    getStatus: async () => {
      const client = new ProvisionerServiceClient(
        plan.provisioner,
        credentialsOf('provisioner'),
        serviceChannelOptions,
      );
      await callUnary(client.getStatus.bind(client), {}, { timeoutMs }).finally(() => client.close());
    },
  };
  const times = new Map(probeNames.map((name) => [name, new ProbeTimes(probes[name])]));
  for (const [index, probe] of [...times.values()].entries()) {
    // Stagger the probes so that they do not delay each other.
    setTimeout(() => setInterval(() => probe.probe(), everyMs), (index * everyMs) / probeNames.length);
  }
  createInterface({ input: process.stdin })
    .on('close', () => process.exit())
    .on('line', () => {
      const results = {
        times: Object.fromEntries([...times].map(([name, probe]) => [name, probe.take()])),
        watched: watch.take(),
        loopLagMs: Math.round(loopLagMs),
      };
      loopLagMs = 0;
      process.stdout.write(`${JSON.stringify(results)}\n`);
    });
  process.stdout.write('READY\n');
}

/** Runs a gRPC health check over a new connection, like a process supervisor. */
async function health(
  address: string,
  channelCredentials: ReturnType<typeof credentials.createInsecure>,
): Promise<void> {
  const client = new Client(address, channelCredentials, serviceChannelOptions);
  const raw = (bytes: Buffer) => bytes;
  try {
    const reply = await callUnary<Buffer, Buffer | undefined>(
      (request, metadata, options, callback) =>
        client.makeUnaryRequest(
          '/grpc.health.v1.Health/Check',
          raw,
          raw,
          request,
          metadata,
          options,
          callback,
        ),
      Buffer.of(),
      { timeoutMs },
    );
    // The encoded response with field 1 (status) set to SERVING.
    if (reply?.equals(Buffer.of(8, 1)) !== true) throw new Error('not serving');
  } finally {
    client.close();
  }
}

async function get(port: number, path: string): Promise<void> {
  const response = await fetch(`http://127.0.0.1:${port}${path}`, {
    headers: { connection: 'close' },
    signal: AbortSignal.timeout(timeoutMs),
  });
  await response.text();
  if (!response.ok) throw new Error(`${path} returned HTTP ${response.status}`);
}
