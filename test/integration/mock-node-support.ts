// Shared fixtures for the mock node's tests: the app on a free port, clients loaded from the .proto files,
// and a registry that records reports. Each is cleaned up when the test finishes.

import { randomUUID } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as grpc from '@grpc/grpc-js';
import { loadSync } from '@grpc/proto-loader';
import { expect, onTestFinished } from 'vitest';
import { createApp, type MockNodeApp } from '../../services/mock-node/app.ts';
import { parseFlags } from '../../services/mock-node/config.ts';
import { type Clock, systemClock } from '../../shared/async/clock.ts';
import type { Random } from '../../shared/async/random.ts';
import { learningNodeCredentials } from '../../shared/grpc/client/node-credentials.ts';
import { fromServiceError, type RpcError } from '../../shared/grpc/errors.ts';
import { newRunId } from '../../shared/model/identity.ts';
import { type Logger, silentLogger } from '../../shared/telemetry/logger.ts';
import { configurationDigest } from '../../shared/trust/digest.ts';
import { proof } from '../../shared/trust/proof.ts';

const protos = grpc.loadPackageDefinition(
  loadSync(['slipway/node/v1/node.proto', 'slipway/discovery/v1/registry.proto'], {
    includeDirs: [join(import.meta.dirname, '../../proto')],
    keepCase: true,
    longs: String,
    enums: String,
    defaults: true,
  }),
);

interface Packages {
  readonly slipway: {
    readonly node: { readonly v1: { readonly NodeAgentService: grpc.ServiceClientConstructor } };
    readonly discovery: { readonly v1: { readonly NodeRegistryService: grpc.ServiceClientConstructor } };
  };
}

const { slipway } = protos as unknown as Packages;

/** Options for `expect.poll`, with a generous timeout. */
export const pollOptions = { interval: 10, timeout: 20_000 };

/** A reply with the field names of the .proto file. */
export type Reply = Record<string, unknown>;

/** Creates a folder that is removed when the test finishes. */
export function temporaryFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'slipway-test-'));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

/** Returns a real clock whose timers are held back while `holdTimers` runs its action. */
export function holdableClock(): Clock & { holdTimers(action: () => Promise<void>): Promise<void> } {
  let held = Promise.resolve();
  return {
    ...systemClock,
    setTimer: (ms, callback) => {
      let isCancelled = false;
      const timer = systemClock.setTimer(ms, () => void held.then(() => isCancelled || callback()));
      return {
        cancel: () => {
          isCancelled = true;
          timer.cancel();
        },
      };
    },
    holdTimers: (action) => {
      const done = action();
      held = done.catch(() => {});
      return done;
    },
  };
}

export interface AppOptions {
  readonly flags?: readonly string[];
  readonly log?: Logger;
  readonly random?: Random;
  readonly clock?: Clock;
}

/** Starts the mock node on a free port and waits for its nodes. TLS and node keys are off unless `flags` enables them. */
export async function startMockNode({
  flags = [],
  log = silentLogger(),
  ...overrides
}: AppOptions = {}): Promise<MockNodeApp & { readonly port: number }> {
  const defaults = ['--tls-mode=insecure', '--listen=0.0.0.0:0', '--start-within=0s', '--down-time=20ms'];
  const key = flags.includes('--node-key') ? [] : ['--no-node-key'];
  const config =
    parseFlags([...defaults, ...key, ...flags], 'web-1.example.net') ?? expect.fail('unexpected --help');
  const app = await createApp(config, log, overrides);
  onTestFinished(() => app.stop());
  await expect.poll(() => app.swarm.started, pollOptions).toBe(true);
  return { ...app, port: Number(app.addresses.nodes?.split(':').at(-1)) };
}

/** The run ID and fence that a run's calls carry. */
export interface Run {
  readonly runId: string;
  readonly fence: bigint;
}

let lastFence = BigInt(Date.now());

export function newRun(): Run {
  lastFence += 1n;
  return { runId: newRunId(), fence: lastFence };
}

/** A client that calls one node as a provisioner does. */
export class NodeClient {
  readonly #client: grpc.Client;
  readonly #secret: string;
  /** Hex SHA-256 of the certificate that the node last presented. Empty without TLS. */
  certificateSha256 = '';

