// One simulated discovery process: the real registry and sighting cycles, without a network.

import { status } from '@grpc/grpc-js';
import type { Report } from '../../../services/discovery/model/announcement.ts';
import { defaultComponent } from '../../../services/discovery/model/node.ts';
import type { Prober } from '../../../services/discovery/model/prober.ts';
import { Cycles } from '../../../services/discovery/probes/cycles.ts';
import { TargetProbes } from '../../../services/discovery/probes/target-probes.ts';
import { Targets } from '../../../services/discovery/probes/targets.ts';
import { Ticker } from '../../../services/discovery/probes/ticker.ts';
import { Registry } from '../../../services/discovery/registry/registry.ts';
import { SightingSlots } from '../../../services/discovery/registry/sighting-slots.ts';
import { CapacityEstimator } from '../../../services/discovery/reports/capacity-estimator.ts';
import { CheckInPacer } from '../../../services/discovery/reports/check-in-pacer.ts';
import { Intake } from '../../../services/discovery/reports/intake.ts';
import { RepeatBackoff } from '../../../services/discovery/reports/repeat-backoff.ts';
import { ReportRateLimiter } from '../../../services/discovery/reports/report-rate-limiter.ts';
import { SourceRateLimiter } from '../../../services/discovery/reports/source-rates.ts';
import { EventLog, type Position } from '../../../services/discovery/watch/event-log.ts';
import { everyNode } from '../../../services/discovery/watch/filter.ts';
import { type WatchItem, watch } from '../../../services/discovery/watch/watch.ts';
import type { Report as NodeReport } from '../../../shared/agent/reports/report.ts';
import type { Clock } from '../../../shared/async/clock.ts';
import { Semaphore } from '../../../shared/async/semaphore.ts';
import { RpcError } from '../../../shared/grpc/errors.ts';
import { RecentRefusals } from '../../../shared/refusals/recent-refusals.ts';
import { verifyNodeKey } from '../../../shared/trust/node-key.ts';
import type { ProvisioningClaims } from '../../../shared/trust/provisioning-token.ts';
import { ProcessInstance } from './process-instance.ts';

export interface SimulatedDiscoveryOptions {
  readonly clock: Clock;
  readonly prober: Prober;
  readonly epoch: string;
  /** The sighting interval. */
  readonly intervalMs: number;
  /** Uses fewer timers and a longer report interval. */
  readonly isLongRunning?: boolean | undefined;
}

/** The production defaults. */
const defaults = {
  maxNodes: 200_000,
  maxNodesPerSource: 0,
  provisionedRetentionMs: 600_000,
  eventRing: 100_000,
  rateLimiter: { reportIntervalMs: 10_000, maxReportsPerSecond: 500 },
};

/** A small number of slots means fewer timers for the fake clock. */
const finePace = { slots: 10, ticksPerTimer: 1, reportIntervalMs: defaults.rateLimiter.reportIntervalMs };
const coarsePace = { slots: 1, ticksPerTimer: 30, reportIntervalMs: 60_000 };

export class SimulatedDiscovery {
  readonly proc = new ProcessInstance();
  readonly intervalMs: number;
  readonly registry: Registry;
  readonly cycles: Cycles;
  readonly refusals: RecentRefusals;
  readonly #clock: Clock;
  readonly #log: EventLog;
  readonly #intake: Intake;
  readonly #ticker: Ticker;
  #watches = new AbortController();

