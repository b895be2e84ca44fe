// A subscriber process that resumes from its journal and reconnects after errors.
//
//   recording-subscriber.ts HOST:PORT FILE CERTIFICATES

import { appendFileSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { credentials, type ServiceError } from '@grpc/grpc-js';
import {
  ProvisioningEventServiceClient,
  type WatchEventsResponse,
} from '../../../shared/gen/slipway/provisioner/v1/events.ts';
import { serviceChannelOptions } from '../../../shared/grpc/client/channel.ts';
import { dropPartialLine, type Line, positionOf, readJournal } from './journal.ts';

const [address = '', file = '', certificates = ''] = process.argv.slice(2);

dropPartialLine(file);
let position = positionOf(readJournal(file));
const read = (name: string) => readFileSync(join(certificates, `${name}.pem`));
const client = new ProvisioningEventServiceClient(
  address,
  credentials.createSsl(read('ca'), read('viewer-key'), read('viewer')),
  { ...serviceChannelOptions, 'grpc.ssl_target_name_override': 'localhost' },
);
watch();

function watch(): void {
  const start =
    position === undefined
      ? ({ $case: 'earliest', value: {} } as const)
      : ({
          $case: 'after',
          value: { logId: position.logId, sequence: BigInt(position.sequence) },
        } as const);
  const stream = client.watchEvents({ start, filter: undefined });
  stream.on('data', (message: WatchEventsResponse) => onMessage(message));
  stream.on('error', (error: ServiceError) => {
    process.stderr.write(`${error.message}\n`);
    setTimeout(watch, 100);
  });
}

function onMessage({ message }: WatchEventsResponse): void {
  if (message?.$case === 'events') {
    const { logId, events } = message.value;
    write({
      kind: 'EVENTS',
      logId,
      events: events.map(({ sequence, id }) => ({ sequence: Number(sequence), id })),
    });
  } else if (message?.$case === 'gap') {
    const { logId, first, last, reason } = message.value;
    write({ kind: 'GAP', logId, first: Number(first), last: Number(last), reason });
  }
}

function write(line: Line): void {
  appendFileSync(file, `${JSON.stringify(line)}\n`);
  // The test waits for this output before it kills the process.
  process.stdout.write(`${line.kind}\n`);
  position = positionOf([line]) ?? position;
}
