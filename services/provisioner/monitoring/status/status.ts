// Types for the provisioner's status, as returned by GetStatus.

import type { Readiness } from '../../../../shared/telemetry/monitor.ts';
import type { ProfilesStatus } from '../../content/profiles/profile-source.ts';
import type { BreakerStatus } from '../../cycle/queue/breaker.ts';
import type { SchedulerStatus } from '../../cycle/queue/scheduler.ts';
import type { WatchStatus } from '../../cycle/sightings/watch.ts';
import type { SiteProblem } from '../../model/problem.ts';
import type { EventLogStatus as LogStatus } from '../../state/events/log/status.ts';
import type { PauseRecord } from '../../state/store/pause-store.ts';
import type { CredentialState } from './credentials.ts';
import type { RateName } from './rates.ts';
import type { OutcomeCount } from './run-counters.ts';

export interface EventLogStatus extends LogStatus {
  /** The number of open watches. */
  readonly subscribers: number;
}

/** Identifies this provisioner process. */
export interface ProvisionerInfo {
  readonly site: string;
  readonly provisioner: string;
  readonly version: string;
  /** Unix milliseconds. */
  readonly startedAt: number;
}

/** Configured limits. */
export interface ProvisionerLimits {
  readonly workers: number;
  readonly queueLimit: number;
  /** The number of consecutive helper failures that opens the circuit breaker. */
  readonly breakerLimit: number;
}

export interface ProvisionerStatus extends ProvisionerInfo {
  readonly readiness: Readiness;
  readonly problems: readonly SiteProblem[];
  readonly pause: PauseRecord | undefined;
  readonly scheduler: SchedulerStatus;
  readonly bounds: ProvisionerLimits;
  readonly dropped: number;
  readonly perSecond: Readonly<Record<RateName, number>>;
  readonly outcomes: readonly OutcomeCount[];
  readonly confirmations: {
    readonly pending: number;
    readonly confirmed: number;
    readonly missed: number;
  };
  readonly breaker: BreakerStatus;
  /** In configuration order. */
  readonly discoveries: readonly WatchStatus[];
  /** Undefined if there is no event log. */
  readonly log: EventLogStatus | undefined;
  readonly credentials: readonly CredentialState[];
  /** Absent if the site has no profiles. */
  readonly profiles?: ProfilesStatus & { readonly hasHelper: boolean };
}