  constructor({ clock: sharedClock, prober, epoch, intervalMs, isLongRunning }: SimulatedDiscoveryOptions) {
    const clock = this.proc.clock(sharedClock);
    const { slots, ticksPerTimer, reportIntervalMs } = isLongRunning ? coarsePace : finePace;
    const signal = this.proc.ended;
    const lookup = async () => [];
    this.#clock = clock;
    this.refusals = new RecentRefusals(clock, 'discovery');
    this.intervalMs = intervalMs;
    this.#log = new EventLog(epoch, defaults.eventRing);
    this.registry = new Registry({
      ...defaults,
      clock,
      slots: new SightingSlots(slots),
      prober,
      limiter: new Semaphore(512),
      conflictIntervalMs: intervalMs,
      signal,
      emit: (event) => this.#log.append(event),
    });
    const estimator = new CapacityEstimator(() => 0);
    this.#intake = new Intake({
      registry: this.registry,
      rateLimiter: new ReportRateLimiter(clock, { ...defaults.rateLimiter, reportIntervalMs }, estimator),
      estimator,
      checkIns: new CheckInPacer(clock, 300_000, estimator),
      repeats: new RepeatBackoff({ maxIntervalMs: 300_000, events: this.#log }),
      sourceLimiter: new SourceRateLimiter(clock, 0),
      trustAdvertisedHost: false,
      nodeNetworks: [],
      lookup,
    });
    const readText = () => Promise.reject(new Error('the simulation has no target files'));
    this.cycles = new Cycles({
      clock,
      registry: this.registry,
      targets: new Targets([], readText, () => {}),
      probes: new TargetProbes({
        registry: this.registry,
        prober,
        limiter: new Semaphore(64),
        nodeNetworks: [],
        lookup,
        intervalMs,
        signal,
        failed: () => {},
      }),
      intervalMs,
      slots,
      completed: () => {},
    });
    this.#ticker = new Ticker(clock, 1_000 * ticksPerTimer, 1, () => {
      for (let tick = 0; tick < ticksPerTimer; tick++) this.registry.tick();
    });
  }

  get epoch(): string {
    return this.#log.epoch;
  }

  async start(): Promise<void> {
    this.#ticker.start();
    await this.cycles.start();
  }

  /**
   * Handles a node's report.
   *
   * @param token counts as verified
   * @returns milliseconds until the node's next report
   * @throws RpcError
   */
  async report(
    nodeReport: NodeReport,
    certificateSha256: string,
    ip: string,
    token?: ProvisioningClaims,
  ): Promise<number> {
    const outcome = await this.#intake.submit({ ...reportOf(nodeReport, certificateSha256), token }, ip);
    if (this.proc.hasExited) throw new RpcError(status.UNAVAILABLE, 'Connection dropped');
    if (outcome.kind === 'ACCEPTED') return outcome.reply.nextReportMs;
    const { reason, message, retryAfterMs } = outcome;
    this.refusals.record({ reason, message, identity: nodeReport.identity, source: ip });
    const code = retryAfterMs === undefined ? status.FAILED_PRECONDITION : status.RESOURCE_EXHAUSTED;
    throw new RpcError(code, message, { reason, retryAfterMs });
  }

  /** Breaks all watch connections. */
  breakWatches(): void {
    this.#watches.abort(new Error('connection lost'));
    this.#watches = new AbortController();
  }

  /** Implements WatchNodes: a snapshot, SYNCED, then live events. Rejects when either side disconnects. */
  watch(resume: Position | undefined, send: (item: WatchItem) => void, signal: AbortSignal): Promise<never> {
    const both = AbortSignal.any([signal, this.proc.ended, this.#watches.signal]);
    return watch({
      clock: this.#clock,
      log: this.#log,
      snapshotSource: this.registry,
      filter: everyNode,
      resume,
      send: async (item) => {
        both.throwIfAborted();
        send(item);
      },
      signal: both,
    });
  }
}

const verified = new WeakMap<object, ReturnType<typeof verifyNodeKey>>();

/** Caches the result, because every report of a boot has the same proof. */
const verifyOnce: typeof verifyNodeKey = (proof, boot) => {
  const fingerprint = verified.get(proof) ?? verifyNodeKey(proof, boot);
  verified.set(proof, fingerprint);
  return fingerprint;
};

/** Converts the agent's report as the gRPC handler would. */
function reportOf(nodeReport: NodeReport, certificateSha256: string): Report {
  const { type, eventId, identity, bootId, version, sequence, host, port, provisioned } = nodeReport;
  return {
    type,
    eventId,
    identity,
    bootId,
    version,
    host,
    port,
    certificateSha256,
    component: defaultComponent,
    labels: {},
    sequence: BigInt(sequence),
    digest: JSON.stringify(nodeReport),
    nodeKey: nodeReport.nodeKey && verifyOnce(nodeReport.nodeKey, { identity, certificateSha256 }),
    enrolled: nodeReport.enrolled,
    checkIn: nodeReport.checkIn,
    activationFailure: nodeReport.activationFailure,
    runId: provisioned?.runId,
    configurationDigest: provisioned?.configurationDigest ?? '',
  };
}
