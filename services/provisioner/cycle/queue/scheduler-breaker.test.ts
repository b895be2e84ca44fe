// Tests how the helper's circuit breaker affects the scheduler.

import { describe, expect, it } from 'vitest';
import { settle } from '../../../../test/support/fakes/fake-clock.ts';
import type { FakeRun } from '../../../../test/support/fakes/fake-runs.ts';
import {
  failure,
  provisioned,
  SchedulerHarness,
} from '../../../../test/support/harnesses/scheduler-harness.ts';
import { sighted } from '../../../../test/support/node-events.ts';
import type { Outcome } from '../../model/outcome.ts';
import type { HelperFailure } from '../run/helper-breaker.ts';

const helperFailed: HelperFailure = { kind: 'FAILED', reason: 'HELPER_EXIT', message: 'exit code 3' };
const cancelled = (cause: 'BREAKER' | 'PAUSED'): Outcome => ({ kind: 'CANCELLED', cause });

/** A scheduler whose runs report helper results to the breaker on demand. */
class Harness extends SchedulerHarness {
  constructor(workers: number, limit: number, names: string) {
    super({ workers }, limit);
    for (const name of names) this.scheduler.handle(sighted(name));
  }

  /** Returns the node's active run. */
  run(name: string): FakeRun {
    const run = this.runs.open.find(({ task }) => task.node.identity === name);
    if (run === undefined) throw new Error(`${name} has no active run`);
    return run;
  }

  /** Fails the helper call of each node in turn. */
  async fails(...names: string[]): Promise<void> {
    for (const name of names) {
      const run = this.run(name);
      run.end(this.breaker.failed(run.runId, helperFailed));
      await settle();
    }
  }

  /** Ends the runs that the breaker interrupted, in the given order. */
  async cancel(...names: string[]): Promise<void> {
    for (const name of names) {
      const run = this.run(name);
      expect(run.interruptions).toEqual(['BREAKER']);
      run.end(cancelled('BREAKER'));
      await settle();
    }
  }

  /** Reports a usable helper reply. The node's run continues. */
  async answers(name: string): Promise<void> {
    this.run(name);
    this.breaker.answered();
    await settle();
  }

  async next(): Promise<string | undefined> {
    const before = this.runs.all.length;
    await this.clock.advance(10_000);
    return this.ran[before];
  }

  get running(): string[] {
    return this.runs.open.map(({ task }) => task.node.identity).sort();
  }

  get queued(): string[] {
    const names = new Set(this.scheduler.hostReader.page(allHosts).hosts.map(({ identity }) => identity));
    return [...this.scheduler.hostReader.queuePositions(names).keys()];
  }

  outcomesOf(name: string): string[] {
    return this.sink.of('RUN_FINISHED').flatMap((it) => (it.identity === name ? [it.outcome] : []));
  }
}

const allHosts = { after: '', prefix: '', states: undefined, size: 1_000 };

