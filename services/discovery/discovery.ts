// The core of the discovery service: the registry, report intake, probes and event log, without the listeners.

import { setMaxListeners } from 'node:events';
import { v4 } from 'uuid';
import type { Clock } from '../../shared/async/clock.ts';
import { Semaphore } from '../../shared/async/semaphore.ts';
import type { HandshakeFailure } from '../../shared/grpc/server/handshake-watcher.ts';
import { type Lookup, parseCidr } from '../../shared/net/dial-policy.ts';
import { RecentRefusals } from '../../shared/refusals/recent-refusals.ts';
import type { Logger } from '../../shared/telemetry/logger.ts';
import type { Metrics } from '../../shared/telemetry/metrics.ts';
import type { TokenVerifier } from '../../shared/trust/token-verifier.ts';
import { routingProber } from './call-home/incumbent-probe.ts';
import { Switchboard } from './call-home/switchboard.ts';
import type { DiscoveryConfig } from './config.ts';
import { type DiscoveryMetrics, discoveryMetrics } from './metrics.ts';
import type { Report } from './model/announcement.ts';
import type { NodeEvent } from './model/node-event.ts';
import type { Prober } from './model/prober.ts';
import { Cycles } from './probes/cycles.ts';
import { cachedLookup } from './probes/name-cache.ts';
import { TargetProbes } from './probes/target-probes.ts';
import { type ReadText, Targets } from './probes/targets.ts';
import { Ticker } from './probes/ticker.ts';
import type { NameBinding } from './registry/bindings.ts';
import { Registry } from './registry/registry.ts';
import { SightingSlots } from './registry/sighting-slots.ts';
import { AbandonedHandshakes } from './reports/abandoned-handshakes.ts';
import { type BusyTime, CapacityEstimator } from './reports/capacity-estimator.ts';
import { CheckInPacer } from './reports/check-in-pacer.ts';
import { Intake } from './reports/intake.ts';
import { RefusalLog, type RefusalReason, type RefusalSummary, routineReasons } from './reports/refusals.ts';
import { RepeatBackoff } from './reports/repeat-backoff.ts';
import { ReportRateLimiter } from './reports/report-rate-limiter.ts';
import { originOf, SourceRateLimiter } from './reports/source-rates.ts';
import { ReportTrust } from './reports/trust.ts';
import { EventLog } from './watch/event-log.ts';

/** External dependencies, which tests can replace. */
export interface Dependencies {
  readonly clock: Clock;
  readonly lookup: Lookup;
  readonly readText: ReadText;
  readonly prober: Prober;
  readonly busyMs: BusyTime;
  /** Undefined if provisioning tokens are not verified. */
  readonly tokens: Pick<TokenVerifier, 'verify' | 'isWithdrawn'> | undefined;
}

/** Conflict probes get this multiple of probe_concurrency, because nodes are waiting for their results. */
const conflictProbeFactor = 8;

/** Nodes that wait for a call-home stream retry at this total rate, which is about what discovery can relay. */
const maxAttemptsPerSecond = 250;

/** The interval is divided into slots of about this length. */
const slotMs = 100;
const maxSlots = 1000;

const secondMs = 1000;

export class Discovery {
  readonly registry: Registry;
  readonly events: EventLog;
  readonly switchboard: Switchboard;
  readonly trust: ReportTrust;
  readonly intake: Intake;
  readonly cycles: Cycles;
  readonly metrics: DiscoveryMetrics;
  readonly recentRefusals: RecentRefusals;
  readonly #refusals: RefusalLog;
  readonly #abandoned: AbandonedHandshakes;
  readonly #estimator: CapacityEstimator;
  readonly #ticker: Ticker;
  readonly #stopped = new AbortController();

