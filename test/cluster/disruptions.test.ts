// Provisions a fleet with three provisioners while they and PostgreSQL are killed, frozen, cut off and restarted.

import { expect, test } from 'vitest';
import { until } from '../../cli/demo/launch/until.ts';
import { partitionOf } from '../../services/provisioner/model/partition.ts';
import { Event, EventType } from '../../shared/gen/slipway/provisioner/v1/events.ts';
import { size } from '../fleets/sizes.ts';
import { type ClusterMember, untilBalanced } from '../support/e2e/cluster.ts';
import { credentialProblems } from '../support/e2e/credentials-on-disk.ts';
import { nodesOnDisk, stateProblems } from '../support/e2e/nodes-on-disk.ts';
import { profileProblems } from '../support/e2e/profile-on-disk.ts';
import { sharedPostgres } from '../support/postgres/fixture.ts';
import { RoamingSubscriber } from './support/roaming-subscriber.ts';
import { ClusterSite, type Swarm } from './support/site.ts';

const postgres = sharedPostgres();
const timeoutMs = 180_000;

/** Keeps nodes between Configure and Restart long enough for a disruption to catch some. */
const slowNodes = ['--fault', 'inventory:delay:100ms,restart:delay:150ms', '--start-within', '200ms'];

interface Step {
  readonly name: string;
  readonly act: () => unknown;
  /** The members that work afterwards. */
  readonly members: readonly ClusterMember[];
  /** A member that stops without warning, and so may leave nodes between Configure and Restart. */
  readonly victim?: ClusterMember;
}

