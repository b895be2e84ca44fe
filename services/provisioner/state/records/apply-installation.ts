// Computes how a node's reported installation changes its record. No event is needed to recover this change after a
// crash, because the node's next check-in repeats it.

import { type Credential, credentialId, earliestExpiry } from '../../../../shared/model/installation.ts';
import { type DeliveryMatch, installedCertificates } from '../../model/delivery-match.ts';
import { isEstimate } from '../../model/node-credentials.ts';
import { installedRun, type NodeRecord, type RecordedInstallation } from '../../model/node-record.ts';
import { isUnknownContent } from '../../model/unknown-content.ts';
import type { Change } from './record-change.ts';

export function installed(
  record: NodeRecord,
  match: DeliveryMatch,
  details: Omit<RecordedInstallation, keyof DeliveryMatch>,
): Change {
  const { configurationId, credentials, source, runsOtherAgent, installed: delivery } = match;
  const { runId } = details;
  const { installation: before, confirmed } = record;
  // The record's own values are right for its run, even if the store lacks that run's delivery.
  const recorded = runId === installedRun(record) ? record : undefined;
  const { profile, revision } = delivery ?? recorded ?? {};
  const fallbackExpiry = isEstimate(match) ? recorded?.credentialExpiresAt : undefined;
  const unchanged = credentials.filter((each) => before?.credentials.some((old) => isSame(old, each)));
  const unchangedIds = unchanged.map(credentialId);
  const failures = record.renewalFailures?.filter((each) => unchangedIds.includes(credentialId(each)));
  const waits = record.waitingRenewals?.filter(({ id }) => unchangedIds.includes(id));
  return {
    waitingRenewals: waits?.length ? waits : undefined,
    installation: {
      ...details,
      configurationId,
      credentials,
      source,
      ...(runsOtherAgent && { runsOtherAgent }),
      ...(isUnknownContent(match, record) && { isUnknown: true }),
    },
    ...(before?.configurationId !== configurationId && { assessment: undefined, waitingRenewals: undefined }),
    updatedBy: runId === confirmed?.runId ? undefined : runId,
    credentialExpiresAt: earliestExpiry(credentials) ?? fallbackExpiry,
    profile: profile || undefined,
    revision: revision || undefined,
    certificates: installedCertificates(match, recorded?.certificates),
    renewalFailures: failures?.length ? failures : undefined,
  };
}

function isSame(one: Credential, other: Credential): boolean {
  return (
    credentialId(one) === credentialId(other) && one.state === other.state && one.issuedAt === other.issuedAt
  );
}
