import { describe, expect, it, vi } from 'vitest';
import { newRunId } from '../../../shared/model/identity.ts';
import { provisioned, SchedulerHarness } from '../../../test/support/harnesses/scheduler-harness.ts';
import { gone, identity, node, provisionedEvent, sighted } from '../../../test/support/node-events.ts';
import type { Confirmations } from '../cycle/confirmations.ts';
import { partitionOf } from '../model/partition.ts';
import { EventCache, maxNodesPerPartition } from './event-cache.ts';
import { PartitionWork } from './partition-work.ts';

const timeoutMs = 60_000;

/** A member with one worker, whose lease and partitions the test controls. */
class Member {
  readonly harness: SchedulerHarness;
  readonly confirmations: Confirmations;
  readonly work: PartitionWork;
  refreshPause = async () => {};
  readonly eventLog = { hasUnwritten: vi.fn(() => false), appendGap: vi.fn() };
  readonly #assigned = new Set<number>();
  readonly #membership = {
    hasLease: false,
    partitions: [] as number[],
    isAssigned: (partition: number) => this.#assigned.has(partition),
  };

  constructor() {
    this.harness = new SchedulerHarness({
      hasLease: () => this.work.mayStartRuns,
      isAssigned: (name) => this.#assigned.has(partitionOf(name)),
      owns: (name) => this.work.isCurrent(name),
    });
    const { scheduler, intake, clock, staleness } = this.harness;
    this.confirmations = this.harness.confirmations;
    this.work = new PartitionWork({
      membership: this.#membership,
      scheduler,
      confirmations: this.confirmations,
      staleness,
      state: { restore: async () => {}, flush: async () => {}, forget: () => {} },
      eventLog: this.eventLog,
      canWork: () => true,
      refreshPause: () => this.refreshPause(),
      onLeaseChange: () => {},
      intake,
      clock,
    });
  }

  static async owning(...names: string[]): Promise<Member> {
    const member = new Member();
    await member.setLease(true);
    await member.take(...names);
    return member;
  }

  /** The identities of the events of one type. */
  emitted(type: 'NODE_CONFIRMED' | 'CONFIRMATION_MISSED' | 'HOST_RELEASED'): string[] {
    return this.harness.sink.of(type).map((event) => event.identity);
  }

  /** Registers a finished run that awaits its confirmation. */
  awaitConfirmation(name: string) {
    const runId = newRunId();
    this.confirmations.expect({ node: node(name), runId, configurationDigest: 'd1' });
    this.confirmations.runEnded(runId, { provisioned: true, fence: 1n });
    return runId;
  }

  setLease(isValid: boolean): Promise<void> {
    this.#membership.hasLease = isValid;
    this.#membership.partitions = [...this.#assigned];
    this.work.leaseChanged(isValid);
    return this.harness.clock.advance(0);
  }

  take(...names: string[]): Promise<void> {
    for (const name of names) this.#assigned.add(partitionOf(name));
    this.work.start(names.map(partitionOf));
    return this.harness.clock.advance(0);
  }

  giveUp(...names: string[]): void {
    for (const name of names) this.#assigned.delete(partitionOf(name));
    this.work.stop(names.map(partitionOf));
  }
}

