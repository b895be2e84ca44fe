// Starts cluster members inside the test process, and subscribes to their events.

import { credentials } from '@grpc/grpc-js';
import { onTestFinished } from 'vitest';
import type { ProvisionerApp } from '../../../services/provisioner/app.ts';
import {
  type Event,
  GapReason,
  type LogPosition,
  ProvisioningEventServiceClient,
  type WatchEventsResponse,
} from '../../../shared/gen/slipway/provisioner/v1/events.ts';
import { Site, startDiscovery } from '../../integration/provisioner-support.ts';
import { slipway } from '../fakes/fake-terminal.ts';

export interface TestMember {
  readonly app: ProvisionerApp;
  readonly site: Site;
  /** Runs a `slipway` command against this member. */
  run(...args: readonly string[]): ReturnType<typeof slipway>;
}

/** Starts a member of site "lab" until the test ends. By default it watches a discovery service without nodes. */
export async function startMember(
  url: string,
  name: string,
  settings: Readonly<Record<string, unknown>> = {},
): Promise<TestMember> {
  const site = new Site();
  const { address } = await startDiscovery();
  const app = await site.start([address], { site: 'lab', cluster: { url, name }, ...settings });
  const run = (...args: readonly string[]) =>
    slipway([...args, '--insecure', '--provisioner', app.addresses.api ?? '']);
  return { app, site, run };
}

export interface Follower {
  /** `LOG_ID:SEQUENCE` for each event, and `REASON LOG_ID:FIRST` for each gap. */
  readonly received: readonly string[];
  readonly events: readonly Event[];
}

/** Watches until the test ends. After an error, it resumes from its position at the next member. */
export function follow(members: readonly TestMember[], from?: LogPosition): Follower {
  const received: string[] = [];
  const events: Event[] = [];
  let position = from;
  let stop = () => {};
  const connect = (attempt: number) => {
    const address = members[attempt % members.length]?.app.addresses.api ?? '';
    const client = new ProvisioningEventServiceClient(address, credentials.createInsecure());
    const start = position
      ? ({ $case: 'after', value: position } as const)
      : ({ $case: 'earliest', value: {} } as const);
    const stream = client.watchEvents({ start, filter: undefined });
    let retry: NodeJS.Timeout | undefined;
    let isStopped = false;
    stop = () => {
      isStopped = true;
      clearTimeout(retry);
      stream.cancel();
    };
    stream.on('error', () => {
      client.close();
      if (!isStopped) retry = setTimeout(() => connect(attempt + 1), 100);
    });
    stream.on('data', ({ message }: WatchEventsResponse) => {
      if (message?.$case === 'bookmark') position = message.value.position;
      if (message?.$case === 'gap') {
        const { reason, logId, first } = message.value;
        received.push(
          `${Object.entries(GapReason).find(([, value]) => value === reason)?.[0]} ${logId}:${first}`,
        );
      }
      if (message?.$case !== 'events') return;
      for (const event of message.value.events) {
        position = { logId: message.value.logId, sequence: event.sequence };
        received.push(`${position.logId}:${position.sequence}`);
        events.push(event);
      }
    });
  };
  connect(0);
  onTestFinished(() => stop());
  return { received, events };
}
