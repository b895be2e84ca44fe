// Tests that no kind of outage counts as the silence of an ephemeral node.

import { randomUUID } from 'node:crypto';
import { expect, test } from 'vitest';
import type { DatabaseHealth } from '../../../../services/provisioner/state/store/database-health.ts';
import { dayMs, EphemeralSite, hourMs, minuteMs } from './site.ts';

type Database = { -readonly [Key in keyof DatabaseHealth]: DatabaseHealth[Key] };

/** Begins an outage of the given length, and returns the function that ends it, if it needs one. */
type Outage = (site: EphemeralSite, ms: number, database: Database) => (() => void) | undefined;

const outages: readonly [string, Outage][] = [
  ['the provisioner is down', ({ simulation }, ms) => void simulation.crashProvisioner(ms)],
  ['discovery is down', ({ simulation }, ms) => void simulation.crashDiscovery(ms)],
  [
    'no node can reach the site',
    (site) => {
      site.cutOff(() => true);
      return () => site.cutOff(() => false);
    },
  ],
  [
    'one of two discovery instances is unreachable',
    ({ simulation }) => {
      simulation.deadAddress = 'b:7412';
      simulation.discovery?.breakWatches();
      return () => {
        simulation.deadAddress = '';
      };
    },
  ],
  [
    'the database is down',
    (_site, _ms, database) => {
      database.outage = 'connection refused';
      return () => {
        database.outage = undefined;
      };
    },
  ],
  [
    'the site is paused',
    ({ simulation }) => {
      simulation.pause();
      return () => simulation.resume();
    },
  ],
];

async function expectNoSilence(begin: Outage, ms: number): Promise<void> {
  const database: Database = { outage: undefined, outages: 0, onOutageChange: () => {} };
  const site = await EphemeralSite.open({ database, settings: { discovery: ['a:7412', 'b:7412'] } });
  const { simulation } = site;
  await site.confirmed('live', await site.token({ ephemeralSeconds: 60 }));
  const gone = await site.confirmed('gone', await site.token({ ephemeralSeconds: 3 * 3_600 }));
  await simulation.advance(20 * minuteMs);
  gone.vanish();
  const end = begin(site, ms, database);
  await simulation.advance(ms);
  end?.();
  expect(await site.forgotten('gone', 4 * hourMs)).toBeGreaterThan(170);
  expect(site.changes('live')).toEqual(['ENROLLED']);
}

test.each(outages)('counts no silence while %s', (_, begin) => expectNoSilence(begin, 4 * hourMs));

test.for(outages)('forgets no live node if %s for a week', { tags: 'extended' }, ([, begin]) =>
  expectNoSilence(begin, 7 * dayMs),
);

test('keeps a node that reports often through short outages between the check-ins of others', async () => {
  const site = await EphemeralSite.open();
  await site.simulation.advance(20 * minuteMs);
  await site.confirmed('live', await site.token({ ephemeralSeconds: 60 }));
  for (let round = 0; round < 3; round++) {
    site.cutOff(() => true);
    await site.simulation.advance(4 * minuteMs);
    site.cutOff(() => false);
    await site.simulation.advance(minuteMs);
  }
  expect(site.changes('live')).toEqual(['ENROLLED']);
});

test('keeps a live node although the provisioner misses each of its check-ins', async () => {
  const site = await EphemeralSite.open();
  await site.confirmed('live');
  site.cutOff((identity) => identity === 'live');
  for (let round = 0; round < 5; round++) {
    await site.simulation.advance(round === 0 ? 0 : hourMs);
    site.simulation.crashDiscovery();
  }
  expect(site.changes('live')).toEqual(['ENROLLED']);
});

test.each([365 * dayMs, -365 * dayMs])('ignores a clock that jumps by %i ms', async (offsetMs) => {
  const site = await EphemeralSite.open();
  const [gone] = [await site.confirmed('gone'), await site.confirmed('live')];
  gone.vanish();
  site.simulation.clockOffsetMs = offsetMs;
  expect(await site.forgotten('gone', 40 * minuteMs)).toBeGreaterThan(28);
  expect(site.changes('live')).toEqual(['ENROLLED']);
});

test('adds up the silence of several days although the site restarts daily', async () => {
  const site = await EphemeralSite.open();
  (await site.confirmed('gone', await site.token({ ephemeralSeconds: 50 * 3_600 }))).vanish();
  for (let day = 0; day < 2; day++) {
    await site.simulation.advance(dayMs);
    site.simulation.crashProvisioner();
  }
  expect(await site.forgotten('gone', 5 * hourMs)).toBeGreaterThan(119);
});

test('discards the silence in a restored backup, and counts none until enrolment is opened', async () => {
  const site = await EphemeralSite.open();
  const { simulation } = site;
  const node = await site.confirmed('n1', await site.token({ ephemeralSeconds: 4 * 3_600 }));
  site.cutOff((identity) => identity === 'n1');
  await simulation.advance(3.5 * hourMs);
  expect(simulation.provisioner?.records.get(node.identity)?.silence?.ms).toBeGreaterThanOrEqual(3 * hourMs);
  simulation.crashProvisioner();
  Object.assign(simulation.storage ?? {}, { logId: randomUUID() });
  await simulation.advance(6 * hourMs);
  await simulation.provisioner?.bindingCommands.openEnrolment('eve');
  expect(await site.forgotten('n1', 5 * hourMs)).toBeGreaterThan(235);
});

test.each([
  ['a few machines vanish', 2, 'vanish', true],
  ['many machines announce their stop', 12, 'reboot', true],
  ['many machines fall silent together', 12, 'vanish', false],
] as const)('in a site without permanent nodes, %s', async (_, count, end, isForgotten) => {
  const site = await EphemeralSite.open({}, false);
  const nodes = await Promise.all(Array.from({ length: count }, (_, index) => site.boot(`n${index}`)));
  await site.simulation.advance(20 * minuteMs);
  for (const node of nodes) node[end](dayMs);
  await site.simulation.advance(2 * hourMs);
  for (const { identity } of nodes)
    expect(site.changes(identity)).toEqual(isForgotten ? ['ENROLLED', 'FORGOTTEN'] : ['ENROLLED']);
});

test('keeps the only node through a network failure if its token has expired', async () => {
  const site = await EphemeralSite.open({}, false);
  await site.confirmed('live', await site.token({ expiresAt: site.simulation.clock.now() / 1000 + 600 }));
  await site.simulation.advance(20 * minuteMs);
  site.cutOff(() => true);
  await site.simulation.advance(6 * hourMs);
  site.cutOff(() => false);
  await site.simulation.advance(hourMs);
  expect(site.changes('live')).toEqual(['ENROLLED']);
});

test('forgets a name although the connection to discovery is replaced every hour', async () => {
  const site = await EphemeralSite.open();
  (await site.confirmed('gone')).vanish();
  for (let hour = 0; hour < 4; hour++) {
    site.simulation.discovery?.breakWatches();
    await site.simulation.advance(hourMs);
  }
  expect(site.changes('gone')).toEqual(['ENROLLED', 'FORGOTTEN']);
});

test("does not take a provisioner's start for an outage of the nodes that report after it", async () => {
  const site = await EphemeralSite.open({}, false);
  (await site.confirmed('gone', await site.token({ ephemeralSeconds: 60 }))).vanish();
  expect(await site.forgotten('gone')).toBeLessThan(10);
});
