import { describe, expect, it } from 'vitest';
import { settle } from '../../../../test/support/fakes/fake-clock.ts';
import {
  provisioned,
  SchedulerHarness,
  supersededByBoot,
} from '../../../../test/support/harnesses/scheduler-harness.ts';
import { boot, gone, node, provisionedEvent, sighted } from '../../../../test/support/node-events.ts';

describe('admission', () => {
  it('runs a sighted node once, however often it is sighted', () => {
    const harness = new SchedulerHarness({ workers: 4 });
    const { scheduler } = harness;
    for (let times = 0; times < 3; times++) scheduler.handle(sighted('a'));
    expect(harness.ran).toEqual(['a']);
    expect(harness.sink.types).toEqual(['HOST_QUEUED', 'RUN_STARTED']);
  });

  it('keeps the queue position and updates the details when a host is sighted again', async () => {
    const harness = new SchedulerHarness();
    const { scheduler } = harness;
    for (const name of ['a', 'b', 'c']) scheduler.handle(sighted(name));
    scheduler.handle(sighted('b', 2, { address: '192.0.2.9:1', certificateSha256: 'ab' }));
    await harness.end(provisioned);
    expect(harness.runs.last.task.node).toEqual(
      node('b', 2, { address: '192.0.2.9:1', certificateSha256: 'ab' }),
    );
  });

  it('releases a queued host whose node has left', async () => {
    const harness = new SchedulerHarness();
    const { scheduler } = harness;
    for (const name of ['a', 'b', 'c', 'd']) scheduler.handle(sighted(name));
    scheduler.handle(gone('b', 1, 'EXPIRED'));
    scheduler.handle(provisionedEvent('c', 2));
    await harness.end(provisioned);
    expect(harness.ran).toEqual(['a', 'd']);
    expect(harness.sink.of('HOST_RELEASED').map(({ identity, cause }) => [identity, cause])).toEqual([
      ['b', 'GONE'],
      ['c', 'CONFIGURED'],
    ]);
  });

  it('ignores events from a replaced boot', async () => {
    const harness = new SchedulerHarness();
    const { scheduler } = harness;
    for (const name of ['a', 'b']) scheduler.handle(sighted(name));
    scheduler.handle(sighted('b', 2, { address: '192.0.2.9:1' }));
    scheduler.handle(sighted('b', 1));
    scheduler.handle(gone('b', 1));
    await harness.end(provisioned);
    expect(harness.runs.last.task.node).toMatchObject({ bootId: boot(2), address: '192.0.2.9:1' });
  });

  it('drops a node if the queue is full, and admits it on a later sighting', async () => {
    const harness = new SchedulerHarness({ queueLimit: 1 });
    const { scheduler } = harness;
    for (const name of ['a', 'b', 'c']) scheduler.handle(sighted(name));
    expect(harness.sink.of('HOST_DROPPED')).toEqual([{ type: 'HOST_DROPPED', count: 1, examples: ['c'] }]);
    expect(scheduler.status.hosts).toEqual({ QUEUED: 1, RUNNING: 1, HELD: 0, BACKING_OFF: 0 });
    await harness.end(provisioned);
    scheduler.handle(sighted('c'));
    await harness.end(provisioned);
    expect(harness.ran).toEqual(['a', 'b', 'c']);
  });
});