describe("a member's scheduler", () => {
  it("ignores other members' nodes until it takes them over", async () => {
    const member = await Member.owning();
    for (const name of ['waiting', 'gone', 'done']) member.work.handle(sighted(name));
    member.work.handle(gone('gone'));
    member.work.handle(provisionedEvent('done', 2, newRunId()));
    expect([member.harness.ran, member.emitted('NODE_CONFIRMED')]).toEqual([[], []]);
    await member.take('gone', 'done', 'waiting');
    expect([member.harness.ran, member.emitted('NODE_CONFIRMED')]).toEqual([['waiting'], ['done']]);
  });

  it('confirms a run even if a later sighting has overtaken the report', async () => {
    const member = await Member.owning();
    member.work.handle(provisionedEvent('n1', 2, newRunId()));
    member.work.handle(sighted('n1', 3));
    await member.take('n1');
    expect([member.harness.ran, member.emitted('NODE_CONFIRMED')]).toEqual([['n1'], ['n1']]);
  });

  it('hands over queued hosts at once, and a running host when its run ends', async () => {
    const member = await Member.owning('running', 'queued', 'restarted');
    const { harness, work } = member;
    for (const name of ['running', 'queued']) work.handle(sighted(name));
    member.awaitConfirmation('restarted');
    member.giveUp('running', 'queued', 'restarted');
    expect(harness.runs.last.interruptions).toEqual(['HANDOVER']);
    expect([...work.busy()]).toEqual([partitionOf('running')]);
    await harness.end(provisioned);
    expect([work.busy().size, harness.scheduler.hostReader.get(identity('running'))]).toEqual([0, undefined]);
    await harness.clock.advance(2 * timeoutMs);
    expect(harness.ran).toEqual(['running']);
    expect([member.emitted('HOST_RELEASED'), member.emitted('CONFIRMATION_MISSED')]).toEqual([[], []]);
  });

  it('starts nothing without a lease, and catches up before it continues', async () => {
    const member = await Member.owning('left', 'stays');
    const { harness, work } = member;
    for (const name of ['left', 'stays']) work.handle(sighted(name));
    await member.setLease(false);
    expect(harness.runs.last.interruptions).toEqual(['NO_LEASE']);
    await harness.end({ kind: 'CANCELLED', cause: 'NO_LEASE' });
    work.handle(gone('left'));
    expect(harness.ran).toEqual(['left']);
    await member.setLease(true);
    expect(harness.ran).toEqual(['left', 'stays']);
  });

  it.each([
    { hasUnwritten: true, resumes: false, gaps: 1 },
    { hasUnwritten: false, resumes: false, gaps: 0 },
    { hasUnwritten: true, resumes: true, gaps: 0 },
  ])('appends a gap only if its late events can follow those of the next owner: %j', async (situation) => {
    const member = await Member.owning('n1');
    member.eventLog.hasUnwritten.mockReturnValue(situation.hasUnwritten);
    await member.setLease(false);
    if (situation.resumes) await member.setLease(true);
    for (const partition of [1, 2]) member.work.forget([partition]);
    expect(member.eventLog.appendGap).toHaveBeenCalledTimes(situation.gaps);
  });

  it('starts nothing after a lapse until it has read the pause', async () => {
    const member = await Member.owning('n1');
    await member.setLease(false);
    member.work.handle(sighted('n1'));
    member.refreshPause = () => Promise.reject(new Error('connection lost'));
    await member.setLease(true);
    await member.harness.clock.advance(1_000);
    expect(member.harness.ran).toEqual([]);
    member.refreshPause = async () => {};
    await member.harness.clock.advance(1_000);
    expect(member.harness.ran).toEqual(['n1']);
  });

  it('judges confirmations only after a long outage has ended', async () => {
    const member = await Member.owning('reported', 'silent');
    const runId = member.awaitConfirmation('reported');
    member.awaitConfirmation('silent');
    await member.setLease(false);
    member.work.handle(provisionedEvent('reported', 2, runId));
    await member.harness.clock.advance(15 * timeoutMs);
    const results = () => [member.emitted('NODE_CONFIRMED'), member.emitted('CONFIRMATION_MISSED')];
    expect(results()).toEqual([[], []]);
    await member.setLease(true);
    await member.harness.clock.advance(1_000);
    expect(results()).toEqual([['reported'], ['silent']]);
  });

  it('does not take over a node that is no longer sighted', async () => {
    const member = await Member.owning();
    member.work.handle(sighted('n1'));
    await member.harness.clock.advance(5 * 60_000);
    await member.take('n1');
    expect(member.harness.ran).toEqual([]);
  });
});

it('the event cache evicts the oldest node of a full partition', () => {
  const cache = new EventCache(new SchedulerHarness().clock);
  for (let index = 0; index <= maxNodesPerPartition; index++) cache.add(0, sighted(`n${index}`));
  const kept = [...cache.of(0)];
  expect([kept.length, kept[0]?.latest?.node.identity]).toEqual([maxNodesPerPartition, 'n1']);
});
