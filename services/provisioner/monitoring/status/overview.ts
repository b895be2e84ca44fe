// The read-only view behind GetStatus, ListHosts and GetHost. It accumulates counters from events, and
// reads everything else from the components on each request.

import type { Clock } from '../../../../shared/async/clock.ts';
import type { Readiness } from '../../../../shared/telemetry/monitor.ts';
import type { SiteHelper } from '../../content/helper/site-helper.ts';
import type { ProfileSource } from '../../content/profiles/profile-source.ts';
import type { Confirmations } from '../../cycle/confirmations.ts';
import type { Breaker } from '../../cycle/queue/breaker.ts';
import type { OperatorPause } from '../../cycle/queue/pause.ts';
import type { Scheduler } from '../../cycle/queue/scheduler.ts';
import type { StalenessPolicy } from '../../cycle/queue/staleness.ts';
import type { Sightings } from '../../cycle/sightings/sightings.ts';
import type { EventSink, ProvisioningEvent } from '../../model/event.ts';
import type { NodeEvent } from '../../model/node-event.ts';
import type { NodeRecords } from '../../state/records/node-records.ts';
import type { CredentialState } from './credentials.ts';
import { HostQueries } from './host-queries.ts';
import { RunCounters } from './run-counters.ts';
import type { EventLogStatus, ProvisionerInfo, ProvisionerLimits, ProvisionerStatus } from './status.ts';
import type { WaitContext } from './waits/wait.ts';

export interface OverviewOptions {
  readonly about: ProvisionerInfo;
  readonly clock: Clock;
  readonly bounds: ProvisionerLimits & {
    /** The maximum number of concurrent helpers. */
    readonly helperSlots: number;
    readonly helperTimeoutMs: number;
  };
  readonly scheduler: Pick<Scheduler, 'status' | 'hostReader'>;
  readonly records: Pick<NodeRecords, 'get'>;
  readonly freshness: Pick<StalenessPolicy, 'intervalMs'>;
  readonly confirmations: Pick<Confirmations, 'pending' | 'waitsFor'>;
  /** Undefined if the site has only profiles. */
  readonly helper: Pick<SiteHelper, 'waiting'> | undefined;
  readonly profiles?: Pick<ProfileSource, 'status'> | undefined;
  readonly breaker: Pick<Breaker, 'status'>;
  readonly sightings: Pick<Sightings, 'statuses' | 'disconnectedReason'>;
  readonly pause: Pick<OperatorPause, 'record'>;
  readonly readiness: () => Readiness;
  readonly problems: () => ProvisionerStatus['problems'];
  /** In a cluster, returns why this member has no valid lease. */
  readonly suspendedReason?: () => string | undefined;
  readonly log: () => EventLogStatus;
  readonly credentials: () => readonly CredentialState[];
}

export class Overview implements EventSink {
  readonly hosts: HostQueries;
  readonly about: ProvisionerInfo;
  readonly #options: OverviewOptions;
  readonly #counters: RunCounters;

  constructor(options: OverviewOptions) {
    const { clock, confirmations } = options;
    const { hostReader } = options.scheduler;
    this.#options = options;
    this.about = options.about;
    this.#counters = new RunCounters(clock);
    this.hosts = new HostQueries({
      clock,
      hostReader,
      about: options.about,
      recordOf: options.records.get,
      pendingConfirmation: (runId) => confirmations.waitsFor(runId),
      waitContext: () => this.#waitContext(),
    });
  }

  /** Returns the provisioner's current status. */
  status(): ProvisionerStatus {
    const {
      about,
      bounds,
      readiness,
      pause,
      scheduler,
      confirmations,
      breaker,
      sightings,
      log,
      credentials,
    } = this.#options;
    const { profiles, helper, problems } = this.#options;
    const { dropped, perSecond, outcomes, confirmed, missed } = this.#counters;
    return {
      ...about,
      bounds,
      readiness: readiness(),
      problems: problems(),
      pause: pause.record,
      scheduler: scheduler.status,
      dropped,
      perSecond,
      outcomes,
      confirmations: { pending: confirmations.pending, confirmed, missed },
      breaker: breaker.status,
      discoveries: sightings.statuses,
      log: log(),
      credentials: credentials(),
      ...(profiles && { profiles: { ...profiles.status, hasHelper: helper !== undefined } }),
    };
  }

  publish(event: ProvisioningEvent): void {
    this.#counters.publish(event);
  }

  /** Counts the discovery events that are sightings. */
  recordNodeEvent(type: NodeEvent['type']): void {
    if (type === 'STARTUP' || type === 'SIGHTED' || type === 'UPGRADED') this.#counters.sighted();
  }

  #waitContext(): WaitContext {
    const { clock, bounds, pause, breaker, scheduler, freshness, sightings, helper } = this.#options;
    return {
      now: clock.now(),
      pause: pause.record,
      suspendedReason: this.#options.suspendedReason?.(),
      breaker: breaker.status,
      workers: { busy: scheduler.status.busyWorkers, total: bounds.workers },
      intervalMs: freshness.intervalMs,
      discoveryMissing: sightings.disconnectedReason,
      queueLimit: bounds.queueLimit,
      queueIsFull: scheduler.status.queued >= bounds.queueLimit,
      helper: {
        slots: bounds.helperSlots,
        waiting: helper?.waiting ?? 0,
        timeoutMs: bounds.helperTimeoutMs,
      },
    };
  }
}
