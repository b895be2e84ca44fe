import { describe, expect, it } from 'vitest';
import { newRunId } from '../../../shared/model/identity.ts';
import { failure, provisioned, SchedulerHarness } from '../../../test/support/harnesses/scheduler-harness.ts';
import { boot, identity, provisionedEvent, sighted } from '../../../test/support/node-events.ts';
import { takenOver } from '../state/records/changes.ts';
import { isUpgradedBoot, recentReturns, upgradedFrom } from './node-past.ts';
import type { Outcome } from './outcome.ts';

const a = identity('a');
const hourMs = 3_600_000;

class Node extends SchedulerHarness {
  #boots = 0;

  get record() {
    return this.records.get(a);
  }

  get upgrades() {
    return upgradedFrom(this.record, this.clock.now());
  }

  /** Sights a new boot, and ends its run. */
  async run(outcome: Outcome): Promise<void> {
    this.#boots += 1;
    this.intake.handle(sighted(a, this.#boots));
    await this.end(outcome);
  }

  upgrade(from: string): Promise<void> {
    return this.run({ kind: 'UPGRADED', from, to: '9' });
  }

  /** Returns another process that has only the stored record. */
  async successor(afterMs = 0): Promise<Node> {
    const next = new Node();
    next.#boots = this.#boots;
    next.clock.jumpWall(this.clock.now() + afterMs - next.clock.now());
    next.records.all.set(a, takenOver(JSON.parse(JSON.stringify(this.record)), next.clock.now()));
    return next;
  }
}

describe('consecutive failures', () => {
  it.each([
    [2 * hourMs - 1, 2],
    [2 * hourMs, 1],
  ])('count towards a run that starts %i ms later: %i', async (afterMs, expected) => {
    const node = new Node();
    await node.run(failure());
    await node.clock.advance(afterMs);
    expect(node.record?.failures).toBe(1);
    await node.run(failure());
    expect(node.record?.failures).toBe(expected);
  });

  it('end with a success', async () => {
    const node = new Node();
    for (const outcome of [failure(), failure(), provisioned, failure()]) await node.run(outcome);
    expect(node.sink.of('RUN_FINISHED').map(({ failuresInRow }) => failuresInRow)).toEqual([1, 2, 0, 1]);
  });
});

describe('returns to provisioning mode', () => {
  it('are counted within a one-hour window', async () => {
    const node = new Node();
    const counts = [];
    for (let round = 0; round < 4; round += 1) {
      await node.run(provisioned);
      counts.push(recentReturns(node.record, node.clock.now()).length);
      await node.clock.advance(hourMs / 2);
    }
    expect(counts).toEqual([0, 1, 2, 2]);
    expect(node.sink.of('PROVISION_LOOP')).toEqual([]);
  });

  it('are still counted after a takeover', async () => {
    const node = new Node();
    for (let round = 0; round < 3; round += 1) await node.run(provisioned);
    const next = await node.successor();
    next.intake.handle(sighted(a, 4));
    expect(next.sink.events).toMatchObject([{ type: 'PROVISION_LOOP', times: 3 }]);
  });
});

describe('consecutive upgrades', () => {
  it('keep their starting versions until the node is provisioned, also across a takeover', async () => {
    const first = new Node();
    await first.upgrade('1.0');
    await first.run(failure());
    const node = await first.successor();
    await node.upgrade('1.1');
    expect(node.runs.last.task.upgradedFrom).toEqual(['1.0']);
    expect(node.upgrades).toEqual(['1.0', '1.1']);
    await node.run(provisioned);
    expect(node.upgrades).toEqual([]);
  });

  it('are cleared by a configuration from elsewhere, but not by a replay of its report', async () => {
    const node = new Node();
    const report = provisionedEvent(a, 99, newRunId());
    await node.upgrade('1.0');
    node.intake.handle(report);
    await node.clock.advance(0);
    expect(node.upgrades).toEqual([]);
    await node.upgrade('1.1');
    node.intake.handle({ ...report, isReplayed: true });
    await node.clock.advance(0);
    expect(node.upgrades).toEqual(['1.1']);
  });

  it('are cleared when an operator provisions the node', async () => {
    const node = new Node();
    await node.upgrade('1.0');
    node.scheduler.requests.provision({
      identity: a,
      by: 'ops',
      force: false,
      identified: sighted(a, 2).node,
    });
    expect(node.runs.last.task.upgradedFrom).toEqual([]);
  });

  it('are limited to the last 16', async () => {
    const node = new Node();
    const versions = Array.from({ length: 40 }, (_, number) => `1.${number}`);
    for (const version of versions) await node.upgrade(version);
    expect(node.upgrades).toEqual(versions.slice(-16));
  });

  it('expire individually after two hours', async () => {
    const node = new Node();
    await node.upgrade('1.0');
    await node.clock.advance(hourMs);
    await node.upgrade('1.1');
    await node.clock.advance(hourMs);
    expect(node.upgrades).toEqual(['1.1']);
    await node.clock.advance(hourMs);
    expect(node.upgrades).toEqual([]);
  });

  it('leave their boots replaced for a minute, even after the node is provisioned', async () => {
    const node = new Node();
    const replaced = () =>
      [1, 2, 3].map((number) => isUpgradedBoot(node.record, boot(number), node.clock.now()));
    await node.upgrade('1.0');
    await node.clock.advance(59_999);
    await node.upgrade('1.1');
    await node.run(provisioned);
    expect(replaced()).toEqual([true, true, false]);
    await node.clock.advance(1);
    expect(replaced()).toEqual([false, true, false]);
  });
});

describe.each([
  { wait: 'a hold', outcome: provisioned, state: 'HELD' },
  {
    wait: 'a deferral',
    outcome: { kind: 'DEFERRED', cause: 'HELPER_DEFERRED', message: '', retryAfterMs: 60_000 },
    state: 'BACKING_OFF',
  },
] as const)('$wait after a takeover', ({ outcome, state }) => {
  it.each([
    ['20 s have passed', 20_000, 40_000],
    ['the clock was set back', -24 * hourMs, 60_000],
  ])('lasts for the remaining time if %s', async (_, afterMs, leftMs) => {
    const node = new Node();
    await node.run(outcome);
    const next = await node.successor(afterMs);
    next.intake.handle(sighted(a, 1));
    expect(next.scheduler.hostReader.get(a)).toMatchObject({ state, until: next.clock.now() + leftMs });
    await next.clock.advance(leftMs);
    next.intake.handle(sighted(a, 1));
    expect(next.ran).toEqual([a]);
  });
});
