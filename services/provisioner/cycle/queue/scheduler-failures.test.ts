import { describe, expect, it } from 'vitest';
import { FakeNode } from '../../../../test/support/fakes/fake-node-agent.ts';
import {
  failure,
  intervalMs,
  provisioned,
  SchedulerHarness,
  supersededByBoot,
} from '../../../../test/support/harnesses/scheduler-harness.ts';
import { boot, gone, sighted } from '../../../../test/support/node-events.ts';

describe('a failing host', () => {
  it('is released and readmitted twice, then backs off', async () => {
    const harness = new SchedulerHarness();
    const { scheduler } = harness;
    for (const failures of [1, 2]) {
      scheduler.handle(sighted('a'));
      await harness.end(failure());
      expect(harness.sink.of('RUN_FINISHED').at(-1)).toMatchObject({
        nextState: 'RELEASED',
        failuresInRow: failures,
      });
    }
    scheduler.handle(sighted('a'));
    await harness.end(failure());
    expect(scheduler.status.hosts.BACKING_OFF).toBe(1);
    scheduler.handle(sighted('a'));
    await harness.clock.advance(2 * intervalMs - 1);
    expect(harness.runs.all).toHaveLength(3);
    await harness.clock.advance(1);
    expect(harness.runs.all).toHaveLength(4);
    expect(harness.sink.of('HOST_QUEUED').at(-1)?.cause).toBe('RETRIED');
  });

  it('does not pass its backoff on to the machine that takes the name after it has gone', async () => {
    const harness = new SchedulerHarness();
    const { scheduler } = harness;
    for (let failures = 0; failures < 3; failures++) {
      scheduler.handle(sighted('a'));
      await harness.end(failure('TPM_MISMATCH'));
    }
    expect(scheduler.status.hosts.BACKING_OFF).toBe(1);
    scheduler.handle(gone('a'));
    scheduler.handle(sighted('a', 2));
    expect(harness.runs.all).toHaveLength(4);
  });

  it('keeps its inventory only if it will still be valid after the backoff', async () => {
    const harness = new SchedulerHarness();
    const { inventory } = new FakeNode(harness.clock);
    const inventoryAfter = async (retryAfterMs: number) => {
      harness.scheduler.handle(sighted('a'));
      const fetched = {
        bootId: boot(1),
        certificateSha256: '',
        inventory: { value: inventory, fetchedAt: 0 },
      };
      await harness.end(
        { kind: 'DEFERRED', cause: 'HELPER_DEFERRED', message: 'later', retryAfterMs },
        fetched,
      );
      await harness.clock.advance(retryAfterMs - 1);
      harness.scheduler.handle(sighted('a'));
      await harness.clock.advance(1);
      const { task } = harness.runs.last;
      await harness.end(provisioned);
      await harness.clock.advance(intervalMs);
      return task.fetched?.inventory?.value;
    };
    expect(await inventoryAfter(2 * intervalMs - 1)).toBe(inventory);
    expect(await inventoryAfter(2 * intervalMs)).toBeUndefined();
  });

  it('is released if it was not sighted during its backoff', async () => {
    const harness = new SchedulerHarness();
    const { scheduler } = harness;
    scheduler.handle(sighted('a'));
    await harness.end({
      kind: 'DEFERRED',
      cause: 'HELPER_DEFERRED',
      message: 'later',
      retryAfterMs: 10 * intervalMs,
    });
    await harness.clock.advance(10 * intervalMs);
    expect(harness.runs.all).toHaveLength(1);
    expect(harness.sink.of('HOST_RELEASED')).toMatchObject([{ identity: 'a', cause: 'NOT_SIGHTED' }]);
  });

  it('is released if its node leaves during the backoff, and keeps backing off after a reboot', async () => {
    const harness = new SchedulerHarness();
    const { scheduler } = harness;
    for (const name of ['a', 'b']) {
      scheduler.handle(sighted(name));
      await harness.end({
        kind: 'DEFERRED',
        cause: 'HELPER_DEFERRED',
        message: 'later',
        retryAfterMs: intervalMs,
      });
    }
    scheduler.handle(gone('a'));
    scheduler.handle(sighted('b', 2));
    expect(scheduler.status.hosts.BACKING_OFF).toBe(1);
    await harness.clock.advance(intervalMs);
    expect(harness.runs.all).toHaveLength(3);
    expect(harness.runs.last.task.node).toMatchObject({ identity: 'b', bootId: boot(2) });
  });
});

describe('a node that always claims to be shutting down', () => {
  it('is retried twice on its next sighting, then backs off', async () => {
    const harness = new SchedulerHarness();
    for (let times = 0; times < 3; times++) {
      harness.scheduler.handle(sighted('a'));
      await harness.end({
        kind: 'DEFERRED',
        cause: 'NODE_DEFERRED',
        message: 'stopping',
        retryAfterMs: undefined,
      });
    }
    expect(harness.sink.of('RUN_FINISHED').map(({ nextState }) => nextState)).toEqual([
      'RELEASED',
      'RELEASED',
      'BACKING_OFF',
    ]);
    harness.scheduler.handle(sighted('a'));
    expect(harness.runs.all).toHaveLength(3);
  });
});