test('confirms every node once, and a roaming subscriber receives exactly the stored events', async () => {
  const nodes = size('CLUSTER_NODES', 2_000);
  const site = await ClusterSite.start(postgres(), {
    workers: Math.max(2, Math.round(nodes / 200)),
  });
  const [{ member: a }, { member: b }, { member: c, link }] = await Promise.all([
    site.addMember('a'),
    site.addMember('b'),
    site.addMember('c'),
  ]);
  const all = [a, b, c];
  await Promise.all(all.map((member) => member.start()));
  await untilBalanced(all);
  const subscriber = new RoamingSubscriber(site.stack, all);

  const stop = async (member: ClusterMember) => expect((await member.end('SIGTERM'))?.code).toBe(0);
  const restart = (member: ClusterMember) => stop(member).then(() => member.start());
  const crashDatabase = async () => {
    await postgres().kill();
    const isAnyReady = async () => (await Promise.all(all.map((member) => member.isReady()))).includes(true);
    await until(async () => !(await isAnyReady()), { what: 'no member is ready', timeoutMs });
    await postgres().start();
  };
  const steps: readonly Step[] = [
    { name: 'kill', act: () => a.end('SIGKILL'), members: [b, c], victim: a },
    { name: 'return', act: () => a.start(), members: all },
    { name: 'freeze', act: () => process.kill(b.pid, 'SIGSTOP'), members: [a, c], victim: b },
    { name: 'thaw', act: () => process.kill(b.pid, 'SIGCONT'), members: all },
    { name: 'cut', act: () => link.set({ kind: 'BLACK_HOLE' }), members: [a, b] },
    { name: 'reconnect', act: () => link.set({ kind: 'PASS' }), members: all },
    { name: 'database', act: crashDatabase, members: all },
    ...all.map((member) => ({ name: `restart${member.name}`, act: () => restart(member), members: all })),
  ];

  // Each step has its own nodes, so that it interrupts work in progress on a machine of any speed.
  const perStep = Math.ceil(nodes / steps.length);
  const victims = new Map<string, ReadonlySet<number>>();
  const swarms: Swarm[] = [];
  const actions: { name: string; at: number }[] = [];
  for (const { name, act, members, victim } of steps) {
    const swarm = await site.addSwarm(name, perStep, slowNodes);
    swarms.push(swarm);
    if (victim !== undefined) victims.set(name, await partitionsOf(site, victim));
    const what = `${name}: nodes are configured`;
    await until(async () => (await swarm.committed()) >= perStep / 4, { what, timeoutMs, everyMs: 20 });
    actions.push({ name, at: Date.now() });
    await act();
    await until(async () => (await confirmedNodes(site)) >= perStep * swarms.length, {
      what: `${name}: all nodes are confirmed`,
      timeoutMs,
      everyMs: 200,
    });
    await untilBalanced(members);
    // The previous nodes stay up, so that a member that wakes can still reach them.
    await swarms.at(-2)?.end();
  }

  const states = await nodesOnDisk(site.stack);
  expect(states.size).toBe(perStep * steps.length);
  expect(stateProblems(states)).toEqual([]);
  expect(profileProblems(site.stack)).toEqual([]);
  expect(credentialProblems(site.stack)).toEqual([]);
  const repeated = [...states.values()].filter(({ configurations }) => configurations > 1);
  const unexplained = repeated.filter(({ identity, configurations, runs }) => {
    const wasAtVictim = victims.get(identity.replace(/-.*/, ''))?.has(partitionOf(identity));
    return !(wasAtVictim && configurations === 2 && runs.some(({ stage }) => stage === 'CONFIGURED'));
  });
  expect(unexplained.map(({ identity }) => identity)).toEqual([]);

  const stored = await storedEvents(site);
  const ofType = (wanted: EventType) => stored.filter(({ type }) => type === wanted);
  const confirmed = ofType(EventType.NODE_CONFIRMED).map(({ identity, runId }) => `${identity} ${runId}`);
  expect(confirmed.sort()).toEqual([...states].map(([identity, { runId }]) => `${identity} ${runId}`).sort());
  expect(ofType(EventType.CONFIRMATION_MISSED)).toEqual([]);
  const gaps = await site.sql<{ sequence: string; at: number }>(
    "select * from $schema.events where type = 'GAP' order by 1",
  );
  // The kill, the freeze and the cut each leave a gap. A member that recovers adds one if it has unwritten events.
  // Outages of the database and restarts leave none.
  const causes = gaps.map((gap) => actions.findLast(({ at }) => at <= gap.at)?.name);
  expect(causes.join(' ')).toMatch(/^kill freeze( thaw)? cut( reconnect)?$/);
  const numbers = [...stored, ...gaps].map(({ sequence }) => Number(sequence)).sort((x, y) => x - y);
  expect(numbers).toEqual(numbers.map((_, index) => index + 1));

  await until(() => subscriber.events.length >= stored.length, {
    what: 'the subscriber catches up',
    timeoutMs,
  });
  expect(subscriber.events.slice(0, stored.length)).toEqual(stored);
  expect(subscriber.gaps.map(({ first }) => String(first))).toEqual(gaps.map(({ sequence }) => sequence));
  expect([subscriber.logIds.size, subscriber.sources.size]).toEqual([1, 3]);

  await expect
    .poll(() => site.sql("select record from $schema.node_records where state <> 'CONFIRMED'"))
    .toEqual([]);
  process.stdout.write(
    `${states.size} nodes, ${stored.length} events; ${repeated.length} nodes were configured again after a kill or freeze\n`,
  );
});

async function partitionsOf(site: ClusterSite, { name }: ClusterMember): Promise<Set<number>> {
  const rows = await site.sql<{ partition: number; owner: string }>('select * from $schema.partitions');
  return new Set(rows.filter(({ owner }) => owner === name).map(({ partition }) => partition));
}

async function confirmedNodes(site: ClusterSite): Promise<number> {
  const [row] = await site.sql<{ count: string }>(
    "select count(distinct identity) from $schema.events where type = 'NODE_CONFIRMED'",
  );
  return Number(row?.count);
}

async function storedEvents(site: ClusterSite): Promise<Event[]> {
  const rows = await site.sql<{ sequence: string; body: Buffer }>(
    "select sequence, body from $schema.events where type <> 'GAP' order by sequence",
  );
  return rows.map(({ sequence, body }) => ({ ...Event.decode(body), sequence: BigInt(sequence) }));
}
