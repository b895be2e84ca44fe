import { describe, expect, it } from 'vitest';
import { FakeNode } from '../../../test/support/fakes/fake-node-agent.js';
import {
  FleetBench,
  failure,
  intervalMs,
  provisioned,
  supersededByBoot,
} from '../../../test/support/harnesses/fleet-harness.js';
import { boot, gone, sighted } from '../../../test/support/node-events.js';

describe('a failing host', () => {
  it('is released and readmitted twice, then backs off', async () => {
    const bench = new FleetBench();
    const { fleet } = bench;
    for (const failures of [1, 2]) {
      fleet.handle(sighted('a'));
      await bench.end(failure());
      expect(bench.sink.of('RUN_FINISHED').at(-1)).toMatchObject({
        nextState: 'RELEASED',
        failuresInRow: failures,
      });
    }
    fleet.handle(sighted('a'));
    await bench.end(failure());
    expect(fleet.status.hosts.BACKING_OFF).toBe(1);
    fleet.handle(sighted('a'));
    await bench.clock.advance(2 * intervalMs - 1);
    expect(bench.runs.all).toHaveLength(3);
    await bench.clock.advance(1);
    expect(bench.runs.all).toHaveLength(4);
    expect(bench.sink.of('HOST_QUEUED').at(-1)?.cause).toBe('RETRIED');
  });

  it('keeps its inventory only if it will still be valid after the backoff', async () => {
    const bench = new FleetBench();
    const { inventory } = new FakeNode(bench.clock);
    const inventoryAfter = async (retryAfterMs: number) => {
      bench.fleet.handle(sighted('a'));
      const fetched = {
        bootId: boot(1),
        certificateSha256: '',
        inventory: { value: inventory, fetchedAt: 0 },
      };
      await bench.end({ kind: 'DEFERRED', by: 'HELPER', message: 'later', retryAfterMs }, fetched);
      await bench.clock.advance(retryAfterMs - 1);
      bench.fleet.handle(sighted('a'));
      await bench.clock.advance(1);
      const { task } = bench.runs.last;
      await bench.end(provisioned);
      await bench.clock.advance(intervalMs);
      return task.fetched?.inventory?.value;
    };
    expect(await inventoryAfter(2 * intervalMs - 1)).toBe(inventory);
    expect(await inventoryAfter(2 * intervalMs)).toBeUndefined();
  });

  it('is released if it was not sighted during its backoff', async () => {
    const bench = new FleetBench();
    const { fleet } = bench;
    fleet.handle(sighted('a'));
    await bench.end({ kind: 'DEFERRED', by: 'HELPER', message: 'later', retryAfterMs: 10 * intervalMs });
    await bench.clock.advance(10 * intervalMs);
    expect(bench.runs.all).toHaveLength(1);
    expect(bench.sink.of('HOST_RELEASED')).toMatchObject([{ identity: 'a', cause: 'NOT_SIGHTED' }]);
  });

  it('is released if its node leaves during the backoff, and keeps backing off after a reboot', async () => {
    const bench = new FleetBench();
    const { fleet } = bench;
    for (const name of ['a', 'b']) {
      fleet.handle(sighted(name));
      await bench.end({ kind: 'DEFERRED', by: 'HELPER', message: 'later', retryAfterMs: intervalMs });
    }
    fleet.handle(gone('a'));
    fleet.handle(sighted('b', 2));
    expect(fleet.status.hosts.BACKING_OFF).toBe(1);
    await bench.clock.advance(intervalMs);
    expect(bench.runs.all).toHaveLength(3);
    expect(bench.runs.last.task.node).toMatchObject({ identity: 'b', bootId: boot(2) });
  });
});

describe('a node that always claims to be shutting down', () => {
  it('is retried twice on its next sighting, then backs off', async () => {
    const bench = new FleetBench();
    for (let times = 0; times < 3; times++) {
      bench.fleet.handle(sighted('a'));
      await bench.end({ kind: 'DEFERRED', by: 'NODE', message: 'stopping', retryAfterMs: undefined });
    }
    expect(bench.sink.of('RUN_FINISHED').map(({ nextState }) => nextState)).toEqual([
      'RELEASED',
      'RELEASED',
      'BACKING_OFF',
    ]);
    bench.fleet.handle(sighted('a'));
    expect(bench.runs.all).toHaveLength(3);
  });
});