  constructor(address: string, secret = '', { tls = false } = {}) {
    const credentials = tls
      ? learningNodeCredentials((sha256) => {
          this.certificateSha256 = sha256;
        })
      : grpc.credentials.createInsecure();
    this.#client = new slipway.node.v1.NodeAgentService(address, credentials, {
      'grpc.use_local_subchannel_pool': 1,
      'grpc.max_send_message_length': -1,
      'grpc.initial_reconnect_backoff_ms': 20,
      'grpc.max_reconnect_backoff_ms': 20,
    });
    this.#secret = secret;
    onTestFinished(() => this.#client.close());
  }

  identify(): Promise<Reply> {
    return this.call('Identify', {}, new grpc.Metadata());
  }

  /** Calls Identify and returns the metadata for a call from the run. */
  async metadataFor(run: Run, changes: Readonly<Record<string, string>> = {}): Promise<grpc.Metadata> {
    const { identity, boot_id, challenge } = await this.identify();
    const metadata = new grpc.Metadata();
    const values = {
      'slipway-identity': String(identity),
      'slipway-boot': String(boot_id),
      'slipway-site': 'default',
      'slipway-provisioner': 'test',
      'slipway-run': run.runId,
      'slipway-fence': run.fence.toString(),
      'slipway-proof': proof({
        secret: this.#secret,
        identity: String(identity),
        runId: run.runId,
        challenge: challenge as Buffer,
        certificateSha256: this.certificateSha256,
      }),
      ...changes,
    };
    for (const [key, value] of Object.entries(values)) metadata.set(key, value);
    return metadata;
  }

  call(rpc: string, request: object, metadata: grpc.Metadata, timeoutMs = 5_000): Promise<Reply> {
    const method = Reflect.get(this.#client, rpc) as (...args: unknown[]) => grpc.ClientUnaryCall;
    return new Promise((resolve, reject) => {
      const deadline = Date.now() + timeoutMs;
      method.call(
        this.#client,
        request,
        metadata,
        { deadline },
        (error: grpc.ServiceError | null, reply: Reply) => {
          if (error === null) resolve(reply);
          else reject(fromServiceError(error));
        },
      );
    });
  }

  /** Makes a call from the run to the node's current boot. */
  async callAs(run: Run, rpc: string, request: object = {}): Promise<Reply> {
    return await this.call(rpc, request, await this.metadataFor(run));
  }

  /** Makes a call that must be refused, and returns its error. */
  async refusal(run: Run, rpc: string, request: object = {}): Promise<RpcError> {
    const call = this.callAs(run, rpc, request);
    return await call.then(
      () => expect.fail(`${rpc} was not refused`),
      (error: RpcError) => error,
    );
  }
}

/** A report with the field names of the .proto file. */
export type NodeReport = Reply & { readonly type: string; readonly identity: string };

/** A report's envelope as received, with its bearer token. */
export interface SentReport {
  readonly report: Buffer;
  readonly certificate: Buffer;
  readonly signature: Buffer;
  /** The `authorization` metadata. Empty if there is none. */
  readonly authorization: string;
}

export interface TestRegistry {
  readonly address: string;
  readonly reports: readonly NodeReport[];
  readonly sent: readonly SentReport[];
  /** The host:port of each connection that sent a report. */
  readonly peers: ReadonlySet<string>;
}

/** Starts a NodeRegistryService that requests the given report interval. */
export async function startRegistry(
  nextReportInMs = 10_000,
  credentials = grpc.ServerCredentials.createInsecure(),
): Promise<TestRegistry> {
  const reports: NodeReport[] = [];
  const sent: SentReport[] = [];
  const peers = new Set<string>();
  const types = loadSync('slipway/discovery/v1/registry.proto', {
    includeDirs: [join(import.meta.dirname, '../../proto')],
    keepCase: true,
    longs: String,
    enums: String,
    defaults: true,
  });
  const nodeReport = types['slipway.discovery.v1.NodeReport'] as unknown as {
    deserialize(bytes: Buffer): NodeReport;
  };
  const server = new grpc.Server();
  server.addService(slipway.discovery.v1.NodeRegistryService.service, {
    Report: (
      call: grpc.ServerUnaryCall<Omit<SentReport, 'authorization'>, unknown>,
      callback: grpc.sendUnaryData<unknown>,
    ) => {
      sent.push({ ...call.request, authorization: String(call.metadata.get('authorization')[0] ?? '') });
      reports.push(nodeReport.deserialize(call.request.report));
      peers.add(call.getPeer());
      const toDuration = (ms: number) => ({
        seconds: String(Math.floor(ms / 1000)),
        nanos: (ms % 1000) * 1e6,
      });
      callback(null, { lease_ttl: toDuration(30_000), next_report_in: toDuration(nextReportInMs) });
    },
  });
  const port = await new Promise<number>((resolve, reject) => {
    server.bindAsync('127.0.0.1:0', credentials, (error, bound) =>
      error === null ? resolve(bound) : reject(error),
    );
  });
  onTestFinished(() => server.forceShutdown());
  return { address: `127.0.0.1:${port}`, reports, sent, peers };
}

/** Returns a Configure request with these settings. Each request has unique content. */
export function configureRequest(settings: Readonly<Record<string, string>> = {}): Reply {
  return {
    configuration_json: JSON.stringify({ stamp: randomUUID(), ...settings }),
    action_policies: { 'a.policy': 'policy default deny\n' },
  };
}

/** Returns the expected digest of a request from {@link configureRequest}. */
export function digestOf(request: Reply): Buffer {
  return configurationDigest({
    configurationJson: String(request.configuration_json),
    keyPem: '',
    certificatePem: '',
    caPem: '',
    sslDir: '',
    nodeEcdhPublic: Buffer.of(),
    provisionerEcdhPublic: Buffer.of(),
    serverJwt: '',
    actionPolicies: request.action_policies as Record<string, string>,
    opaPolicies: {},
  });
}
