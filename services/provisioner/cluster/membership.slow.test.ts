import { randomUUID } from 'node:crypto';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { StartError } from '../../../shared/process/start-error.ts';
import { loggerTo } from '../../../shared/telemetry/logger.ts';
import { FakeClock } from '../../../test/support/fakes/fake-clock.ts';
import { type Link, leaseMs, MembershipHarness } from '../../../test/support/harnesses/membership-harness.ts';
import { allPartitions } from '../model/partition.ts';
import { LocalOwnershipStore } from '../state/store/local/ownership.ts';
import { leaseWindowMs } from './lease-length.ts';
import { Membership, type MemberWork, standbyAfterMs } from './membership.ts';
import { soleWork } from './partition-work.ts';
import { shareOf } from './placement.ts';

const working = (member: Membership) => (member.hasLease ? member.partitions : []);
const share = (name: string, ...names: string[]) => [...shareOf(name, names)];

/** Starts `a` and `b`, and waits until the partitions are divided. */
async function pair(workOfA: Partial<MemberWork> = {}) {
  const cluster = new MembershipHarness();
  const links: { a: Link; b: Link } = { a: {}, b: {} };
  const a = await cluster.join('a', links.a, workOfA);
  const b = await cluster.join('b', links.b);
  await cluster.clock.advance(2 * leaseMs);
  return { cluster, clock: cluster.clock, links, a, b };
}

