import { describe, expect, it } from 'vitest';
import {
  failure,
  intervalMs,
  provisioned,
  SchedulerHarness,
} from '../../../../test/support/harnesses/scheduler-harness.ts';
import { gone, identity, sighted } from '../../../../test/support/node-events.ts';
import type { HostState } from './admission.ts';
import type { HostQuery, HostView } from './host-reader.ts';

const all: HostQuery = { after: '', prefix: '', states: undefined, size: 1_000 };

const names = (hosts: readonly HostView[]) => hosts.map((host): string => host.identity);

describe('a host view', () => {
  it('has the state, with its start and end times', async () => {
    const harness = new SchedulerHarness();
    const a = identity('a');
    const start = harness.clock.now();
    await harness.clock.advance(1_000);
    harness.scheduler.handle(sighted('b'));
    harness.scheduler.handle(sighted('a'));
    await harness.clock.advance(2_000);
    expect(harness.scheduler.hostReader.get(a)).toMatchObject({
      state: 'QUEUED',
      since: start + 1_000,
      until: undefined,
      admittedAt: start + 1_000,
      lastSightedAt: start + 1_000,
      isStale: false,
      run: undefined,
    });
    await harness.end(provisioned);
    await harness.clock.advance(500);
    const wait = { kind: 'HELPER', since: harness.clock.monotonic() - 200 } as const;
    harness.runs.last.progress = { step: 'HELPER', wait, lastError: undefined };
    expect(harness.scheduler.hostReader.get(a)).toMatchObject({
      state: 'RUNNING',
      since: start + 3_000,
      run: {
        runId: harness.runs.last.runId,
        progress: { step: 'HELPER', wait: { kind: 'HELPER', since: start + 3_300 } },
      },
    });
    expect(harness.scheduler.hostReader.get(identity('b'))).toMatchObject({
      state: 'HELD',
      since: start + 3_000,
      until: start + 63_000,
    });
  });

  it('has the fetched version until the node reboots', async () => {
    const harness = new SchedulerHarness();
    const b = identity('b');
    harness.scheduler.handle(sighted('b'));
    const { node } = harness.runs.last.task;
    const inventory = { value: { version: '1.2.3' } as never, fetchedAt: 0 };
    await harness.end(provisioned, { bootId: node.bootId, certificateSha256: '', inventory });
    expect(harness.scheduler.hostReader.get(b)?.version).toBe('1.2.3');
    harness.scheduler.handle(sighted('b', 2));
    expect(harness.scheduler.hostReader.get(b)?.version).toBe('');
  });

  it('is stale if the last sighting is too old for a run', async () => {
    const harness = new SchedulerHarness();
    harness.scheduler.handle(sighted('a'));
    harness.scheduler.handle(sighted('b'));
    await harness.clock.advance(2 * intervalMs + 1);
    expect(harness.scheduler.hostReader.get(identity('b'))?.isStale).toBe(true);
  });

  it('is passed to onRelease with the state before the release', async () => {
    const released: [string, HostState, string][] = [];
    const harness = new SchedulerHarness({
      onRelease: ({ identity: name, state }, cause) => released.push([name, state, cause]),
    });
    harness.scheduler.handle(sighted('a'));
    harness.scheduler.handle(sighted('b'));
    harness.scheduler.handle(gone('b'));
    await harness.end(failure());
    expect(released).toEqual([
      ['b', 'QUEUED', 'GONE'],
      ['a', 'RUNNING', 'RUN_FINISHED'],
    ]);
    expect(harness.records.get(identity('a'))?.failures).toBe(1);
  });
});

describe('a page of hosts', () => {
  it('continues after the previous page in identity order, and reports whether more follow', () => {
    const harness = new SchedulerHarness({ workers: 0 });
    for (const name of ['c', 'a', 'e', 'b', 'd']) harness.scheduler.handle(sighted(name));
    const { hostReader } = harness.scheduler;
    const first = hostReader.page({ ...all, size: 2 });
    expect([names(first.hosts), first.more]).toEqual([['a', 'b'], true]);
    harness.scheduler.handle(gone('b'));
    harness.scheduler.handle(sighted('bb'));
    const second = hostReader.page({ ...all, after: 'b', size: 3 });
    expect([names(second.hosts), second.more]).toEqual([['bb', 'c', 'd'], true]);
    expect(hostReader.page({ ...all, after: 'd', size: 1 })).toMatchObject({ more: false });
    expect(hostReader.page({ ...all, after: 'z' })).toEqual({ hosts: [], more: false });
  });

  it('is filtered by prefix and state', () => {
    const harness = new SchedulerHarness();
    for (const name of ['web2', 'web1', 'db1', 'web10', 'x']) harness.scheduler.handle(sighted(name));
    const { hostReader } = harness.scheduler;
    expect(names(hostReader.page({ ...all, prefix: 'web' }).hosts)).toEqual(['web1', 'web10', 'web2']);
    expect(names(hostReader.page({ ...all, prefix: 'web', after: 'web1' }).hosts)).toEqual(['web10', 'web2']);
    expect(names(hostReader.page({ ...all, states: new Set(['RUNNING']) }).hosts)).toEqual(['web2']);
    expect(names(hostReader.page({ ...all, states: new Set() }).hosts)).toEqual([]);
  });
});

it('reports queue positions in dequeue order', () => {
  const harness = new SchedulerHarness({ workers: 0, queueLimit: 4 });
  const at = (source: number) => ({ address: `192.0.2.${source}:1` });
  for (const name of ['a', 'b', 'c']) harness.scheduler.handle(sighted(name, 1, at(1)));
  harness.scheduler.handle(sighted('d', 1, at(2)));
  const positions = harness.scheduler.hostReader.queuePositions(new Set(['a', 'b', 'd', 'x'].map(identity)));
  // The queue is more than half full, so it is round-robin by source.
  expect([...positions]).toEqual([
    ['a', 1],
    ['d', 2],
    ['b', 3],
  ]);
});
