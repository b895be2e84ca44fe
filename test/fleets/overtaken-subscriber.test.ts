// Tests a stalled subscriber whose unread events are removed by retention.

import { expect, test } from 'vitest';
import { GapReason, type WatchEventsResponse } from '../../shared/gen/slipway/provisioner/v1/events.js';
import { untilConfirmed } from '../support/e2e/confirmed.js';
import { eventsOf } from '../support/e2e/events-client.js';
import { prepareStack } from '../support/e2e/workspace.js';
import { size } from './sizes.js';
import { wholeLog } from './subscribers/whole-log.js';

/** The events of a smaller fleet may all fit into the stream's buffers. */
const nodes = Math.max(1_000, size('FLEET_NODES', 1_000));
const timeoutMs = 240_000;

test('a stalled subscriber receives a gap for the events that retention removed, and then continues', {
  timeout: timeoutMs + 60_000,
}, async () => {
  const stack = await prepareStack({
    nodes,
    provisioner: { events: { max_count: 2 * nodes } },
  });
  await stack.start('discovery');
  await stack.start('provisioner');
  const client = eventsOf(stack);
  const received: number[] = [];
  const gaps: {
    readonly first: number;
    readonly last: number;
    readonly reason: number;
    readonly at: number;
  }[] = [];
  const stream = client.watchEvents({ start: { $case: 'earliest', value: {} }, filter: undefined });
  stream.on('error', () => {});
  stream.on('data', ({ message }: WatchEventsResponse) => {
    if (message?.$case === 'events') {
      received.push(...message.value.events.map(({ sequence }) => Number(sequence)));
      if (gaps.length === 0) stream.pause();
    } else if (message?.$case === 'gap') {
      const { first, last, reason } = message.value;
      gaps.push({ first: Number(first), last: Number(last), reason, at: received.length });
    }
  });
  await stack.start('mock-node');
  await untilConfirmed(stack, nodes, timeoutMs);

  const log = await wholeLog(client);
  const [oldest, newest] = [log.events.at(0), log.events.at(-1)].map((event) => Number(event?.sequence));
  const resume = () => {
    stream.resume();
    return received.at(-1);
  };
  await expect.poll(resume, { timeout: 30_000 }).toBeGreaterThanOrEqual(newest ?? 0);
  stream.cancel();
  expect(gaps).toHaveLength(1);
  const [gap] = gaps;
  const [before, after] = [received.slice(0, gap?.at), received.slice(gap?.at)];
  process.stdout.write(`read ${before.length}, gap ${gap?.first} to ${gap?.last}, then ${after.length}\n`);
  expect(gap).toMatchObject({ first: before.length + 1, reason: GapReason.RETENTION });
  // Retention may have removed more events between the listing and the gap.
  expect(gap?.last).toBeGreaterThanOrEqual((oldest ?? 0) - 1);
  expect(before).toEqual(before.map((_, index) => index + 1));
  expect(after).toEqual(after.map((_, index) => (gap?.last ?? 0) + 1 + index));
  expect(received.length).toBeLessThan(newest ?? 0);
});
