// The conformance suite that every OwnershipStore must pass.

import { randomUUID } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import type { ClusterView, MemberInfo } from '../../services/provisioner/model/member.ts';
import { allPartitions } from '../../services/provisioner/model/partition.ts';
import type { Heartbeat, OwnershipStore } from '../../services/provisioner/state/store/ownership-store.ts';

export interface OwnershipFixture {
  /** Returns a connection to the same empty store. */
  connect(): Promise<OwnershipStore>;
  /** Makes the store behave as if `ms` had passed. */
  advance(ms: number): Promise<void>;
}

/** Long enough that the real time a test takes does not matter. */
const leaseMs = 600_000;

class Process {
  readonly member: MemberInfo;
  readonly #store: OwnershipStore;
  #sequence = 0;

  constructor(store: OwnershipStore, name: string) {
    this.#store = store;
    this.member = { name, instance: randomUUID(), address: `${name}:7420`, version: '1', peerToken: "t'\\" };
  }

  beat(over: Partial<Heartbeat> = {}): Promise<ClusterView> {
    const { member } = this;
    const sequence = ++this.#sequence;
    return this.#store.heartbeat({
      member,
      state: 'ACTIVE',
      sequence,
      leaseMs,
      claim: [],
      release: [],
      ...over,
    });
  }

  leave(): Promise<void> {
    return this.#store.leave(this.member);
  }
}

const owners = (view: ClusterView) => Object.fromEntries(view.owners);
const states = (view: ClusterView) => view.members.map(({ name, state }) => `${name} ${state}`);

export function describeOwnershipStore(title: string, create: () => Promise<OwnershipFixture>): void {
  /** Starts `a`, which owns partition 1, and `b`, which owns partition 2. */
  const setUp = async () => {
    const fixture = await create();
    const start = async (name: string) => new Process(await fixture.connect(), name);
    const [a, b] = [await start('a'), await start('b')];
    await b.beat({ claim: [2] });
    await a.beat({ claim: [1] });
    /** Lets `leases` pass while only `survivor` sends heartbeats. */
    const outlive = async (survivor: Process, leases: number) => {
      for (let step = 0; step < leases * 2; step++) {
        await fixture.advance(leaseMs / 2);
        await survivor.beat();
      }
    };
    return { ...fixture, start, a, b, outlive };
  };

  describe(title, () => {
    it('lists the members in order, with their details and partitions', async () => {
      const { a, b } = await setUp();
      const view = await b.beat({ state: 'LEAVING' });
      expect(view.members).toEqual([
        { ...a.member, state: 'ACTIVE', sequence: 1, lastHeartbeatAt: expect.any(Number) },
        { ...b.member, state: 'LEAVING', sequence: 2, lastHeartbeatAt: expect.any(Number) },
      ]);
      expect(owners(view)).toEqual({ 1: 'a', 2: 'b' });
    });

    it('moves a partition only after its owner has released it', async () => {
      const { a, b } = await setUp();
      expect(owners(await b.beat({ claim: [1], release: [1] }))).toEqual({ 1: 'a', 2: 'b' });
      await a.beat({ release: [1] });
      expect(owners(await b.beat({ claim: [1] }))).toEqual({ 1: 'b', 2: 'b' });
    });

    it('grants each partition to one of several simultaneous claims', async () => {
      const { start } = await setUp();
      const rivals = await Promise.all(['c', 'd', 'e', 'f'].map(start));
      const granted = await Promise.all(
        rivals.map(async (rival, index) => {
          const view = await rival.beat({ claim: index % 2 ? allPartitions : allPartitions.toReversed() });
          return allPartitions.filter((partition) => view.owners.get(partition) === rival.member.name);
        }),
      );
      expect([1, 2, ...granted.flat()].sort((x, y) => x - y)).toEqual(allPartitions);
    });

    it('revokes the lease of a silent member, which then returns without partitions', async () => {
      const { a, b, outlive } = await setUp();
      await outlive(b, 0.5);
      expect(states(await b.beat({ claim: [1] }))).toEqual(['a ACTIVE', 'b ACTIVE']);
      await outlive(b, 0.5);
      const view = await b.beat();
      expect([states(view), owners(view)]).toEqual([['a DOWN', 'b ACTIVE'], { 2: 'b' }]);
      const after = await a.beat();
      expect([states(after), owners(after)]).toEqual([['a ACTIVE', 'b ACTIVE'], { 2: 'b' }]);
    });

    it('moves nothing after an outage, and revokes a member that does not return', async () => {
      const { b, advance, outlive } = await setUp();
      await advance(3 * leaseMs);
      expect(owners(await b.beat({ claim: [1] }))).toEqual({ 1: 'a', 2: 'b' });
      await outlive(b, 0.5);
      expect(owners(await b.beat({ claim: [1] }))).toEqual({ 1: 'a', 2: 'b' });
      await outlive(b, 0.5);
      expect(owners(await b.beat({ claim: [1] }))).toEqual({ 1: 'b', 2: 'b' });
    });

    it('lists a member that is down until it is forgotten, and forgets no other', async () => {
      const { b, outlive, advance, connect } = await setUp();
      const store = await connect();
      expect(await store.forget('a')).toBe(false);
      await advance(3_650 * 86_400_000);
      await outlive(b, 2);
      expect(states(await b.beat())).toEqual(['a DOWN', 'b ACTIVE']);
      expect(await store.forget('a')).toBe(true);
      expect(states(await b.beat())).toEqual(['b ACTIVE']);
    });

    it('ignores a heartbeat that a later one has overtaken', async () => {
      const { a } = await setUp();
      await a.beat({ sequence: 9 });
      expect(owners(await a.beat({ sequence: 8, release: [1], claim: [3] }))).toEqual({ 1: 'a', 2: 'b' });
    });

    it('gives a name to a second instance only after its lease has expired, without its partitions', async () => {
      const { a, start, advance } = await setUp();
      const twin = await start('a');
      const refused = await twin.beat({ claim: [3], release: [1] });
      expect([refused.members[0]?.instance, owners(refused)]).toEqual([
        a.member.instance,
        { 1: 'a', 2: 'b' },
      ]);
      await advance(leaseMs);
      expect(owners(await twin.beat())).toEqual({ 2: 'b' });
      await a.leave();
      expect((await a.beat()).members[0]?.instance).toBe(twin.member.instance);
    });

    it('frees the name and the partitions of a member that leaves', async () => {
      const { a, b } = await setUp();
      await a.leave();
      const view = await b.beat();
      expect([states(view), owners(view)]).toEqual([['b ACTIVE'], { 2: 'b' }]);
    });
  });
}
