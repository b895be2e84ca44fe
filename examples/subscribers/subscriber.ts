#!/usr/bin/env node
// Follows the provisioner's events, and resumes from a saved position after any interruption:
//   subscriber.ts [HOST:PORT [POSITION_FILE]]
// Set SLIPWAY_TLS_CA, SLIPWAY_TLS_CERT and SLIPWAY_TLS_KEY, or SLIPWAY_TLS_MODE=insecure.

import { closeSync, existsSync, fsyncSync, openSync, readFileSync, renameSync, writeSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { credentials, loadPackageDefinition, type ServiceClientConstructor, status } from '@grpc/grpc-js';
import { loadSync } from '@grpc/proto-loader';

const [address = '127.0.0.1:7420', positionFile = 'position.json'] = process.argv.slice(2);

/** Processes one event. An event can be redelivered after a crash; deduplicate by its id. */
function handle({ sequence, type, identity, run_finished: run }: Event): void {
  printLine([sequence, type, identity, run ? `${run.outcome} ${run.reason}` : ''].join(' ').trim());
}

/** Reports lost events. Use ListHosts and GetHost to recover the current state. */
function missed({ first, last, log_id, reason }: Gap): void {
  printLine(`missed ${first} to ${last || 'its end'} of log ${log_id}: ${reason}`);
}

/** Saves the position atomically, so that a crash leaves either the old or the new one. */
function save(position: Position): void {
  const file = openSync(`${positionFile}.new`, 'w');
  writeSync(file, JSON.stringify(position));
  fsyncSync(file);
  closeSync(file);
  renameSync(`${positionFile}.new`, positionFile);
}

async function follow(client: Client): Promise<void> {
  const start = existsSync(positionFile)
    ? { after: JSON.parse(readFileSync(positionFile, 'utf8')) }
    : { earliest: {} };
  for await (const { events: batch, gap, bookmark } of client.WatchEvents(start)) {
    if (batch) {
      for (const event of batch.events) handle(event);
      save({ log_id: batch.log_id, sequence: batch.events.at(-1)?.sequence ?? 0 });
    } else if (gap) {
      missed(gap);
      // After LOG_REPLACED, the next bookmark gives the position in the new log.
      if (gap.reason !== 'GAP_REASON_LOG_REPLACED') save({ log_id: gap.log_id, sequence: gap.last });
    } else if (bookmark) save(bookmark.position);
  }
}

/** Status codes that a retry cannot fix. */
const fatalCodes = new Set([
  status.INVALID_ARGUMENT,
  status.OUT_OF_RANGE,
  status.UNAUTHENTICATED,
  status.PERMISSION_DENIED,
]);

const client = connect();
for (;;) {
  try {
    await follow(client);
  } catch (error) {
    const { code, details } = error as { readonly code: status; readonly details?: string };
    if (details === undefined) throw error;
    process.stderr.write(`${details}${fatalCodes.has(code) ? '' : '; trying again'}\n`);
    if (fatalCodes.has(code)) process.exit(1);
  }
  await new Promise((resolve) => setTimeout(resolve, 1000));
}

function connect(): Client {
  const loaded: unknown = loadPackageDefinition(
    loadSync('slipway/provisioner/v1/events.proto', {
      includeDirs: [fileURLToPath(new URL('../../proto', import.meta.url))],
      keepCase: true,
      enums: String,
      longs: Number,
    }),
  );
  const { slipway } = loaded as Loaded;
  const { env } = process;
  const [ca, key, cert] = [env.SLIPWAY_TLS_CA, env.SLIPWAY_TLS_KEY, env.SLIPWAY_TLS_CERT].map(
    (file) => file && readFileSync(file),
  );
  const channel =
    env.SLIPWAY_TLS_MODE === 'insecure'
      ? credentials.createInsecure()
      : credentials.createSsl(ca || null, key || null, cert || null);
  // Keepalive detects a dead provisioner; without it, the stream would hang.
  const options = { 'grpc.keepalive_time_ms': 20_000, 'grpc.keepalive_timeout_ms': 10_000 };
  const service: unknown = new slipway.provisioner.v1.ProvisioningEventService(address, channel, options);
  return service as Client;
}

function printLine(line: string): void {
  process.stdout.write(`${line}\n`);
}

// The subset of proto/slipway/provisioner/v1/events.proto that this example uses.

interface Position {
  readonly log_id: string;
  readonly sequence: number;
}

interface Event {
  readonly sequence: number;
  readonly type: string;
  readonly identity: string;
  readonly run_finished?: { readonly outcome: string; readonly reason: string };
}

interface Gap {
  readonly log_id: string;
  readonly first: number;
  readonly last: number;
  readonly reason: string;
}

interface Client {
  WatchEvents(request: object): AsyncIterable<{
    readonly events?: { readonly log_id: string; readonly events: readonly Event[] };
    readonly gap?: Gap;
    readonly bookmark?: { readonly position: Position };
  }>;
}

interface Loaded {
  readonly slipway: {
    readonly provisioner: { readonly v1: { readonly ProvisioningEventService: ServiceClientConstructor } };
  };
}
