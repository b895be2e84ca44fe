// Tests how the helper's circuit breaker affects the fleet.

import { describe, expect, it } from 'vitest';
import { settle } from '../../../test/support/fakes/fake-clock.js';
import type { FakeRun } from '../../../test/support/fakes/fake-runs.js';
import { FleetBench, failure, provisioned } from '../../../test/support/harnesses/fleet-harness.js';
import { sighted } from '../../../test/support/node-events.js';
import type { Outcome } from '../model/outcome.js';
import type { HelperFailure } from '../run/helper-breaker.js';

const helperFailed: HelperFailure = { kind: 'FAILED', reason: 'HELPER_EXIT', message: 'exit code 3' };
const cancelled = (cause: 'BREAKER' | 'PAUSED'): Outcome => ({ kind: 'CANCELLED', cause });

/** A fleet whose runs report helper results to the breaker on demand. */
class Bench extends FleetBench {
  constructor(workers: number, limit: number, names: string) {
    super({ workers }, limit);
    for (const name of names) this.fleet.handle(sighted(name));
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
    const names = new Set(this.fleet.hostReader.page(allHosts).hosts.map(({ identity }) => identity));
    return [...this.fleet.hostReader.queuePositions(names).keys()];
  }

  outcomesOf(name: string): string[] {
    return this.sink.of('RUN_FINISHED').flatMap((it) => (it.identity === name ? [it.outcome] : []));
  }
}

const allHosts = { after: '', prefix: '', states: undefined, size: 1_000 };

describe('a fleet whose helper keeps failing', () => {
  it('stops starting runs at the limit, and cancels the run that opened the breaker', async () => {
    const bench = new Bench(1, 3, 'abcde');
    await bench.fails('a', 'b', 'c');
    expect(['a', 'b', 'c'].map((name) => bench.outcomesOf(name))).toEqual([
      ['FAILED'],
      ['FAILED'],
      ['CANCELLED'],
    ]);
    expect(bench.running).toEqual([]);
    expect(bench.queued).toEqual(['c', 'd', 'e']);
    expect(bench.fleet.status.busyWorkers).toBe(0);
  });

  it('returns interrupted hosts to the head of the queue in their original order', async () => {
    const bench = new Bench(4, 1, 'abcdefg');
    await bench.fails('b');
    await bench.cancel('d', 'a', 'c');
    expect(bench.running).toEqual([]);
    expect(bench.queued).toEqual(['a', 'b', 'c', 'd', 'e', 'f', 'g']);
  });

  it('lets runs that already have a helper reply finish', async () => {
    const bench = new Bench(2, 1, 'abc');
    await bench.fails('a');
    bench.run('b').end(provisioned);
    await settle();
    expect(bench.fleet.status.hosts).toMatchObject({ QUEUED: 2, HELD: 1 });
    expect(bench.running).toEqual([]);
  });

  it('probes with a different host each time and fails none of them', async () => {
    const bench = new Bench(4, 1, 'abc');
    await bench.fails('a');
    await bench.cancel('b', 'c');
    const probes: (string | undefined)[] = [];
    for (let probe = 0; probe < 6; probe++) {
      const name = await bench.next();
      probes.push(name);
      expect(bench.running).toEqual([name]);
      await bench.fails(name ?? '');
    }
    expect(probes).toEqual(['a', 'b', 'c', 'a', 'b', 'c']);
    expect(new Set(bench.sink.of('RUN_FINISHED').map(({ outcome }) => outcome))).toEqual(
      new Set(['CANCELLED']),
    );
  });

  it('does not count cancelled runs as node failures', async () => {
    const bench = new Bench(1, 2, 'a');
    await bench.end(failure());
    bench.fleet.handle(sighted('a'));
    await bench.fails('a');
    bench.fleet.handle(sighted('a'));
    await bench.fails('a');
    await bench.next();
    await bench.fails('a');
    const rows = bench.sink.of('RUN_FINISHED').map(({ outcome, failuresInRow }) => [outcome, failuresInRow]);
    expect(rows).toEqual([
      ['FAILED', 1],
      ['FAILED', 2],
      ['CANCELLED', 2],
      ['CANCELLED', 2],
    ]);
  });

  it('fills all workers after the first usable reply', async () => {
    const bench = new Bench(3, 1, 'abcdef');
    await bench.fails('a');
    await bench.cancel('b', 'c');
    expect(await bench.next()).toBe('a');
    await bench.answers('a');
    expect(bench.running).toEqual(['a', 'b', 'c']);
    for (const name of 'abcdef') {
      bench.run(name).end(provisioned);
      await settle();
    }
    expect(bench.fleet.status.hosts).toMatchObject({ QUEUED: 0, HELD: 6 });
    expect(bench.sink.of('BREAKER_CLOSED')).toHaveLength(1);
  });

  it('probes with the next host immediately if a probe does not reach the helper', async () => {
    const bench = new Bench(1, 1, 'abc');
    await bench.fails('a');
    expect(await bench.next()).toBe('a');
    await bench.end(failure('UNREACHABLE'));
    expect(bench.running).toEqual(['b']);
    await bench.end({ kind: 'SKIPPED_STALE', message: '' });
    expect(bench.running).toEqual(['c']);
    await bench.end(failure('UNREACHABLE'));
    expect(bench.running).toEqual([]);
    expect(bench.fleet.status.queued).toBe(0);
    bench.fleet.handle(sighted('d'));
    expect(bench.running).toEqual(['d']);
  });

  it('keeps a host queued even if an operator requests a run', async () => {
    const bench = new Bench(1, 1, 'ab');
    await bench.fails('a');
    const request = { identity: sighted('a').node.identity, force: false };
    expect(bench.fleet.requests.provision(request)).toBe('DONE');
    expect(bench.running).toEqual([]);
    expect(await bench.next()).toBe('a');
    await bench.fails('a');
    expect(bench.queued).toEqual(['b', 'a']);
  });

  it('does not probe while paused, and resumes with a single probe', async () => {
    const bench = new Bench(2, 1, 'abc');
    await bench.fails('a');
    await bench.cancel('b');
    expect(await bench.next()).toBe('a');
    bench.fleet.pause();
    expect(bench.run('a').interruptions).toEqual(['PAUSED']);
    await bench.end(cancelled('PAUSED'));
    expect(await bench.next()).toBeUndefined();
    bench.fleet.resume();
    expect(bench.running).toEqual(['a']);
    await bench.fails('a');
    expect(bench.queued).toEqual(['b', 'c', 'a']);
  });

  it('probes with the next host if the probing host is released', async () => {
    const bench = new Bench(1, 1, 'ab');
    await bench.fails('a');
    expect(await bench.next()).toBe('a');
    bench.fleet.requests.release(sighted('a').node.identity);
    await bench.end({ kind: 'CANCELLED', cause: 'RELEASED' });
    expect(bench.running).toEqual(['b']);
    expect(bench.sink.of('HOST_RELEASED').map(({ identity }) => identity)).toEqual(['a']);
  });

  it('does not probe while stopping', async () => {
    const bench = new Bench(1, 1, 'ab');
    await bench.fails('a');
    await bench.fleet.stop(20_000);
    expect(await bench.next()).toBeUndefined();
  });
});
