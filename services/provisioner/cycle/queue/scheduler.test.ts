import { describe, expect, it } from 'vitest';
import { settle } from '../../../../test/support/fakes/fake-clock.js';
import {
  FleetHarness,
  provisioned,
  supersededByBoot,
} from '../../../../test/support/harnesses/fleet-harness.js';
import { boot, gone, node, provisionedEvent, sighted } from '../../../../test/support/node-events.js';

describe('admission', () => {
  it('runs a sighted node once, however often it is sighted', () => {
    const harness = new FleetHarness({ workers: 4 });
    const { fleet } = harness;
    for (let times = 0; times < 3; times++) fleet.handle(sighted('a'));
    expect(harness.ran).toEqual(['a']);
    expect(harness.sink.types).toEqual(['HOST_QUEUED', 'RUN_STARTED']);
  });

  it('keeps the queue position and updates the details when a host is sighted again', async () => {
    const harness = new FleetHarness();
    const { fleet } = harness;
    for (const name of ['a', 'b', 'c']) fleet.handle(sighted(name));
    fleet.handle(sighted('b', 2, { address: '192.0.2.9:1', certificateSha256: 'ab' }));
    await harness.end(provisioned);
    expect(harness.runs.last.task.node).toEqual(
      node('b', 2, { address: '192.0.2.9:1', certificateSha256: 'ab' }),
    );
  });

  it('releases a queued host whose node has left', async () => {
    const harness = new FleetHarness();
    const { fleet } = harness;
    for (const name of ['a', 'b', 'c', 'd']) fleet.handle(sighted(name));
    fleet.handle(gone('b', 1, 'EXPIRED'));
    fleet.handle(provisionedEvent('c', 2));
    await harness.end(provisioned);
    expect(harness.ran).toEqual(['a', 'd']);
    expect(harness.sink.of('HOST_RELEASED').map(({ identity, cause }) => [identity, cause])).toEqual([
      ['b', 'GONE'],
      ['c', 'CONFIGURED'],
    ]);
  });

  it('ignores events from a replaced boot', async () => {
    const harness = new FleetHarness();
    const { fleet } = harness;
    for (const name of ['a', 'b']) fleet.handle(sighted(name));
    fleet.handle(sighted('b', 2, { address: '192.0.2.9:1' }));
    fleet.handle(sighted('b', 1));
    fleet.handle(gone('b', 1));
    await harness.end(provisioned);
    expect(harness.runs.last.task.node).toMatchObject({ bootId: boot(2), address: '192.0.2.9:1' });
  });

  it('drops a node if the queue is full, and admits it on a later sighting', async () => {
    const harness = new FleetHarness({ queueLimit: 1 });
    const { fleet } = harness;
    for (const name of ['a', 'b', 'c']) fleet.handle(sighted(name));
    expect(harness.sink.of('HOST_DROPPED')).toEqual([{ type: 'HOST_DROPPED', count: 1, examples: ['c'] }]);
    expect(fleet.status.hosts).toEqual({ QUEUED: 1, RUNNING: 1, HELD: 0, BACKING_OFF: 0 });
    await harness.end(provisioned);
    fleet.handle(sighted('c'));
    await harness.end(provisioned);
    expect(harness.ran).toEqual(['a', 'b', 'c']);
  });
});

