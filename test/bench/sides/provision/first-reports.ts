// Reads the time of each node's first report from discovery's events. They are read afterwards, so that the provisioner
// is the only watcher during the measurement.

import type { Stack } from '../../../../cli/demo/launch/stack.ts';
import {
  NodeDiscoveryServiceClient,
  NodeEventType,
  type Position,
  type WatchNodesResponse,
} from '../../../../shared/gen/slipway/discovery/v1/discovery.ts';
import { withClient } from './connections.ts';

/** Returns the current position in discovery's event stream. */
export async function currentPosition(stack: Stack, tls: boolean): Promise<Position | undefined> {
  return (await watchUntilSynced(stack, tls, undefined, () => {})).position;
}

/** Returns the Unix time in milliseconds of each node's first STARTUP report after `since`, by identity. */
export async function firstReports(
  stack: Stack,
  tls: boolean,
  since: Position | undefined,
): Promise<Map<string, number>> {
  const times = new Map<string, number>();
  await watchUntilSynced(stack, tls, since, ({ message }) => {
    if (message?.$case !== 'event') return;
    const { type, node, time } = message.value;
    if (type !== NodeEventType.STARTUP || node === undefined || times.has(node.identity)) return;
    times.set(node.identity, time?.getTime() ?? Number.NaN);
  });
  return times;
}

function watchUntilSynced(
  stack: Stack,
  tls: boolean,
  resume: Position | undefined,
  onMessage: (message: WatchNodesResponse) => void,
) {
  return withClient(NodeDiscoveryServiceClient, stack, 'discovery', tls, (client) => {
    return new Promise<{ readonly position: Position | undefined }>((resolve, reject) => {
      const stream = client.watchNodes({ resume, filter: undefined });
      stream.on('error', reject);
      stream.on('data', (response: WatchNodesResponse) => {
        if (response.message?.$case === 'synced') {
          resolve(response.message.value);
          stream.cancel();
        } else onMessage(response);
      });
    });
  });
}
