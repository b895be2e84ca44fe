import { expect, it } from 'vitest';
import { newRunId } from '../../../../shared/model/identity.ts';
import {
  failure,
  intervalMs,
  provisioned,
  SchedulerHarness,
} from '../../../../test/support/harnesses/scheduler-harness.ts';
import { gone, identity, node, provisionedEvent, sighted } from '../../../../test/support/node-events.ts';
import { event } from '../../../../test/support/provisioning-events.ts';
import type { Sighting } from '../../model/node-event.ts';

const name = identity('a');

/** A scheduler with one node, whose first run is in progress. */
class Harness extends SchedulerHarness {
  boot = 1;
  #sighting: Sighting = sighted(name);

  constructor() {
    super({ backoffMaxMs: 10 * intervalMs });
    this.sight();
  }

  get state() {
    return this.scheduler.hostReader.get(name)?.state;
  }

  get failures() {
    return this.sink.events.filter((event) => event.type === 'ACTIVATION_FAILED');
  }

  sight(): void {
    this.intake.handle(this.#sighting);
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
  const harness = new Harness();
  const { runId } = harness.runs.last;
  await harness.end(provisioned);
  harness.rollBack();
  harness.sight();
  expect(harness.failures).toEqual([
    {
      type: 'ACTIVATION_FAILED',
      identity: name,
      runId,
      message: 'no nginx',
      failuresInRow: 1,
      backoffMs: intervalMs,
    },
  ]);
  expect(harness.state).toBe('BACKING_OFF');
  expect(harness.records.get(name)?.failures).toBe(1);
});

it.each(['after', 'before'])(
  'doubles the backoff without PROVISION_LOOP if reports arrive %s the run ends',
  async (order) => {
    const harness = new Harness();
    const waited: number[] = [];
    for (let round = 0; round < 5; round += 1) {
      if (order === 'before') harness.rollBack();
      await harness.end(provisioned);
      if (order === 'after') harness.rollBack();
      waited.push(await harness.intervalsUntilNextRun());
    }
    expect(waited.slice(0, 3)).toEqual([1, 2, 4]);
    expect(Math.max(...waited)).toBeLessThanOrEqual(10);
    expect(harness.failures.map(({ failuresInRow }) => failuresInRow)).toEqual([1, 2, 3, 4, 5]);
    expect(harness.sink.events.map(({ type }) => type)).not.toContain('PROVISION_LOOP');
  },
);

it('does not count a rollback reported during its run towards a provisioning loop', async () => {
  const harness = new Harness();
  for (let round = 0; round < 4; round += 1) {
    harness.rollBack();
    await harness.end(provisioned);
    harness.scheduler.requests.release(name, 'ops');
    harness.sight();
    expect(harness.state).toBe('RUNNING');
  }
});

it('settles the run if the report arrives while it is in progress', () => {
  const harness = new Harness();
  harness.rollBack();
  expect(harness.runs.last.settled).toBe(true);
});

it('resets the count after a confirmation', async () => {
  const harness = new Harness();
  await harness.end(provisioned);
  harness.rollBack();
  await harness.intervalsUntilNextRun();
  await harness.end(provisioned);
  harness.intake.handle(provisionedEvent(name, 3, harness.runs.last.runId));
  expect(harness.records.get(name)?.failures).toBe(0);
  harness.intake.handle(sighted(name, 4));
  await harness.end(provisioned);
  harness.boot = 4;
  harness.rollBack();
  expect(harness.failures.at(-1)).toMatchObject({ failuresInRow: 1, backoffMs: intervalMs });
});

it("ignores the rollback of an unknown run, another node's run, a confirmed run and a run that sent nothing", async () => {
  const harness = new Harness();
  await harness.end(failure());
  harness.intake.handle(sighted('b'));
  await harness.end(provisioned);
  harness.rollBack(harness.runs.all[0]?.runId);
  harness.rollBack(harness.runs.all[1]?.runId);
  harness.rollBack(newRunId());
  await harness.end(provisioned);
  const { runId } = harness.runs.all[2] ?? harness.runs.last;
  harness.events.publish({ ...event('NODE_CONFIRMED'), identity: name, runId });
  harness.rollBack(runId);
  expect(harness.failures).toEqual([]);
});

it('backs off if the hold ended before the report arrived', async () => {
  const harness = new Harness();
  await harness.end(provisioned);
  await harness.clock.advance(2 * intervalMs);
  expect(harness.state).toBeUndefined();
  harness.rollBack();
  expect(harness.state).toBe('BACKING_OFF');
});

it('emits the event while paused and applies the backoff after the pause', async () => {
  const harness = new Harness();
  await harness.end(failure('RPC_FAILED'), undefined, 'CONFIGURED');
  harness.scheduler.pause();
  harness.rollBack();
  expect([harness.failures.length, harness.state]).toEqual([1, undefined]);
  harness.scheduler.resume();
  harness.sight();
  expect([harness.failures.length, harness.state]).toEqual([1, 'BACKING_OFF']);
});

it('keeps the backoff when the agent restarts', async () => {
  const harness = new Harness();
  await harness.end(provisioned);
  harness.rollBack();
  harness.scheduler.handle(gone(name, harness.boot));
  harness.rollBack();
  expect([harness.failures.length, harness.state]).toEqual([1, 'BACKING_OFF']);
});

it('takes a queued host out of the queue', async () => {
  const harness = new Harness();
  const { runId } = harness.runs.last;
  harness.scheduler.handle(sighted('b'));
  await harness.end(failure('RPC_FAILED'), undefined, 'CONFIGURED');
  harness.sight();
  expect(harness.state).toBe('QUEUED');
  harness.rollBack(runId);
  expect([harness.state, harness.scheduler.status.queued]).toEqual(['BACKING_OFF', 0]);
});

it('retries at once when an operator provisions the host', async () => {
  const harness = new Harness();
  await harness.end(provisioned);
  harness.rollBack();
  expect(harness.scheduler.requests.provision({ identity: name, by: 'ops', force: false })).toBe('DONE');
  expect(harness.state).toBe('RUNNING');
});

it('does not disturb a newer run if the report arrives late', async () => {
  const harness = new Harness();
  const { runId } = harness.runs.last;
  await harness.end(provisioned);
  harness.scheduler.requests.provision({
    identity: name,
    by: 'ops',
    force: false,
    identified: node(name, 2),
  });
  harness.rollBack(runId);
  expect(harness.failures).toMatchObject([{ runId, backoffMs: undefined }]);
  expect(harness.runs.last).toMatchObject({ settled: false, interruptions: [] });
});