describe('a node that reboots during every run', () => {
  it('is retried immediately twice, then backs off', async () => {
    const harness = new SchedulerHarness();
    harness.scheduler.handle(sighted('a'));
    for (let times = 0; times < 3; times++) await harness.end(supersededByBoot);
    expect(harness.runs.all).toHaveLength(3);
    expect(harness.scheduler.status.hosts.BACKING_OFF).toBe(1);
    expect(harness.sink.of('RUN_FINISHED').at(-1)).toMatchObject({
      outcome: 'SUPERSEDED',
      nextState: 'BACKING_OFF',
      failuresInRow: 3,
    });
    harness.scheduler.handle(sighted('a'));
    await harness.clock.advance(2 * intervalMs);
    expect(harness.runs.all).toHaveLength(4);
  });

  it('backs off if each Identify returns a different boot', async () => {
    const harness = new SchedulerHarness();
    harness.scheduler.handle(sighted('a'));
    for (let times = 0; times < 3; times++) {
      harness.runs.last.bootId = boot(2 + times);
      await harness.end(supersededByBoot);
    }
    expect(harness.scheduler.status.hosts.BACKING_OFF).toBe(1);
  });

  it('backs off if discovery sights each boot', async () => {
    const harness = new SchedulerHarness();
    harness.scheduler.handle(sighted('a'));
    for (let times = 0; times < 3; times++) {
      harness.scheduler.handle(sighted('a', 2 + times));
      await harness.end(supersededByBoot);
    }
    expect(harness.scheduler.status.hosts.BACKING_OFF).toBe(1);
  });
});

describe('a node whose certificate differs from its last sighting', () => {
  it('is retried only after its next sighting', async () => {
    const harness = new SchedulerHarness();
    const { scheduler } = harness;
    scheduler.handle(sighted('a', 1, { certificateSha256: 'cc' }));
    await harness.end(supersededByBoot);
    expect(harness.runs.all).toHaveLength(1);
    expect(harness.sink.of('RUN_FINISHED')).toMatchObject([{ nextState: 'RELEASED', failuresInRow: 1 }]);
    scheduler.handle(sighted('a', 2, { certificateSha256: 'dd' }));
    expect(harness.runs.last.task.node).toMatchObject({ bootId: boot(2), certificateSha256: 'dd' });
  });

  it('is requeued if its new boot was sighted during the run', async () => {
    const harness = new SchedulerHarness();
    const { scheduler } = harness;
    scheduler.handle(sighted('a', 1, { certificateSha256: 'cc' }));
    scheduler.handle(sighted('a', 2, { certificateSha256: 'dd' }));
    await harness.end(supersededByBoot);
    expect(harness.runs.last.task.node).toMatchObject({ bootId: boot(2), certificateSha256: 'dd' });
  });
});

describe('a stale host', () => {
  it('is skipped, not run', async () => {
    const harness = new SchedulerHarness();
    const { scheduler } = harness;
    scheduler.handle(sighted('a'));
    scheduler.handle(sighted('b'));
    scheduler.handle(sighted('c'));
    await harness.clock.advance(2 * intervalMs + 1);
    scheduler.handle(sighted('c'));
    await harness.end(provisioned);
    expect(harness.ran).toEqual(['a', 'c']);
    expect(harness.sink.of('RUN_FINISHED').map(({ identity, outcome }) => [identity, outcome])).toEqual([
      ['a', 'PROVISIONED'],
      ['b', 'SKIPPED_STALE'],
    ]);
  });
});

describe('a provisioning loop', () => {
  it('is detected at the third return within an hour, and causes a backoff', async () => {
    const harness = new SchedulerHarness();
    const { scheduler } = harness;
    scheduler.handle(sighted('a'));
    for (const round of [1, 2]) {
      await harness.end(provisioned);
      scheduler.handle(sighted('a', 1 + round));
      expect(harness.runs.all).toHaveLength(1 + round);
    }
    await harness.end(provisioned);
    await harness.clock.advance(60_000);
    scheduler.handle(sighted('a', 4));
    expect(harness.sink.of('PROVISION_LOOP')).toEqual([
      {
        type: 'PROVISION_LOOP',
        identity: 'a',
        times: 3,
        withinMs: 3_600_000,
        backoffMs: expect.closeTo(2 * intervalMs, -5),
      },
    ]);
    expect(scheduler.status.hosts).toMatchObject({ BACKING_OFF: 1, QUEUED: 0, RUNNING: 0 });
    await harness.clock.advance(2 * intervalMs);
    expect(harness.runs.all).toHaveLength(4);
  });

  it('is detected if the node refuses configurations that enable provisioning', async () => {
    const harness = new SchedulerHarness();
    const { scheduler } = harness;
    for (let times = 0; times < 3; times++) {
      scheduler.handle(sighted('a'));
      await harness.end(failure('PROVISIONING_ENABLED'));
    }
    expect(harness.sink.of('PROVISION_LOOP')).toMatchObject([{ times: 3 }]);
  });
});
