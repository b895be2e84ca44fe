import { expect, it } from 'vitest';
import { newRunId, type RunId } from '../../../shared/model/identity.js';
import {
  FleetBench,
  failure,
  intervalMs,
  provisioned,
} from '../../../test/support/harnesses/fleet-harness.js';
import { gone, identity, node, sighted } from '../../../test/support/node-events.js';
import type { Sighting } from '../model/node-event.js';

const name = identity('a');

/** A fleet with one node, whose first run is in progress. */
class Bench extends FleetBench {
  boot = 1;
  #sighting: Sighting = sighted(name);

  constructor() {
    const reported = new Set<RunId>();
    super({
      backoffMaxMs: 10 * intervalMs,
      rolledBack: (_identity, runId) => !reported.has(runId) && reported.add(runId).has(runId),
    });
    this.sight();
  }

  get state() {
    return this.fleet.hostReader.get(name)?.state;
  }

  get failures() {
    return this.sink.events.filter((event) => event.type === 'ACTIVATION_FAILED');
  }

  sight(): void {
    this.fleet.handle(this.#sighting);
  }

  /** Sights a new boot that reports the rollback of a run. */
  rollBack(runId = this.runs.last.runId): void {
    this.boot += 1;
    this.#sighting = { ...sighted(name, this.boot), activationFailure: { runId, message: 'no nginx' } };
    this.sight();
  }

  /** Keeps sighting the node until its next run starts, and returns how many intervals that took. */
  async intervalsUntilNextRun(): Promise<number> {
    const before = this.runs.all.length;
    let intervals = 0;
    for (; this.runs.all.length === before && intervals < 100; intervals += 1) {
      await this.clock.advance(intervalMs);
      this.sight();
    }
    return intervals;
  }
}

it('emits one event and backs off from the first failure', async () => {
  const bench = new Bench();
  const { runId } = bench.runs.last;
  await bench.end(provisioned);
  bench.rollBack();
  bench.sight();
  expect(bench.failures).toEqual([
    {
      type: 'ACTIVATION_FAILED',
      identity: name,
      runId,
      message: 'no nginx',
      failuresInRow: 1,
      backoffMs: intervalMs,
    },
  ]);
  expect(bench.state).toBe('BACKING_OFF');
  expect(bench.fleet.hostReader.failuresInRow(name)).toBe(1);
});

it.each(['after', 'before'])(
  'doubles the backoff without PROVISION_LOOP if reports arrive %s the run ends',
  async (order) => {
    const bench = new Bench();
    const waited: number[] = [];
    for (let round = 0; round < 5; round += 1) {
      if (order === 'before') bench.rollBack();
      await bench.end(provisioned);
      if (order === 'after') bench.rollBack();
      waited.push(await bench.intervalsUntilNextRun());
    }
    expect(waited.slice(0, 3)).toEqual([1, 2, 4]);
    expect(Math.max(...waited)).toBeLessThanOrEqual(10);
    expect(bench.failures.map(({ failuresInRow }) => failuresInRow)).toEqual([1, 2, 3, 4, 5]);
    expect(bench.sink.events.map(({ type }) => type)).not.toContain('PROVISION_LOOP');
  },
);

it('does not count a rollback reported during its run towards a provisioning loop', async () => {
  const bench = new Bench();
  for (let round = 0; round < 4; round += 1) {
    bench.rollBack();
    await bench.end(provisioned);
    bench.fleet.requests.release(name);
    bench.sight();
    expect(bench.state).toBe('RUNNING');
  }
});

it('settles the run if the report arrives while it is in progress', () => {
  const bench = new Bench();
  bench.rollBack();
  expect(bench.runs.last.settled).toBe(true);
});

it('resets the count after a confirmation', async () => {
  const bench = new Bench();
  await bench.end(provisioned);
  bench.rollBack();
  await bench.intervalsUntilNextRun();
  await bench.end(provisioned);
  bench.fleet.confirmed(name);
  expect(bench.fleet.hostReader.failuresInRow(name)).toBe(0);
  bench.rollBack(newRunId());
  expect(bench.failures.at(-1)).toMatchObject({ failuresInRow: 1, backoffMs: intervalMs });
});

it('backs off if the hold ended before the report arrived', async () => {
  const bench = new Bench();
  await bench.end(provisioned);
  await bench.clock.advance(2 * intervalMs);
  expect(bench.state).toBeUndefined();
  bench.rollBack();
  expect(bench.state).toBe('BACKING_OFF');
});

it('emits the event while paused and applies the backoff after the pause', async () => {
  const bench = new Bench();
  await bench.end(failure('RPC_FAILED'));
  bench.fleet.pause();
  bench.rollBack();
  expect([bench.failures.length, bench.state]).toEqual([1, undefined]);
  bench.fleet.resume();
  bench.sight();
  expect([bench.failures.length, bench.state]).toEqual([1, 'BACKING_OFF']);
});

it('keeps the backoff when the agent restarts', async () => {
  const bench = new Bench();
  await bench.end(provisioned);
  bench.rollBack();
  bench.fleet.handle(gone(name, bench.boot));
  bench.rollBack();
  expect([bench.failures.length, bench.state]).toEqual([1, 'BACKING_OFF']);
});

it('takes a queued host out of the queue', async () => {
  const bench = new Bench();
  const { runId } = bench.runs.last;
  bench.fleet.handle(sighted('b'));
  await bench.end(failure('RPC_FAILED'));
  bench.sight();
  expect(bench.state).toBe('QUEUED');
  bench.rollBack(runId);
  expect([bench.state, bench.fleet.status.queued]).toEqual(['BACKING_OFF', 0]);
});

it('retries at once when an operator provisions the host', async () => {
  const bench = new Bench();
  await bench.end(provisioned);
  bench.rollBack();
  expect(bench.fleet.requests.provision({ identity: name, force: false })).toBe('DONE');
  expect(bench.state).toBe('RUNNING');
});

it('does not disturb a newer run if the report arrives late', async () => {
  const bench = new Bench();
  const { runId } = bench.runs.last;
  await bench.end(provisioned);
  bench.fleet.requests.provision({ identity: name, force: false, identified: node(name, 2) });
  bench.rollBack(runId);
  expect(bench.failures).toMatchObject([{ runId, backoffMs: undefined }]);
  expect(bench.runs.last).toMatchObject({ settled: false, interruptions: [] });
});
