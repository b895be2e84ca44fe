// A test fixture that builds a Scheduler and its intake with a fake clock, fake runs and scripted liveness probes.

import { Confirmations } from '../../../services/provisioner/cycle/confirmations.ts';
import { Intake, type IntakeOptions } from '../../../services/provisioner/cycle/intake/intake.ts';
import { Reports, type ReportsOptions } from '../../../services/provisioner/cycle/intake/reports.ts';
import { Breaker } from '../../../services/provisioner/cycle/queue/breaker.ts';
import { Scheduler, type SchedulerOptions } from '../../../services/provisioner/cycle/queue/scheduler.ts';
import { StalenessPolicy } from '../../../services/provisioner/cycle/queue/staleness.ts';
import type { Fetched } from '../../../services/provisioner/cycle/run/run.ts';
import type { EventSink } from '../../../services/provisioner/model/event.ts';
import type { IncompleteState } from '../../../services/provisioner/model/incomplete-run.ts';
import type { SightedNode } from '../../../services/provisioner/model/node-event.ts';
import type { FailureReason, Outcome } from '../../../services/provisioner/model/outcome.ts';
import { silentLogger } from '../../../shared/telemetry/logger.ts';
import { FakeClock, settle } from '../fakes/fake-clock.ts';
import { FakeRecords } from '../fakes/fake-records.ts';
import { FakeRuns } from '../fakes/fake-runs.ts';
import { RecordingSink } from '../fakes/recording-sink.ts';

export const intervalMs = 60_000;

export class SchedulerHarness {
  readonly clock = new FakeClock();
  readonly runs = new FakeRuns();
  readonly sink = new RecordingSink();
  readonly staleness = new StalenessPolicy(this.clock, intervalMs);
  /** The incumbents that respond to a liveness probe. */
  readonly stillThere: SightedNode[] = [];
  readonly records = new FakeRecords(this.clock);
  /** Publishes to the records and to `sink`. */
  readonly events: EventSink = {
    publish: (event) => {
      this.records.publish(event);
      this.sink.publish(event);
    },
  };
  readonly warnings: unknown[] = [];
  readonly breaker: Breaker;
  readonly confirmations: Confirmations;
  readonly intake: Intake;
  readonly scheduler: Scheduler;

  /** @param breakerLimit the number of consecutive helper failures that opens the breaker */
  constructor(
    over: Partial<SchedulerOptions & Pick<IntakeOptions, 'isStillThere'> & ReportsOptions> = {},
    breakerLimit = 20,
  ) {
    const { clock, records, events } = this;
    this.staleness.synced('discovery-1:7412', intervalMs);
    // 0.5 is the midpoint, so there is no jitter.
    const random = () => 0.5;
    this.breaker = new Breaker({ limit: breakerLimit, clock, random, events: events });
    this.scheduler = new Scheduler({
      workers: 1,
      queueLimit: 100,
      holdMs: 60_000,
      backoffMaxMs: 1_800_000,
      clock,
      random,
      staleness: this.staleness,
      breaker: this.breaker,
      startRun: this.runs.start,
      recordOf: records.get,
      events: events,
      ...over,
    });
    const { owns = () => true } = over;
    const pollConfirmation = async () => undefined;
    this.confirmations = new Confirmations({
      signal: new AbortController().signal,
      clock,
      events,
      pollConfirmation,
      timeoutMs: () => 60_000,
      owns,
    });
    const reports = new Reports({
      signal: new AbortController().signal,
      bindingOf: () => undefined,
      confirmations: this.confirmations,
      recordOf: records.get,
      updateRecord: (identity, change) => records.update(identity, change),
      findLoggedRun: async () => undefined,
      isOwnRun: () => false,
      owns,
      events,
      clock,
      log: { ...silentLogger(), warn: (fields: unknown) => this.warnings.push(fields) },
      ...over,
    });
    this.intake = new Intake({
      signal: new AbortController().signal,
      scheduler: this.scheduler,
      reports,
      records,
      idleStreams: { sighted: () => {}, unwanted: () => {} },
      isStillThere: over.isStillThere ?? (async (incumbent) => this.stillThere.includes(incumbent)),
      events,
      clock,
      log: { ...silentLogger(), error: (fields: unknown) => this.warnings.push(fields) },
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
