// Runs many subscribers in one process. Readers measure event lag, and stalled subscribers stop after one message.
//
//   subscriber-pool.ts HOST:PORT READERS STALLED [CERTIFICATES]
//
// Prints READY once all are watching, then a LagReport as JSON for each line of input. The line RESET also
// clears the lag histogram. Connections are insecure unless a certificate folder is given.

import { createInterface } from 'node:readline';
import { BinaryReader } from '@bufbuild/protobuf/wire';
import { type ChannelCredentials, Client, credentials } from '@grpc/grpc-js';
import {
  ProvisioningEventServiceService,
  WatchEventsRequest,
} from '../../../shared/gen/slipway/provisioner/v1/events.ts';
import { serviceChannelOptions } from '../../../shared/grpc/client/channel.ts';
import { serviceCredentials } from '../../../shared/grpc/client/service-credentials.ts';
import { operatorFiles } from '../../bench/sides/provision/connections.ts';

export interface LagReport {
  /** The number of events that each reader received. */
  readonly counts: readonly number[];
  /** Quantiles of the time from an event to its receipt, in milliseconds. */
  readonly p50: number;
  readonly p99: number;
  readonly max: number;
}

const maxLagMs = 60_000;

/** A histogram of event counts, indexed by lag in milliseconds. */
const lags = new Uint32Array(maxLagMs + 1);

if (process.argv.length > 3) await start(process.argv.slice(2));

async function start([address = '', readers = '', stalled = '', certificates]: string[]): Promise<void> {
  const channelCredentials =
    certificates === undefined
      ? credentials.createInsecure()
      : serviceCredentials(await operatorFiles(certificates), 'provisioner');
  const counts = Array.from({ length: Number(readers) }, () => 0);
  let watching = 0;
  const onWatching = () => {
    watching += 1;
    if (watching === Number(readers) + Number(stalled)) process.stdout.write('READY\n');
  };
  for (const index of counts.keys()) {
    let first = true;
    const stream = watch(address, channelCredentials);
    stream.on('data', (message: Buffer) => {
      if (first) onWatching();
      first = false;
      counts[index] = (counts[index] ?? 0) + recordLag(message, Date.now());
    });
  }
  for (let index = 0; index < Number(stalled); index++) {
    const stream = watch(address, channelCredentials);
    stream.once('data', () => {
      stream.pause();
      onWatching();
    });
  }
  createInterface({ input: process.stdin })
    .on('close', () => process.exit())
    .on('line', (line) => {
      const lagReport: LagReport = { counts, p50: quantile(0.5), p99: quantile(0.99), max: quantile(1) };
      process.stdout.write(`${JSON.stringify(lagReport)}\n`);
      if (line === 'RESET') lags.fill(0);
    });
}

function watch(address: string, channelCredentials: ChannelCredentials) {
  const client = new Client(address, channelCredentials, serviceChannelOptions);
  const { path, requestSerialize } = ProvisioningEventServiceService.watchEvents;
  const request = WatchEventsRequest.fromPartial({});
  const stream = client.makeServerStreamRequest(path, requestSerialize, (bytes) => bytes, request);
  stream.on('error', (error) => process.stderr.write(`${error.message}\n`));
  return stream;
}

/** Records the oldest event's lag for all events in a message, and returns their count. Decodes only that timestamp. */
function recordLag(message: Buffer, now: number): number {
  const reader = new BinaryReader(message);
  // Field 1 is a batch of events. Bookmarks and gaps use other fields.
  if (reader.uint32() !== tag(1)) return 0;
  reader.uint32();
  let count = 0;
  let lag = 0;
  while (reader.pos < reader.len) {
    const field = reader.uint32();
    const end = reader.uint32() + reader.pos;
    if (field === tag(2)) {
      if (count === 0) lag = Math.round(Math.min(Math.max(now - timeOf(reader, end), 0), maxLagMs));
      count += 1;
    }
    reader.pos = end;
  }
  lags[lag] = (lags[lag] ?? 0) + count;
  return count;
}

/** Reads an event's time, which is field 3, as Unix milliseconds. */
function timeOf(reader: BinaryReader, end: number): number {
  while (reader.pos < end) {
    const field = reader.uint32();
    if (field === tag(3)) {
      reader.uint32();
      reader.uint32();
      const seconds = Number(reader.int64());
      return seconds * 1000 + (reader.uint32() === 16 ? reader.int32() / 1e6 : 0);
    }
    reader.skip(field & 7);
  }
  return 0;
}

function tag(field: number): number {
  return (field << 3) | 2;
}

function quantile(share: number): number {
  const total = lags.reduce((sum, count) => sum + count, 0);
  let seen = 0;
  for (const [lag, count] of lags.entries()) {
    seen += count;
    if (count > 0 && seen >= total * share) return lag;
  }
  return 0;
}