  constructor(config: DiscoveryConfig, dependencies: Dependencies, metrics: Metrics, log: Logger) {
    const { clock, prober, readText, tokens } = dependencies;
    const { signal } = this.#stopped;
    this.#estimator = new CapacityEstimator(dependencies.busyMs);
    // Every probe in flight adds an abort listener and removes it later, so many listeners are not a leak.
    setMaxListeners(0, signal);
    const lookup = cachedLookup(dependencies.lookup, clock);
    const nodeNetworks = config.node_networks.map(parseCidr);
    const slots = new SightingSlots(Math.min(Math.ceil(config.interval / slotMs), maxSlots));
    this.events = new EventLog(v4(), config.event_ring);
    this.switchboard = new Switchboard({
      clock,
      registry: {
        leaseOf: (identity) => this.registry.leaseOf(identity),
        keepAlive: (lease) => this.registry.keepAlive(lease),
      },
      maxStreams: config.max_streams,
      maxKeepOpenStreams: config.max_keep_open_streams,
      idleTimeoutMs: config.stream_idle_timeout,
      checkInIntervalMs: config.check_in_interval,
      attemptsPerSecond: Math.min(config.max_reports_per_second / 2, maxAttemptsPerSecond),
      emit: (event) => {
        this.events.append(event);
        logEvent(log, event);
      },
      metrics,
    });
    this.registry = new Registry({
      clock,
      maxNodes: config.max_nodes,
      maxNodesPerSource: config.max_nodes_per_source,
      provisionedRetentionMs: config.provisioned_retention,
      slots,
      prober: routingProber({
        direct: prober,
        switchboard: this.switchboard,
        timeoutMs: config.probe_timeout,
        clock,
      }),
      limiter: new Semaphore(config.probe_concurrency * conflictProbeFactor),
      conflictIntervalMs: config.interval,
      signal,
      emit: (event) => this.switchboard.publish(event),
      onTakeover: ({ identity, address, bootId }, newcomer) =>
        log.info(
          {
            event: 'node_moved',
            identity,
            address: newcomer.address,
            boot_id: newcomer.bootId,
            from: address,
            from_boot_id: bootId,
          },
          'a node is at another address: who was there before did not answer',
        ),
    });
    this.metrics = discoveryMetrics(metrics, this.registry, this.events);
    this.trust = new ReportTrust({
      clock,
      maxBoots: config.max_nodes,
      certificateNeeded: config.tls.mode === 'required',
      tokens,
      bindings: this.registry.bindings,
    });
    this.#refusals = new RefusalLog(clock, (summaries) => logRefusals(log, summaries));
    this.recentRefusals = new RecentRefusals(clock, 'discovery');
    this.#abandoned = new AbandonedHandshakes(clock, ({ reason, peerIp, message }) =>
      this.#recordRefusal(reason, peerIp, message, ''),
    );
    this.intake = new Intake({
      registry: this.registry,
      rateLimiter: new ReportRateLimiter(
        clock,
        { reportIntervalMs: config.report_interval, maxReportsPerSecond: config.max_reports_per_second },
        this.#estimator,
      ),
      checkIns: new CheckInPacer(clock, config.check_in_interval, this.#estimator),
      repeats: new RepeatBackoff({ maxIntervalMs: config.check_in_interval, events: this.events }),
      estimator: this.#estimator,
      sourceLimiter: new SourceRateLimiter(clock, config.max_reports_per_source),
      trustAdvertisedHost: config.trust_advertised_host,
      nodeNetworks,
      lookup,
    });
    this.cycles = new Cycles({
      clock,
      registry: this.registry,
      targets: new Targets(config.targets, readText, (problem) =>
        log.warn({ event: 'targets_invalid' }, `targets: ${problem}`),
      ),
      probes: new TargetProbes({
        registry: this.registry,
        prober,
        limiter: new Semaphore(config.probe_concurrency),
        nodeNetworks,
        lookup,
        intervalMs: config.interval,
        signal,
        failed: (target, why) => {
          this.metrics.probeFailed();
          log.debug({ event: 'probe_failed', target }, `probe failed: ${why}`);
        },
        refused: (target, why) => this.#recordRefusal('ADDRESS_REFUSED', target, why, ''),
        unwanted: ({ reason, message }, address, { identity, nodeKey }) => {
          if (reason === 'KEY_MISMATCH' || reason === 'NODE_RETIRED')
            this.#recordRefusal(reason, address, message, identity, nodeKey);
        },
      }),
      intervalMs: config.interval,
      slots: slots.count,
      completed: () => this.metrics.cycleCompleted(),
    });
    this.#ticker = new Ticker(clock, secondMs, 1, () => {
      this.#estimator.tick();
      this.registry.removeWithdrawn(
        (token) =>
          tokens !== undefined && (token === undefined || tokens.isWithdrawn(token, clock.now() / 1000)),
      );
      this.registry.tick(this.#estimator.overloaded);
      this.#abandoned.tick(this.#estimator.overloaded);
      this.switchboard.tick();
      this.#refusals.tick();
    });
  }

  async start(): Promise<void> {
    this.#ticker.start();
    await this.cycles.start();
  }

  /** Applies a binding from the provisioner. */
  bind(binding: NameBinding): void {
    this.registry.bind(binding);
    if (binding.nodeKey !== undefined && !binding.retired)
      this.recentRefusals.remove(binding.identity, binding.nodeKey);
  }

  /** Counts an accepted report. */
  accepted({ type, sequence }: Report, peerIp: string): void {
    this.metrics.reportAccepted(type);
    if (sequence === 1n || type === 'STARTUP') this.#abandoned.discardOne(peerIp);
  }

  /**
   * Counts a refused report, and includes it in the next log summary and in the recent refusals.
   *
   * @param identity as claimed by the report; empty if it is unknown
   */
  refused(reason: RefusalReason, peerIp: string, message: string, identity = '', nodeKey?: string): void {
    this.#abandoned.discardOne(peerIp);
    this.#recordRefusal(reason, peerIp, message, identity, nodeKey);
  }

  /** Records a node connection that ended before its first request. */
  handshakeFailed(failure: HandshakeFailure): void {
    if (failure.abandoned) this.#abandoned.add(failure);
    else this.#recordRefusal(failure.reason, failure.peerIp, failure.message, '');
  }

  #recordRefusal(
    reason: RefusalReason,
    source: string,
    message: string,
    identity: string,
    nodeKey?: string,
  ): void {
    this.metrics.reportRefused(reason);
    if (routineReasons.has(reason)) return;
    this.#refusals.count(reason, originOf(source), message);
    this.recentRefusals.record({ reason, identity, source, message, nodeKey });
  }

  /** Records a node connection that was closed because of overload. */
  recordShed(): void {
    this.metrics.connectionShed();
    this.#estimator.recordShed();
  }

  /** Stops the cycles and cancels probes. */
  stop(): void {
    this.#stopped.abort(new Error('discovery is stopping'));
    this.#ticker.stop();
    this.cycles.stop();
  }
}

function logRefusals(log: Logger, summaries: readonly RefusalSummary[]): void {
  for (const { message, ...fields } of summaries) {
    log.warn({ event: 'reports_refused', ...fields }, `reports are refused: ${message}`);
  }
}

function logEvent(log: Logger, event: NodeEvent): void {
  const { type, node } = event;
  const fields = { identity: node.identity, address: node.address, boot_id: node.bootId };
  if (type === 'CONFLICT') {
    const { newcomer } = event;
    log.warn(
      { event: 'node_conflict', ...fields, newcomer: newcomer.address, newcomer_boot_id: newcomer.bootId },
      'two machines report under one name; the one that was there first keeps it while it answers',
    );
  } else if (type !== 'SIGHTED' && type !== 'CHECKED_IN' && log.isLevelEnabled('debug')) {
    const run = type === 'PROVISIONED' ? { run_id: event.runId } : {};
    log.debug({ event: `node_${type.toLowerCase()}`, ...fields, ...run }, type);
  }
}
