// A test fixture that builds a Fleet with a fake clock, fake runs and scripted liveness probes.

import { Breaker } from '../../../services/provisioner/fleet/breaker.js';
import { Fleet, type FleetOptions } from '../../../services/provisioner/fleet/fleet.js';
import { StalenessPolicy } from '../../../services/provisioner/fleet/staleness.js';
import type { IncompleteState } from '../../../services/provisioner/model/incomplete-run.js';
import type { SightedNode } from '../../../services/provisioner/model/node-event.js';
import type { FailureReason, Outcome } from '../../../services/provisioner/model/outcome.js';
import type { Fetched } from '../../../services/provisioner/run/run.js';
import { FakeClock, settle } from '../fakes/fake-clock.js';
import { FakeRuns } from '../fakes/fake-runs.js';
import { RecordingSink } from '../fakes/recording-sink.js';

export const intervalMs = 60_000;

export class FleetHarness {
  readonly clock = new FakeClock();
  readonly runs = new FakeRuns();
  readonly sink = new RecordingSink();
  readonly staleness = new StalenessPolicy(this.clock, intervalMs);
  /** The incumbents that respond to a liveness probe. */
  readonly stillThere: SightedNode[] = [];
  readonly breaker: Breaker;
  readonly fleet: Fleet;

  /** @param breakerLimit the number of consecutive helper failures that opens the breaker */
  constructor(over: Partial<FleetOptions> = {}, breakerLimit = 20) {
    const { clock, sink } = this;
    this.staleness.synced('discovery-1:7412', intervalMs);
    // 0.5 is the midpoint, so there is no jitter.
    const random = () => 0.5;
    this.breaker = new Breaker({ limit: breakerLimit, clock, random, sink });
    this.fleet = new Fleet({
      workers: 1,
      queueLimit: 100,
      holdMs: 60_000,
      backoffMaxMs: 1_800_000,
      clock,
      random,
      staleness: this.staleness,
      breaker: this.breaker,
      startRun: this.runs.start,
      isStillThere: (incumbent) => Promise.resolve(this.stillThere.includes(incumbent)),
      onProvisioned: () => {},
      rolledBack: () => false,
      sink,
      ...over,
    });
  }

  /** Ends the most recently started run. */
  async end(outcome: Outcome, fetched?: Fetched, incomplete?: IncompleteState): Promise<void> {
    this.runs.last.end(outcome, fetched, incomplete);
    await settle();
  }

  /** The identities for which runs were started, in order. */
  get ran(): string[] {
    return this.runs.all.map((run) => run.task.node.identity);
  }
}

export const provisioned: Outcome = { kind: 'PROVISIONED', unsettled: false };

export const supersededByBoot: Outcome = { kind: 'SUPERSEDED', by: 'BOOT', message: '' };

export function failure(reason: FailureReason = 'UNREACHABLE'): Outcome {
  return { kind: 'FAILED', reason, message: 'it failed' };
}