describe('a running host', () => {
  it('is superseded by a new boot, which is run next', async () => {
    const harness = new FleetHarness();
    const { fleet } = harness;
    fleet.handle(sighted('a'));
    fleet.handle(sighted('a', 2));
    expect(harness.runs.last.interruptions).toEqual(['SUPERSEDED']);
    expect(harness.runs.all).toHaveLength(1);
    await harness.end(supersededByBoot);
    expect(harness.runs.last.task).toMatchObject({ node: { bootId: boot(2) }, fetched: undefined });
  });

  it('is not superseded by the boot that its own Identify found', () => {
    const harness = new FleetHarness();
    const { fleet } = harness;
    fleet.handle(sighted('a'));
    harness.runs.last.bootId = boot(2);
    fleet.handle(sighted('a', 2));
    fleet.handle(sighted('a', 1));
    expect(harness.runs.last.interruptions).toEqual([]);
    fleet.handle(sighted('a', 3));
    expect(harness.runs.last.interruptions).toEqual(['SUPERSEDED']);
  });

  it('keeps a sighted boot that is newer than the one Identify returned', async () => {
    const harness = new FleetHarness();
    const { fleet } = harness;
    fleet.handle(sighted('a'));
    fleet.handle(sighted('a', 3));
    harness.runs.last.bootId = boot(2);
    fleet.handle(sighted('a', 3, { address: '192.0.2.9:1' }));
    await harness.end(supersededByBoot);
    expect(harness.runs.last.task.node).toMatchObject({ bootId: boot(3), address: '192.0.2.9:1' });
  });

  it('settles its run when the node reports starting with the configuration of that run', () => {
    const harness = new FleetHarness();
    const { fleet } = harness;
    fleet.handle(sighted('a'));
    fleet.handle(provisionedEvent('a', 2, undefined));
    expect(harness.runs.last.settled).toBe(false);
    fleet.handle(provisionedEvent('a', 2, harness.runs.last.runId));
    expect(harness.runs.last.settled).toBe(true);
    expect(harness.runs.last.interruptions).toEqual([]);
  });

  it('keeps fetched data for the next run of the same boot', async () => {
    const harness = new FleetHarness();
    const { fleet } = harness;
    fleet.handle(sighted('a'));
    const fetched = { bootId: boot(1), certificateSha256: '' };
    harness.runs.last.end({ kind: 'CANCELLED', cause: 'PAUSED' }, fetched);
    await settle();
    expect(harness.runs.last.task.fetched).toBe(fetched);
    fleet.handle(sighted('a', 2));
    harness.runs.last.end(supersededByBoot, fetched);
    await settle();
    expect(harness.runs.last.task.fetched).toBeUndefined();
  });

  it('discards fetched data if a new boot is sighted after it is requeued', async () => {
    const harness = new FleetHarness();
    const { fleet } = harness;
    fleet.handle(sighted('a'));
    fleet.pause();
    await harness.end({ kind: 'CANCELLED', cause: 'PAUSED' }, { bootId: boot(1), certificateSha256: '' });
    fleet.handle(sighted('a', 2));
    fleet.resume();
    expect(harness.runs.last.task).toMatchObject({ node: { bootId: boot(2) }, fetched: undefined });
  });

  it('is released instead of rerun if its node has left', async () => {
    const harness = new FleetHarness();
    const { fleet } = harness;
    fleet.handle(sighted('a'));
    fleet.handle(gone('a'));
    await harness.end({ kind: 'CANCELLED', cause: 'PAUSED' });
    expect(harness.runs.all).toHaveLength(1);
    expect(harness.sink.of('HOST_RELEASED')).toMatchObject([{ identity: 'a', cause: 'GONE' }]);
  });
});

describe('a hold', () => {
  it('prevents another run of the same boot until it expires', async () => {
    const harness = new FleetHarness();
    const { fleet } = harness;
    fleet.handle(sighted('a'));
    await harness.end(provisioned);
    fleet.handle(sighted('a'));
    await harness.clock.advance(59_999);
    expect(fleet.status.hosts.HELD).toBe(1);
    await harness.clock.advance(1);
    expect(fleet.status.hosts.HELD).toBe(0);
    fleet.handle(sighted('a'));
    expect(harness.runs.all).toHaveLength(2);
  });

  it('ends with a new boot', async () => {
    const harness = new FleetHarness();
    const { fleet } = harness;
    fleet.handle(sighted('a'));
    await harness.end(provisioned);
    fleet.handle(sighted('a', 2));
    expect(harness.runs.last.task).toMatchObject({ node: { bootId: boot(2) }, fetched: undefined });
    // The hold's timer is cancelled.
    expect(harness.clock.pendingTimers).toBe(0);
  });

  it('ends with a new boot that was sighted past the point of no return', async () => {
    const harness = new FleetHarness();
    const { fleet } = harness;
    fleet.handle(sighted('a'));
    fleet.handle(sighted('a', 2));
    await harness.end(provisioned);
    expect(harness.runs.all).toHaveLength(2);
    expect(harness.runs.last.task.node.bootId).toBe(boot(2));
  });

  it('continues if the node started with its configuration during the run', async () => {
    const harness = new FleetHarness();
    const { fleet } = harness;
    fleet.handle(sighted('a'));
    fleet.handle(provisionedEvent('a', 2, harness.runs.last.runId));
    await harness.end(provisioned);
    expect(fleet.status.hosts.HELD).toBe(1);
    expect(harness.runs.all).toHaveLength(1);
  });

  it('continues if the node starts with its configuration after the run', async () => {
    const harness = new FleetHarness();
    const { fleet } = harness;
    fleet.handle(sighted('a'));
    fleet.handle(gone('a'));
    await harness.end(provisioned);
    fleet.handle(provisionedEvent('a', 2, harness.runs.last.runId));
    expect(fleet.status.hosts.HELD).toBe(1);
    expect(harness.runs.all).toHaveLength(1);
  });

  it('drops the host if it ends while the queue is full', async () => {
    const harness = new FleetHarness({ queueLimit: 1 });
    const { fleet } = harness;
    fleet.handle(sighted('a'));
    await harness.end(provisioned);
    fleet.handle(sighted('b'));
    fleet.handle(sighted('c'));
    fleet.handle(sighted('a', 2));
    expect(harness.sink.of('HOST_DROPPED')).toMatchObject([{ count: 1, examples: ['a'] }]);
    expect(fleet.status.hosts.HELD).toBe(0);
  });
});

