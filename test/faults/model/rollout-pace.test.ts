// Rolls an update over a large fleet on the fake clock, with the real rollout engine and discovery. An update is modelled
// as 3 s of work that needs the node's stream. ROLLOUT_NODES sets the size.

import { expect, test } from 'vitest';
import { size } from '../../fleets/sizes.ts';
import { type PaceOptions, PaceSite } from '../../support/harnesses/rollout-pace-harness.ts';

const count = size('ROLLOUT_NODES', 3_000);
const timeout = Math.max(600_000, count * 50);

async function expectPace(options: PaceOptions, batchSize: number, maxSeconds: number): Promise<PaceSite> {
  const site = await PaceSite.start(options);
  const seconds = await site.update([site.names], batchSize, maxSeconds);
  const written = Math.round(site.writtenBytes / 2 ** 20);
  process.stdout.write(
    `${options.nodes} nodes took ${Math.round(seconds / 60)} simulated minutes, and wrote ${written} MiB\n`,
  );
  return site;
}

test.each([
  ['spread evenly', (index: number) => index % 12 < 5],
  ['sorted last', (index: number) => index < (count * 5) / 12],
])(`updates ${count} nodes in time if those without a stream are %s`, { timeout }, async (_, keepsOpen) => {
  // Two hours for 12,000 nodes.
  const site = await expectPace({ nodes: count, keepsOpen }, 10, count * 0.6);
  expect(site.withoutStream).toBe((count * 7) / 12);
  expect(site.mostAtOnce).toBe(10);
});

test(`updates ${count} nodes within twelve hours with the sizing guide's settings`, { timeout }, async () => {
  const options: PaceOptions = {
    nodes: count,
    instances: size('ROLLOUT_INSTANCES', Math.ceil(count / 50_000)),
    settings: { check_in_interval: '30m' },
    keepsOpen: (index) => index % 10 === 3,
  };
  await expectPace(options, 100, 12 * 3_600);
});

test('calls in every node at once if the instances have room', { timeout }, async () => {
  const site = await PaceSite.start({ nodes: 3_000, instances: 2 });
  // One check-in interval, with its jitter and the time between probes.
  await site.update([site.names], 1_000, 400);
});

test.each([
  ['one rollout', 1],
  ['two rollouts', 2],
])('counts no node as absent while it waits for a stream, with %s', { timeout }, async (_, rollouts) => {
  const site = await PaceSite.start({ nodes: 40, settings: { max_streams: 4 } });
  site.occupyStreams(4, 1_500);
  const selections = Array.from({ length: rollouts }, (_, part) =>
    site.names.filter((_, index) => index % rollouts === part),
  );
  expect(await site.update(selections, 10, 3_600)).toBeGreaterThan(1_500);
});

test('waits for the next check-in of the nodes of an instance that has left', {
  timeout,
}, async () => {
  const site = await PaceSite.start({ nodes: 200, instances: 2, settings: { check_in_interval: '30m' } });
  await site.removeInstance();
  await site.update([site.names], 10, 3 * 3_600);
});
