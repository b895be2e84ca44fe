// The read-only view behind GetStatus, ListHosts and GetHost. It accumulates counters from events, and
// reads everything else from the components on each request.

import type { Clock } from '../../../../shared/async/clock.js';
import type { Readiness } from '../../../../shared/telemetry/monitor.js';
import type { SiteHelper } from '../../content/helper/site-helper.js';
import type { ProfileSource } from '../../content/profiles/profile-source.js';
import type { Confirmations } from '../../cycle/confirmations.js';
import type { Breaker } from '../../cycle/queue/breaker.js';
import type { OperatorPause } from '../../cycle/queue/pause.js';
import type { Scheduler } from '../../cycle/queue/scheduler.js';
import type { StalenessPolicy } from '../../cycle/queue/staleness.js';
import type { Sightings } from '../../cycle/sightings/sightings.js';
import type { EventSink, ProvisioningEvent } from '../../model/event.js';
import type { NodeEvent } from '../../model/node-event.js';
import type { NodeRecords } from '../../state/records/node-records.js';
import type { CredentialState } from './credentials.js';
import { HostQueries } from './host-queries.js';
import { RunCounters } from './run-counters.js';
import type { EventLogStatus, ProvisionerInfo, ProvisionerLimits, ProvisionerStatus } from './status.js';
import type { WaitContext } from './waits/wait.js';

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