describe('a node that reboots during every run', () => {
  it('is retried immediately twice, then backs off', async () => {
    const bench = new FleetBench();
    bench.fleet.handle(sighted('a'));
    for (let times = 0; times < 3; times++) await bench.end(supersededByBoot);
    expect(bench.runs.all).toHaveLength(3);
    expect(bench.fleet.status.hosts.BACKING_OFF).toBe(1);
    expect(bench.sink.of('RUN_FINISHED').at(-1)).toMatchObject({
      outcome: 'SUPERSEDED',
      nextState: 'BACKING_OFF',
      failuresInRow: 3,
    });
    bench.fleet.handle(sighted('a'));
    await bench.clock.advance(2 * intervalMs);
    expect(bench.runs.all).toHaveLength(4);
  });

  it('backs off if each Identify returns a different boot', async () => {
    const bench = new FleetBench();
    bench.fleet.handle(sighted('a'));
    for (let times = 0; times < 3; times++) {
      bench.runs.last.bootId = boot(2 + times);
      await bench.end(supersededByBoot);
    }
    expect(bench.fleet.status.hosts.BACKING_OFF).toBe(1);
  });

  it('backs off if discovery sights each boot', async () => {
    const bench = new FleetBench();
    bench.fleet.handle(sighted('a'));
    for (let times = 0; times < 3; times++) {
      bench.fleet.handle(sighted('a', 2 + times));
      await bench.end(supersededByBoot);
    }
    expect(bench.fleet.status.hosts.BACKING_OFF).toBe(1);
  });
});

describe('a node whose certificate differs from its last sighting', () => {
  it('is retried only after its next sighting', async () => {
    const bench = new FleetBench();
    const { fleet } = bench;
    fleet.handle(sighted('a', 1, { certificateSha256: 'cc' }));
    await bench.end(supersededByBoot);
    expect(bench.runs.all).toHaveLength(1);
    expect(bench.sink.of('RUN_FINISHED')).toMatchObject([{ nextState: 'RELEASED', failuresInRow: 1 }]);
    fleet.handle(sighted('a', 2, { certificateSha256: 'dd' }));
    expect(bench.runs.last.task.node).toMatchObject({ bootId: boot(2), certificateSha256: 'dd' });
  });

  it('is requeued if its new boot was sighted during the run', async () => {
    const bench = new FleetBench();
    const { fleet } = bench;
    fleet.handle(sighted('a', 1, { certificateSha256: 'cc' }));
    fleet.handle(sighted('a', 2, { certificateSha256: 'dd' }));
    await bench.end(supersededByBoot);
    expect(bench.runs.last.task.node).toMatchObject({ bootId: boot(2), certificateSha256: 'dd' });
  });
});

describe('a stale host', () => {
  it('is skipped, not run', async () => {
    const bench = new FleetBench();
    const { fleet } = bench;
    fleet.handle(sighted('a'));
    fleet.handle(sighted('b'));
    fleet.handle(sighted('c'));
    await bench.clock.advance(2 * intervalMs + 1);
    fleet.handle(sighted('c'));
    await bench.end(provisioned);
    expect(bench.ran).toEqual(['a', 'c']);
    expect(bench.sink.of('RUN_FINISHED').map(({ identity, outcome }) => [identity, outcome])).toEqual([
      ['a', 'PROVISIONED'],
      ['b', 'SKIPPED_STALE'],
    ]);
  });
});

describe('a provisioning loop', () => {
  it('is detected at the third return within an hour, and causes a backoff', async () => {
    const bench = new FleetBench();
    const { fleet } = bench;
    fleet.handle(sighted('a'));
    for (const round of [1, 2]) {
      await bench.end(provisioned);
      fleet.handle(sighted('a', 1 + round));
      expect(bench.runs.all).toHaveLength(1 + round);
    }
    await bench.end(provisioned);
    await bench.clock.advance(60_000);
    fleet.handle(sighted('a', 4));
    expect(bench.sink.of('PROVISION_LOOP')).toEqual([
      {
        type: 'PROVISION_LOOP',
        identity: 'a',
        times: 3,
        withinMs: 3_600_000,
        backoffMs: expect.closeTo(2 * intervalMs, -5),
      },
    ]);
    expect(fleet.status.hosts).toMatchObject({ BACKING_OFF: 1, QUEUED: 0, RUNNING: 0 });
    await bench.clock.advance(2 * intervalMs);
    expect(bench.runs.all).toHaveLength(4);
  });

  it('is detected if the node refuses configurations that enable provisioning', async () => {
    const bench = new FleetBench();
    const { fleet } = bench;
    for (let times = 0; times < 3; times++) {
      fleet.handle(sighted('a'));
      await bench.end(failure('PROVISIONING_ENABLED'));
    }
    expect(bench.sink.of('PROVISION_LOOP')).toMatchObject([{ times: 3 }]);
  });
});