describe('a member', () => {
  it('takes its share', async () => {
    const { a, b } = await pair();
    expect([working(a), working(b)]).toEqual([share('a', 'a', 'b'), share('b', 'a', 'b')]);
    expect(a.owns('n1')).toBe(!b.owns('n1'));
    expect(a.ownerOf('n1')?.name).toBe(a.owns('n1') ? 'a' : 'b');
  });

  it('stops before another member takes over, and regains its share when it reconnects', async () => {
    const forgotten: number[] = [];
    const { clock, links, a, b } = await pair({ forget: (partitions) => forgotten.push(...partitions) });
    forgotten.length = 0;
    links.a.lose = 'REQUEST';
    await clock.advance(2_000);
    expect([working(a), working(b)]).toEqual([[], share('b', 'a', 'b')]);
    expect(a.suspendedReason).toContain('connection lost');
    await clock.advance(1_500);
    expect(working(b)).toEqual(allPartitions);
    links.a.lose = undefined;
    await clock.advance(2_000);
    expect(forgotten).toEqual(share('a', 'a', 'b'));
    expect(working(a)).toEqual(share('a', 'a', 'b'));
  });

  it('keeps its partitions through an outage of the store', async () => {
    let restores = 0;
    const { clock, links, a } = await pair({ restore: async () => void restores++ });
    const before = restores;
    links.a.lose = links.b.lose = 'REQUEST';
    await clock.advance(60_000);
    links.b.lose = undefined;
    await clock.advance(1_000);
    links.a.lose = undefined;
    await clock.advance(500);
    expect([working(a), restores]).toEqual([share('a', 'a', 'b'), before]);
  });

  it.each([1_200, 4_000])('stops losing its lease if every heartbeat takes %i ms', async (delayMs) => {
    const { clock, links, a, b } = await pair();
    links.a.delayMs = links.b.delayMs = delayMs;
    await clock.advance(40_000);
    const { lapses } = a;
    await clock.advance(5 * leaseWindowMs);
    expect([a.lapses, working(a), working(b)]).toEqual([lapses, share('a', 'a', 'b'), share('b', 'a', 'b')]);
    links.a.delayMs = 0;
    await clock.advance(4 * leaseWindowMs);
    expect([a.lapses, a.leaseMs]).toEqual([lapses, leaseMs]);
  });

  it('keeps the length of its lease after a single outage', async () => {
    const { clock, links, a } = await pair();
    links.a.lose = 'REQUEST';
    await clock.advance(30_000);
    links.a.lose = undefined;
    await clock.advance(leaseMs);
    expect([a.hasLease, a.leaseMs]).toEqual([true, leaseMs]);
  });

  it('relies only on the shorter lease once it has asked for it', async () => {
    const { clock, links, a } = await pair();
    links.a.delayMs = 1_200;
    await clock.advance(10_000);
    links.a.delayMs = 0;
    const long = a.leaseMs;
    for (let passed = 0; a.leaseMs === long && passed < 2 * leaseWindowMs; passed += 100)
      await clock.advance(100);
    links.a.lose = 'REPLY';
    await clock.advance(leaseMs / 6 + (a.leaseMs * 2) / 3);
    expect([a.leaseMs, a.hasLease]).toEqual([Math.round(long / 2), false]);
  });

  it('has no lease after its machine was suspended', async () => {
    const { clock, a } = await pair();
    clock.jumpWall(leaseMs);
    expect(a.hasLease).toBe(false);
  });

  it('releases a partition only after its runs have ended and its state is stored', async () => {
    const [slow = 0] = share('a', 'a', 'b');
    const busy = new Set<number>();
    let flushed = Promise.resolve();
    const { clock, a, b } = await pair({ busy: () => busy, flush: () => flushed });
    let finishFlush = () => {};
    flushed = new Promise((resolve) => {
      finishFlush = resolve;
    });
    busy.add(slow);
    a.beginLeaving();
    await clock.advance(2 * leaseMs);
    expect([working(a), working(b)]).toEqual([[], share('b', 'a', 'b')]);
    finishFlush();
    await clock.advance(1_000);
    expect(working(b)).toEqual(allPartitions.filter((partition) => partition !== slow));
    busy.clear();
    await a.leave();
    await clock.advance(500);
    expect([working(b), b.view.members.length]).toEqual([allPartitions, 1]);
  });

  it('works on a partition only after its state has been restored', async () => {
    let isBroken = true;
    const restore = async () => {
      if (isBroken) throw new Error('timeout');
    };
    const { clock, a } = await pair({ restore });
    expect(working(a)).toEqual([]);
    isBroken = false;
    await clock.advance(1_000);
    expect(working(a)).toEqual(share('a', 'a', 'b'));
  });

  it('starts no work on partitions whose restore ends after it has begun to leave', async () => {
    const restored = Promise.withResolvers<void>();
    const started: number[] = [];
    const { clock, a, b } = await pair({
      restore: () => restored.promise,
      start: (partitions) => void started.push(...partitions),
    });
    a.beginLeaving();
    restored.resolve();
    await clock.advance(2 * leaseMs);
    expect(started).toEqual([]);
    expect(working(b)).toEqual(allPartitions);
  });

  it('hands over its partitions if it loses discovery for long', async () => {
    let canWork = true;
    const { clock, a, b } = await pair({ canWork: () => canWork });
    canWork = false;
    await clock.advance(standbyAfterMs - 1_000);
    expect(working(a)).toEqual(share('a', 'a', 'b'));
    await clock.advance(3_000);
    expect(working(b)).toEqual(allPartitions);
  });

  it('is refused if a live instance has its name, but replaces a crashed one', async () => {
    const { cluster, clock, links, a } = await pair();
    const refused = cluster.join('a').catch((error: unknown) => error);
    await clock.advance(1_500);
    expect(await refused).toBeInstanceOf(StartError);
    links.a.lose = 'REQUEST';
    const joined = cluster.join('a');
    await clock.advance(2 * leaseMs);
    links.a.lose = undefined;
    await clock.advance(leaseMs);
    expect([working(await joined), working(a)]).toEqual([share('a', 'a', 'b'), []]);
    expect(a.suspendedReason).toContain('cluster.name');
  });

  it("never shares a partition's work or state with another member, whatever happens to heartbeats", async () => {
    const change = fc.record({
      member: fc.nat(2),
      lose: fc.constantFrom(undefined, undefined, 'REQUEST', 'REPLY'),
      delayMs: fc.constantFrom(0, 0, 700, 2_500, 5_000),
      forMs: fc.integer({ min: 100, max: 4_000 }),
    });
    const property = fc.property(fc.array(change, { minLength: 6 }), async (changes) => {
      const cluster = new MembershipHarness();
      const links: Link[] = [{}, {}, {}];
      const kept = links.map(() => new Set<number>());
      const keeping = (state = new Set<number>()): Partial<MemberWork> => ({
        restore: async (partitions) => {
          for (const partition of partitions) state.add(partition);
        },
        forget: (partitions) => {
          for (const partition of partitions) state.delete(partition);
        },
      });
      const members = await Promise.all(
        links.map((link, index) => cluster.join(`m${index}`, link, keeping(kept[index]))),
      );
      const run = async (ms: number) => {
        for (let passed = 0; passed < ms; passed += 100) {
          await cluster.clock.advance(100);
          const all = members.flatMap(working);
          expect(new Set(all).size).toBe(all.length);
          // A member may write the records that it keeps for as long as it has its lease.
          const writable = kept.flatMap((state, index) => (members[index]?.hasLease ? [...state] : []));
          expect(new Set(writable).size).toBe(writable.length);
        }
      };
      for (const { member, forMs, ...link } of changes) {
        Object.assign(links[member] ?? {}, link);
        await run(forMs);
      }
      for (const link of links) Object.assign(link, { lose: undefined, delayMs: 0 });
      await run(8_000);
      expect(members.map(working)).toEqual(members.map(({ self }) => share(self.name, 'm0', 'm1', 'm2')));
    });
    await fc.assert(property, { seed: 1, numRuns: 15 });
  });
});

it('the only instance owns everything, without heartbeats or expiry', async () => {
  const clock = new FakeClock();
  const log = loggerTo({ write: () => {} }, { service: 'provisioner', site: 'lab', level: 'error' });
  const store = new LocalOwnershipStore(clock);
  const member = new Membership({ store, name: 'a', instance: randomUUID(), leaseMs, clock, log });
  await member.join('a:7420', soleWork);
  await clock.advance(86_400_000);
  expect([working(member), member.owns('any key'), clock.pendingTimers]).toEqual([allPartitions, true, 0]);
});
