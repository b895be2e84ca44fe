// Derives the provisioner's readiness from the state of its components.

import type { Readiness } from '../../../../shared/telemetry/monitor.js';
import type { Membership } from '../../cluster/membership.js';
import type { ProfileSource } from '../../configuration/profiles/profile-source.js';
import type { Breaker } from '../../fleet/breaker.js';
import type { EventStore } from '../../history/events/log/event-store.js';
import type { DatabaseHealth } from '../../store/database-health.js';
import type { Sightings } from '../../transport/sightings/sightings.js';
import type { CredentialSources } from './credentials.js';

export interface ReadinessSources extends Pick<CredentialSources, 'certificate' | 'signer' | 'staleFiles'> {
  readonly stopping: boolean;
  readonly sightings: Pick<Sightings, 'disconnectedReason'>;
  readonly eventLog: Pick<EventStore, 'status'>;
  readonly database?: Pick<DatabaseHealth, 'outage'> | undefined;
  readonly membership?: Pick<Membership, 'suspendedReason'> | undefined;
  readonly breaker: Pick<Breaker, 'status'>;
  readonly profiles?: Pick<ProfileSource, 'status'> | undefined;
}

/** A failing event log, helper or credential file leaves the provisioner ready, with a warning in `but`. */
export function readinessOf(sources: ReadinessSources): Readiness {
  const { stopping, certificate, signer, sightings, eventLog, breaker } = sources;
  const outage = sources.database?.outage;
  const unavailable = outage === undefined ? undefined : `the database is unavailable: ${outage}`;
  const why = stopping
    ? 'stopping'
    : (certificate?.expiryMessage ??
      unavailable ??
      sources.membership?.suspendedReason ??
      sightings.disconnectedReason);
  if (why !== undefined) return { ready: false, why };
  const { failing, error } = eventLog.status;
  const { open, reason } = breaker.status;
  const signing = signer?.lastSeen;
  const profilesProblem = sources.profiles?.status.problem;
  const warnings = [
    ...(profilesProblem ? [`the previous profiles stay in use: ${profilesProblem}`] : []),
    ...(failing ? [`the event log is not written: ${error}`] : []),
    ...(open === undefined ? [] : [`the helper fails for every node: ${reason}`]),
    ...(signing?.kind === 'UNUSABLE'
      ? [`runs wait for ${signing.setting}, which cannot be used: ${signing.why}`]
      : []),
    ...(sources.staleFiles ?? []).map(({ name, problem }) => `${name}: ${problem}`),
  ];
  return { ready: true, warning: warnings.length === 0 ? undefined : warnings.join('; ') };
}