describe('a running host', () => {
  it('is superseded by a new boot, which is run next', async () => {
    const harness = new SchedulerHarness();
    const { scheduler } = harness;
    scheduler.handle(sighted('a'));
    scheduler.handle(sighted('a', 2));
    expect(harness.runs.last.interruptions).toEqual(['SUPERSEDED']);
    expect(harness.runs.all).toHaveLength(1);
    await harness.end(supersededByBoot);
    expect(harness.runs.last.task).toMatchObject({ node: { bootId: boot(2) }, fetched: undefined });
  });

  it('is not superseded by the boot that its own Identify found', () => {
    const harness = new SchedulerHarness();
    const { scheduler } = harness;
    scheduler.handle(sighted('a'));
    harness.runs.last.bootId = boot(2);
    scheduler.handle(sighted('a', 2));
    scheduler.handle(sighted('a', 1));
    expect(harness.runs.last.interruptions).toEqual([]);
    scheduler.handle(sighted('a', 3));
    expect(harness.runs.last.interruptions).toEqual(['SUPERSEDED']);
  });

  it('keeps a sighted boot that is newer than the one Identify returned', async () => {
    const harness = new SchedulerHarness();
    const { scheduler } = harness;
    scheduler.handle(sighted('a'));
    scheduler.handle(sighted('a', 3));
    harness.runs.last.bootId = boot(2);
    scheduler.handle(sighted('a', 3, { address: '192.0.2.9:1' }));
    await harness.end(supersededByBoot);
    expect(harness.runs.last.task.node).toMatchObject({ bootId: boot(3), address: '192.0.2.9:1' });
  });

  it('settles its run when the node reports starting with the configuration of that run', () => {
    const harness = new SchedulerHarness();
    const { scheduler } = harness;
    scheduler.handle(sighted('a'));
    scheduler.handle(provisionedEvent('a', 2, undefined));
    expect(harness.runs.last.settled).toBe(false);
    scheduler.handle(provisionedEvent('a', 2, harness.runs.last.runId));
    expect(harness.runs.last.settled).toBe(true);
    expect(harness.runs.last.interruptions).toEqual([]);
  });

  it('keeps fetched data for the next run of the same boot', async () => {
    const harness = new SchedulerHarness();
    const { scheduler } = harness;
    scheduler.handle(sighted('a'));
    const fetched = { bootId: boot(1), certificateSha256: '' };
    harness.runs.last.end({ kind: 'CANCELLED', cause: 'PAUSED' }, fetched);
    await settle();
    expect(harness.runs.last.task.fetched).toBe(fetched);
    scheduler.handle(sighted('a', 2));
    harness.runs.last.end(supersededByBoot, fetched);
    await settle();
    expect(harness.runs.last.task.fetched).toBeUndefined();
  });

  it('discards fetched data if a new boot is sighted after it is requeued', async () => {
    const harness = new SchedulerHarness();
    const { scheduler } = harness;
    scheduler.handle(sighted('a'));
    scheduler.pause();
    await harness.end({ kind: 'CANCELLED', cause: 'PAUSED' }, { bootId: boot(1), certificateSha256: '' });
    scheduler.handle(sighted('a', 2));
    scheduler.resume();
    expect(harness.runs.last.task).toMatchObject({ node: { bootId: boot(2) }, fetched: undefined });
  });

  it('is released instead of rerun if its node has left', async () => {
    const harness = new SchedulerHarness();
    const { scheduler } = harness;
    scheduler.handle(sighted('a'));
    scheduler.handle(gone('a'));
    await harness.end({ kind: 'CANCELLED', cause: 'PAUSED' });
    expect(harness.runs.all).toHaveLength(1);
    expect(harness.sink.of('HOST_RELEASED')).toMatchObject([{ identity: 'a', cause: 'GONE' }]);
  });
});

describe('a hold', () => {
  it('prevents another run of the same boot until it expires', async () => {
    const harness = new SchedulerHarness();
    const { scheduler } = harness;
    scheduler.handle(sighted('a'));
    await harness.end(provisioned);
    scheduler.handle(sighted('a'));
    await harness.clock.advance(59_999);
    expect(scheduler.status.hosts.HELD).toBe(1);
    await harness.clock.advance(1);
    expect(scheduler.status.hosts.HELD).toBe(0);
    scheduler.handle(sighted('a'));
    expect(harness.runs.all).toHaveLength(2);
  });

  it('ends with a new boot', async () => {
    const harness = new SchedulerHarness();
    const { scheduler } = harness;
    scheduler.handle(sighted('a'));
    await harness.end(provisioned);
    scheduler.handle(sighted('a', 2));
    expect(harness.runs.last.task).toMatchObject({ node: { bootId: boot(2) }, fetched: undefined });
    // The hold's timer is cancelled.
    expect(harness.clock.pendingTimers).toBe(0);
  });

  it('ends with a new boot that was sighted past the point of no return', async () => {
    const harness = new SchedulerHarness();
    const { scheduler } = harness;
    scheduler.handle(sighted('a'));
    scheduler.handle(sighted('a', 2));
    await harness.end(provisioned);
    expect(harness.runs.all).toHaveLength(2);
    expect(harness.runs.last.task.node.bootId).toBe(boot(2));
  });

  it('continues if the node started with its configuration during the run', async () => {
    const harness = new SchedulerHarness();
    const { scheduler } = harness;
    scheduler.handle(sighted('a'));
    scheduler.handle(provisionedEvent('a', 2, harness.runs.last.runId));
    await harness.end(provisioned);
    expect(scheduler.status.hosts.HELD).toBe(1);
    expect(harness.runs.all).toHaveLength(1);
  });

  it('continues if the node starts with its configuration after the run', async () => {
    const harness = new SchedulerHarness();
    const { scheduler } = harness;
    scheduler.handle(sighted('a'));
    scheduler.handle(gone('a'));
    await harness.end(provisioned);
    scheduler.handle(provisionedEvent('a', 2, harness.runs.last.runId));
    expect(scheduler.status.hosts.HELD).toBe(1);
    expect(harness.runs.all).toHaveLength(1);
  });

  it('drops the host if it ends while the queue is full', async () => {
    const harness = new SchedulerHarness({ queueLimit: 1 });
    const { scheduler } = harness;
    scheduler.handle(sighted('a'));
    await harness.end(provisioned);
    scheduler.handle(sighted('b'));
    scheduler.handle(sighted('c'));
    scheduler.handle(sighted('a', 2));
    expect(harness.sink.of('HOST_DROPPED')).toMatchObject([{ count: 1, examples: ['a'] }]);
    expect(scheduler.status.hosts.HELD).toBe(0);
  });
});

