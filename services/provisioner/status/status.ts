// How the provisioner does, at this moment and since its start: gathered from its parts for whoever asks.

import type { Readiness } from '../../../shared/telemetry/monitor.js';
import type { BreakerStatus } from '../fleet/breaker.js';
import type { FleetStatus } from '../fleet/fleet.js';
import type { WatchStatus } from '../sightings/watch.js';
import type { PauseRecord } from '../store/pause-store.js';
import type { CredentialState } from './credentials.js';
import type { RateName } from './rates.js';
import type { OutcomeCount } from './run-counters.js';

/** The event log, as far as its status is told. */
export interface EventLogStatus {
  readonly logId: string;
  /** 0 where it is empty. */
  readonly first: number;
  /** 0 where there is none. */
  readonly last: number;
  readonly uncommittedBytes: number;
  readonly failing: boolean;
  /** A sentence for people; empty where it is not failing. */
  readonly error: string;
  /** Events that could not be written. */
  readonly lost: number;
  /** Watches that are open. */
  readonly subscribers: number;
}

/** Who this provisioner is. */
export interface ProvisionerInfo {
  readonly site: string;
  readonly provisioner: string;
  readonly version: string;
  /** Unix milliseconds. */
  readonly startedAt: number;
}

/** What it was set up with. */
export interface ProvisionerLimits {
  readonly workers: number;
  readonly queueLimit: number;
  /** Failures of the helper in a row at which no run starts any more. */
  readonly breakerLimit: number;
}

export interface ProvisionerStatus extends ProvisionerInfo {
  readonly readiness: Readiness;
  readonly pause: PauseRecord | undefined;
  readonly fleet: FleetStatus;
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
  /** In the order of the configuration. */
  readonly discoveries: readonly WatchStatus[];
  /** Undefined where there is none. */
  readonly log: EventLogStatus | undefined;
  readonly credentials: readonly CredentialState[];
}
