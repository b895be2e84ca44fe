// Tests that misbehaving subscribers do not block provisioning, other subscribers or shutdown, and are cleaned up.

import { type ClientHttp2Session, type ClientHttp2Stream, connect, constants } from 'node:http2';
import { type ServiceError, status } from '@grpc/grpc-js';
import { expect, onTestFinished, test } from 'vitest';
import type { Stack } from '../../cli/demo/launch/stack.ts';
import {
  EventType,
  type ProvisioningEventServiceClient,
  ProvisioningEventServiceService,
  WatchEventsRequest,
} from '../../shared/gen/slipway/provisioner/v1/events.ts';
import { untilConfirmed } from '../support/e2e/confirmed.ts';
import { eventsOf } from '../support/e2e/events-client.ts';
import { prepareKeylessStack, testHelper } from '../support/e2e/workspace.ts';

const fromTheStart = { start: { $case: 'earliest', value: {} }, filter: undefined } as const;

test('provisions nodes and shuts down despite subscribers that stall, never finish their request or cancel', async () => {
  const nodes = 50;
  // A provisioner that waited for its readers during the whole grace period would make the test time out.
  const stack = await prepareKeylessStack({
    nodes,
    helper: testHelper('stamped.sh'),
    provisioner: { shutdown_grace: '5m' },
  });
  await stack.start('discovery');
  await stack.start('provisioner');

  const stalled = openSession(stack, { initialWindowSize: 0 });
  for (let count = 0; count < 50; count++) openStream(stalled).end(message);
  const unfinished = openSession(stack);
  for (let count = 0; count < 20; count++) openStream(unfinished).write(message);
  const reader = new Reader(stack);
  await untilSubscribers(stack, 51);
  for (let round = 0; round < 3; round++) await openAndCancel(stack);
  await stack.start('mock-node');
  await untilConfirmed(stack, nodes, 60_000);
  await openAndCancel(stack);
  await untilSubscribers(stack, 51);
  await expect.poll(() => reader.confirmed).toBe(nodes);
  expect(reader.sequences).toEqual(reader.sequences.map((_, index) => index + 1));
  stalled.destroy();
  await untilSubscribers(stack, 1);

  const stalledAgain = openSession(stack, { initialWindowSize: 0 });
  for (let count = 0; count < 50; count++) openStream(stalledAgain).end(message);
  const readers = Array.from({ length: 20 }, () => new Reader(stack));
  await untilSubscribers(stack, 71);
  for (const { stream } of readers.slice(0, 10)) stream.pause();
  expect(await stack.end('provisioner')).toEqual({ code: 0, signal: null });
  for (const { ended } of [reader, ...readers.slice(10)]) expect(await ended).toBe(status.UNAVAILABLE);
});

/** A well-behaved subscriber that records the events it receives. */
class Reader {
  readonly stream: ReturnType<ProvisioningEventServiceClient['watchEvents']>;
  readonly sequences: number[] = [];
  confirmed = 0;
  /** Resolves with the watch's final status code. */
  readonly ended: Promise<number>;

  constructor(stack: Stack) {
    this.stream = eventsOf(stack).watchEvents(fromTheStart);
    this.ended = new Promise((resolve) => {
      this.stream.on('error', ({ code }: ServiceError) => resolve(code));
    });
    this.stream.on('data', ({ message: received }) => {
      if (received?.$case !== 'events') return;
      for (const { sequence, type } of received.value.events) {
        this.sequences.push(Number(sequence));
        if (type === EventType.NODE_CONFIRMED) this.confirmed += 1;
      }
    });
  }
}

const { path } = ProvisioningEventServiceService.watchEvents;

/** A WatchEvents request from the oldest event, with gRPC framing. */
const message = (() => {
  const request = WatchEventsRequest.encode(fromTheStart).finish();
  const header = Buffer.alloc(5);
  header.writeUInt32BE(request.length, 1);
  return Buffer.concat([header, request]);
})();

function openSession(stack: Stack, settings = {}): ClientHttp2Session {
  const session = connect(`http://127.0.0.1:${stack.ports.provisioner}`, { settings });
  session.on('error', () => {});
  onTestFinished(() => session.destroy());
  return session;
}

/** Opens a WatchEvents stream without sending the request. */
function openStream(session: ClientHttp2Session): ClientHttp2Stream {
  const stream = session.request({
    ':method': 'POST',
    ':path': path,
    'content-type': 'application/grpc',
    te: 'trailers',
  });
  stream.on('error', () => {});
  return stream;
}

/** Opens 90 watches. Cancels half before the response headers arrive and half after. */
async function openAndCancel(stack: Stack): Promise<void> {
  const session = openSession(stack);
  const streams = Array.from({ length: 90 }, () => openStream(session));
  for (const stream of streams) stream.end(message);
  const [early, late] = [streams.slice(45), streams.slice(0, 45)];
  for (const stream of early) stream.close(constants.NGHTTP2_CANCEL);
  const answered = late.map((stream) => new Promise((resolve) => stream.once('response', resolve)));
  await Promise.all(answered);
  for (const stream of late) stream.close(constants.NGHTTP2_CANCEL);
  session.destroy();
}

/** Waits until exactly `count` watches are open. */
async function untilSubscribers(stack: Stack, count: number): Promise<void> {
  const open = async () =>
    (await stack.metrics('provisioner'))?.sum('slipway_provisioner_events_subscribers');
  await expect.poll(open, { timeout: 20_000 }).toBe(count);
}
