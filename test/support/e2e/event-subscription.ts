// Subscribes to a stack's events from the oldest, and checks that no sequence number is missing or repeated.

import { onTestFinished } from 'vitest';
import type { Stack } from '../../../cli/demo/launch/stack.ts';
import type { GapReason, WatchEventsResponse } from '../../../shared/gen/slipway/provisioner/v1/events.ts';
import { eventsOf } from './events-client.ts';

/** An inclusive range of sequence numbers that was reported as a gap. */
export interface ReceivedGap {
  readonly first: number;
  readonly last: number;
  readonly reason: GapReason;
}

export interface Subscription {
  /** The last sequence number received, in an event or a gap. */
  readonly last: number;
  readonly gaps: readonly ReceivedGap[];
  /** The first problem found, or empty. */
  readonly fault: string;
}

/** Subscribes to a stack until the test or the stream ends. The result is updated in place. */
export function subscribe(stack: Stack): Subscription {
  const gaps: ReceivedGap[] = [];
  const subscription = { last: 0, gaps, fault: '' };
  const advance = (first: number, last: number) => {
    if (first !== subscription.last + 1) subscription.fault ||= `${first} came after ${subscription.last}`;
    subscription.last = last;
  };
  const stream = eventsOf(stack).watchEvents({ start: { $case: 'earliest', value: {} }, filter: undefined });
  onTestFinished(() => stream.cancel());
  stream.on('error', (error) => {
    subscription.fault ||= `the stream ended: ${error.message}`;
  });
  stream.on('data', ({ message }: WatchEventsResponse) => {
    if (message?.$case === 'events') {
      for (const { sequence } of message.value.events) advance(Number(sequence), Number(sequence));
    } else if (message?.$case === 'gap') {
      const gap = { ...message.value, first: Number(message.value.first), last: Number(message.value.last) };
      gaps.push(gap);
      advance(gap.first, gap.last);
    }
  });
  return subscription;
}
