// A subscriber that keeps moving to a random member of the cluster, and resumes there from its last position.

import { randomInt } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import { onTestFinished } from 'vitest';
import type { Stack } from '../../../cli/demo/launch/stack.ts';
import {
  type Event,
  type Gap,
  type LogPosition,
  ProvisioningEventServiceClient,
  type WatchEventsRequest,
  type WatchEventsResponse,
} from '../../../shared/gen/slipway/provisioner/v1/events.ts';
import { type ClusterMember, clientAs } from '../../support/e2e/cluster.ts';

export class RoamingSubscriber {
  /** Everything received, without any deduplication. */
  readonly events: Event[] = [];
  readonly gaps: Gap[] = [];
  readonly logIds = new Set<string>();
  /** The members that have delivered events. */
  readonly sources = new Set<string>();
  #position: LogPosition | undefined;
  #isStopped = false;

  /** Starts at the earliest event, and stops after the test. */
  constructor(stack: Stack, members: readonly ClusterMember[]) {
    const ended = this.#roam(stack, members);
    onTestFinished(() => {
      this.#isStopped = true;
      return ended;
    });
  }

  async #roam(stack: Stack, members: readonly ClusterMember[]): Promise<void> {
    while (!this.#isStopped) {
      const member = members[randomInt(members.length)];
      if (member === undefined) return;
      const client = clientAs('viewer', ProvisioningEventServiceClient, stack, member);
      const start: WatchEventsRequest['start'] = this.#position
        ? { $case: 'after', value: this.#position }
        : { $case: 'earliest', value: {} };
      const stream = client.watchEvents({ start, filter: undefined });
      const receive = (response: WatchEventsResponse) => this.#receive(response, member.name);
      // A member that is down or cut off fails the call. The next one continues from the same position.
      stream.on('data', receive).on('error', () => {});
      await delay(randomInt(100, 1_000));
      stream.off('data', receive).cancel();
      client.close();
    }
  }

  #receive({ message }: WatchEventsResponse, source: string): void {
    if (message?.$case === 'gap') {
      this.gaps.push(message.value);
      this.#position = { logId: message.value.logId, sequence: message.value.last };
    }
    if (message?.$case !== 'events') return;
    const { logId, events } = message.value;
    this.events.push(...events);
    this.logIds.add(logId);
    this.sources.add(source);
    this.#position = { logId, sequence: events.at(-1)?.sequence ?? 0n };
  }
}
