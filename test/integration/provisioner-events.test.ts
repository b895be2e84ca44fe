// Tests the event stream of a running provisioner.

import { status } from '@grpc/grpc-js';
import { expect, it } from 'vitest';
import { eventsClient } from './events-support.ts';
import { metric, Site, sighting, startDiscovery, startNodes } from './provisioner-support.ts';

it('a subscriber receives every event of a run, and resumes after a provisioner restart', async () => {
  const [site, discovery, nodes] = [new Site(), await startDiscovery(), await startNodes()];
  const node = nodes.add('a.example.net');
  const first = await site.start([discovery.address]);
  const watch = eventsClient(first.addresses.api ?? '').watch({ start: 'earliest', earliest: {} });
  await watch.count(1);
  expect(await metric(first, 'events_subscribers')).toBe(1);
  await discovery.watched(1);
  discovery.send(sighting(nodes, node));
  const received = await watch.until('EVENT_TYPE_RUN_FINISHED');
  await first.stop();
  expect(await watch.ended).toMatchObject({ code: status.UNAVAILABLE });

  expect(received.map(({ sequence }) => sequence)).toEqual(received.map((_, index) => index + 1));
  expect(received.map(({ type, identity }) => `${type} ${identity}`)).toEqual([
    'EVENT_TYPE_HOST_QUEUED a.example.net',
    'EVENT_TYPE_RUN_STARTED a.example.net',
    ...Array.from({ length: received.length - 3 }, () => 'EVENT_TYPE_STEP_COMPLETED a.example.net'),
    'EVENT_TYPE_RUN_FINISHED a.example.net',
  ]);
  expect(new Set(received.slice(1).map(({ run_id }) => run_id)).size).toBe(1);

  const second = await site.start([discovery.address]);
  await discovery.watched(2);
  // The hold of the first boot survives the restart, so only a new boot is run.
  node.bootNumber += 1;
  discovery.send(sighting(nodes, node));
  const { log_id, last } = watch.position();
  const after = { log_id, sequence: last };
  const resumed = eventsClient(second.addresses.api ?? '').watch({ start: 'after', after });
  const again = await resumed.until('EVENT_TYPE_RUN_FINISHED');
  expect(again[0]).toMatchObject({ sequence: last + 1, type: 'EVENT_TYPE_HOST_QUEUED' });
  expect(resumed.summaries.filter((word) => word.startsWith('GAP'))).toEqual([]);
});