describe('a pause', () => {
  it('keeps the queue and updates known hosts, but admits no nodes and starts no runs', async () => {
    const harness = new FleetHarness();
    const { fleet } = harness;
    for (const name of ['a', 'b']) fleet.handle(sighted(name));
    fleet.pause();
    expect(harness.runs.last.interruptions).toEqual(['PAUSED']);
    await harness.end({ kind: 'CANCELLED', cause: 'PAUSED' });
    fleet.handle(sighted('b', 1, { address: '192.0.2.9:1' }));
    fleet.handle(sighted('c'));
    expect(fleet.status.hosts).toEqual({ QUEUED: 2, RUNNING: 0, HELD: 0, BACKING_OFF: 0 });
    expect(harness.runs.all).toHaveLength(1);
    fleet.resume();
    expect(harness.ran).toEqual(['a', 'a']);
    await harness.end(provisioned);
    expect(harness.runs.last.task.node).toMatchObject({ identity: 'b', address: '192.0.2.9:1' });
  });
});

describe('a stop', () => {
  it('interrupts runs, shortens their deadlines, starts no more and waits for them', async () => {
    const harness = new FleetHarness({ workers: 2 });
    const { fleet } = harness;
    for (const name of ['a', 'b', 'c']) fleet.handle(sighted(name));
    const [early, late] = harness.runs.all;
    let stopped = false;
    const stopping = fleet.stop(20_000).then(() => {
      stopped = true;
    });
    expect(early?.interruptions).toEqual(['STOPPING']);
    expect(late?.graceMs).toBe(20_000);
    early?.end({ kind: 'CANCELLED', cause: 'STOPPING' });
    await settle();
    expect(stopped).toBe(false);
    late?.end(provisioned);
    await stopping;
    fleet.handle(sighted('d'));
    expect(harness.runs.all).toHaveLength(2);
    expect(fleet.status.hosts).toEqual({ QUEUED: 1, RUNNING: 0, HELD: 1, BACKING_OFF: 0 });
  });
});

describe('the fleet status', () => {
  it('reports how long the oldest queued host has waited', async () => {
    const harness = new FleetHarness();
    const { fleet } = harness;
    expect(fleet.status.oldestQueuedMs).toBe(0);
    for (const name of ['a', 'b', 'c']) fleet.handle(sighted(name));
    await harness.clock.advance(5_000);
    expect(fleet.status).toEqual({
      hosts: { QUEUED: 2, RUNNING: 1, HELD: 0, BACKING_OFF: 0 },
      queued: 2,
      oldestQueuedMs: 5_000,
      busyWorkers: 1,
    });
  });

  it('resets the wait for a host requeued at the tail, but not at the head', async () => {
    const harness = new FleetHarness();
    const { fleet } = harness;
    fleet.handle(sighted('a'));
    await harness.clock.advance(5_000);
    fleet.pause();
    await harness.end(supersededByBoot);
    expect(fleet.status.oldestQueuedMs).toBe(0);
    fleet.resume();
    await harness.clock.advance(5_000);
    fleet.pause();
    await harness.end({ kind: 'CANCELLED', cause: 'PAUSED' });
    expect(fleet.status.oldestQueuedMs).toBe(5_000);
  });
});