describe('a scheduler whose helper keeps failing', () => {
  it('stops starting runs at the limit, and cancels the run that opened the breaker', async () => {
    const harness = new Harness(1, 3, 'abcde');
    await harness.fails('a', 'b', 'c');
    expect(['a', 'b', 'c'].map((name) => harness.outcomesOf(name))).toEqual([
      ['FAILED'],
      ['FAILED'],
      ['CANCELLED'],
    ]);
    expect(harness.running).toEqual([]);
    expect(harness.queued).toEqual(['c', 'd', 'e']);
    expect(harness.scheduler.status.busyWorkers).toBe(0);
  });

  it('returns interrupted hosts to the head of the queue in their original order', async () => {
    const harness = new Harness(4, 1, 'abcdefg');
    await harness.fails('b');
    await harness.cancel('d', 'a', 'c');
    expect(harness.running).toEqual([]);
    expect(harness.queued).toEqual(['a', 'b', 'c', 'd', 'e', 'f', 'g']);
  });

  it('lets runs that already have a helper reply finish', async () => {
    const harness = new Harness(2, 1, 'abc');
    await harness.fails('a');
    harness.run('b').end(provisioned);
    await settle();
    expect(harness.scheduler.status.hosts).toMatchObject({ QUEUED: 2, HELD: 1 });
    expect(harness.running).toEqual([]);
  });

  it('probes with a different host each time and fails none of them', async () => {
    const harness = new Harness(4, 1, 'abc');
    await harness.fails('a');
    await harness.cancel('b', 'c');
    const probes: (string | undefined)[] = [];
    for (let probe = 0; probe < 6; probe++) {
      const name = await harness.next();
      probes.push(name);
      expect(harness.running).toEqual([name]);
      await harness.fails(name ?? '');
    }
    expect(probes).toEqual(['a', 'b', 'c', 'a', 'b', 'c']);
    expect(new Set(harness.sink.of('RUN_FINISHED').map(({ outcome }) => outcome))).toEqual(
      new Set(['CANCELLED']),
    );
  });

  it('does not count cancelled runs as node failures', async () => {
    const harness = new Harness(1, 2, 'a');
    await harness.end(failure());
    harness.scheduler.handle(sighted('a'));
    await harness.fails('a');
    harness.scheduler.handle(sighted('a'));
    await harness.fails('a');
    await harness.next();
    await harness.fails('a');
    const rows = harness.sink
      .of('RUN_FINISHED')
      .map(({ outcome, failuresInRow }) => [outcome, failuresInRow]);
    expect(rows).toEqual([
      ['FAILED', 1],
      ['FAILED', 2],
      ['CANCELLED', 2],
      ['CANCELLED', 2],
    ]);
  });

  it('fills all workers after the first usable reply', async () => {
    const harness = new Harness(3, 1, 'abcdef');
    await harness.fails('a');
    await harness.cancel('b', 'c');
    expect(await harness.next()).toBe('a');
    await harness.answers('a');
    expect(harness.running).toEqual(['a', 'b', 'c']);
    for (const name of 'abcdef') {
      harness.run(name).end(provisioned);
      await settle();
    }
    expect(harness.scheduler.status.hosts).toMatchObject({ QUEUED: 0, HELD: 6 });
    expect(harness.sink.of('BREAKER_CLOSED')).toHaveLength(1);
  });

  it('probes with the next host immediately if a probe does not reach the helper', async () => {
    const harness = new Harness(1, 1, 'abc');
    await harness.fails('a');
    expect(await harness.next()).toBe('a');
    await harness.end(failure('UNREACHABLE'));
    expect(harness.running).toEqual(['b']);
    await harness.end({ kind: 'SKIPPED_STALE', message: '' });
    expect(harness.running).toEqual(['c']);
    await harness.end(failure('UNREACHABLE'));
    expect(harness.running).toEqual([]);
    expect(harness.scheduler.status.queued).toBe(0);
    harness.scheduler.handle(sighted('d'));
    expect(harness.running).toEqual(['d']);
  });

  it('keeps a host queued even if an operator requests a run', async () => {
    const harness = new Harness(1, 1, 'ab');
    await harness.fails('a');
    const request = { identity: sighted('a').node.identity, by: 'ops', force: false };
    expect(harness.scheduler.requests.provision(request)).toBe('DONE');
    expect(harness.running).toEqual([]);
    expect(await harness.next()).toBe('a');
    await harness.fails('a');
    expect(harness.queued).toEqual(['b', 'a']);
  });

  it('does not probe while paused, and resumes with a single probe', async () => {
    const harness = new Harness(2, 1, 'abc');
    await harness.fails('a');
    await harness.cancel('b');
    expect(await harness.next()).toBe('a');
    harness.scheduler.pause();
    expect(harness.run('a').interruptions).toEqual(['PAUSED']);
    await harness.end(cancelled('PAUSED'));
    expect(await harness.next()).toBeUndefined();
    harness.scheduler.resume();
    expect(harness.running).toEqual(['a']);
    await harness.fails('a');
    expect(harness.queued).toEqual(['b', 'c', 'a']);
  });

  it('probes with the next host if the probing host is released', async () => {
    const harness = new Harness(1, 1, 'ab');
    await harness.fails('a');
    expect(await harness.next()).toBe('a');
    harness.scheduler.requests.release(sighted('a').node.identity, 'ops');
    await harness.end({ kind: 'CANCELLED', cause: 'RELEASED' });
    expect(harness.running).toEqual(['b']);
    expect(harness.sink.of('HOST_RELEASED').map(({ identity }) => identity)).toEqual(['a']);
  });

  it('does not probe while stopping', async () => {
    const harness = new Harness(1, 1, 'ab');
    await harness.fails('a');
    await harness.scheduler.stop(20_000);
    expect(await harness.next()).toBeUndefined();
  });
});
