import { describe, expect, it } from 'vitest';
import { FakeClock } from '../../../../test/support/fakes/fake-clock.ts';
import { FakeRuns } from '../../../../test/support/fakes/fake-runs.ts';
import { RecordingSink } from '../../../../test/support/fakes/recording-sink.ts';
import { node } from '../../../../test/support/node-events.ts';
import type { RunResult } from '../run/run.ts';
import { Breaker } from './breaker.ts';
import { type Host, newHost } from './host.ts';
import { Hosts } from './hosts.ts';
import { StalenessPolicy } from './staleness.ts';
import { Workers } from './workers.ts';

const intervalMs = 60_000;

/** Queues one host, modifies it with `change`, waits until it would be stale, and lets a worker dequeue it. */
async function workerThatTakes(change: (host: Host) => void) {
  const clock = new FakeClock();
  const sink = new RecordingSink();
  const runs = new FakeRuns();
  const staleness = new StalenessPolicy(clock, intervalMs);
  staleness.synced('discovery-1:7412', intervalMs);
  const hosts = new Hosts({ clock, events: sink, queueLimit: 1 });
  const host = newHost(node('a'), clock.monotonic());
  hosts.admit(host);
  change(host);
  await clock.advance(2 * intervalMs + 1);
  const results: RunResult[] = [];
  new Workers({
    clock,
    workers: 1,
    hosts,
    recordOf: () => undefined,
    staleness,
    breaker: new Breaker({ limit: 1, clock, random: () => 0.5, events: sink }),
    startRun: runs.start,
    events: sink,
    mayStart: () => true,
    ended: (_host, result) => results.push(result),
  }).fill();
  return { sink, runs, outcomes: results.map(({ outcome }) => outcome.kind) };
}

describe('a worker', () => {
  it('finishes an already provisioned host without an RPC, even if it is stale', async () => {
    const { sink, runs, outcomes } = await workerThatTakes((host) => {
      host.provisioned = true;
    });
    expect(sink.types).toEqual(['HOST_QUEUED', 'RUN_STARTED']);
    expect([runs.all, outcomes]).toEqual([[], ['PROVISIONED']]);
  });

  it('skips a stale host', async () => {
    const { runs, outcomes } = await workerThatTakes(() => {});
    expect([runs.all, outcomes]).toEqual([[], ['SKIPPED_STALE']]);
  });

  it('runs any other host', async () => {
    const { runs } = await workerThatTakes((host) => {
      host.lastSightedAt = 1;
    });
    expect(runs.all.map(({ task }) => task.node.identity)).toEqual(['a']);
  });
});