describe('a pause', () => {
  it('keeps the queue and updates known hosts, but admits no nodes and starts no runs', async () => {
    const harness = new SchedulerHarness();
    const { scheduler } = harness;
    for (const name of ['a', 'b']) scheduler.handle(sighted(name));
    scheduler.pause();
    expect(harness.runs.last.interruptions).toEqual(['PAUSED']);
    await harness.end({ kind: 'CANCELLED', cause: 'PAUSED' });
    scheduler.handle(sighted('b', 1, { address: '192.0.2.9:1' }));
    scheduler.handle(sighted('c'));
    expect(scheduler.status.hosts).toEqual({ QUEUED: 2, RUNNING: 0, HELD: 0, BACKING_OFF: 0 });
    expect(harness.runs.all).toHaveLength(1);
    scheduler.resume();
    expect(harness.ran).toEqual(['a', 'a']);
    await harness.end(provisioned);
    expect(harness.runs.last.task.node).toMatchObject({ identity: 'b', address: '192.0.2.9:1' });
  });
});

describe('a stop', () => {
  it('interrupts runs, shortens their deadlines, starts no more and waits for them', async () => {
    const harness = new SchedulerHarness({ workers: 2 });
    const { scheduler } = harness;
    for (const name of ['a', 'b', 'c']) scheduler.handle(sighted(name));
    const [early, late] = harness.runs.all;
    let stopped = false;
    const stopping = scheduler.stop(20_000).then(() => {
      stopped = true;
    });
    expect(early?.interruptions).toEqual(['STOPPING']);
    expect(late?.graceMs).toBe(20_000);
    early?.end({ kind: 'CANCELLED', cause: 'STOPPING' });
    await settle();
    expect(stopped).toBe(false);
    late?.end(provisioned);
    await stopping;
    scheduler.handle(sighted('d'));
    expect(harness.runs.all).toHaveLength(2);
    expect(scheduler.status.hosts).toEqual({ QUEUED: 1, RUNNING: 0, HELD: 1, BACKING_OFF: 0 });
  });
});

describe('the scheduler status', () => {
  it('reports how long the oldest queued host has waited', async () => {
    const harness = new SchedulerHarness();
    const { scheduler } = harness;
    expect(scheduler.status.oldestQueuedMs).toBe(0);
    for (const name of ['a', 'b', 'c']) scheduler.handle(sighted(name));
    await harness.clock.advance(5_000);
    expect(scheduler.status).toEqual({
      hosts: { QUEUED: 2, RUNNING: 1, HELD: 0, BACKING_OFF: 0 },
      queued: 2,
      oldestQueuedMs: 5_000,
      busyWorkers: 1,
    });
  });

  it('resets the wait for a host requeued at the tail, but not at the head', async () => {
    const harness = new SchedulerHarness();
    const { scheduler } = harness;
    scheduler.handle(sighted('a'));
    await harness.clock.advance(5_000);
    scheduler.pause();
    await harness.end(supersededByBoot);
    expect(scheduler.status.oldestQueuedMs).toBe(0);
    scheduler.resume();
    await harness.clock.advance(5_000);
    scheduler.pause();
    await harness.end({ kind: 'CANCELLED', cause: 'PAUSED' });
    expect(scheduler.status.oldestQueuedMs).toBe(5_000);
  });
});
