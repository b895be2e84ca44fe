// Decides whether a node has content that the store has lost, and that only a command with the node's name may replace.
//
// For example, a password is rotated after the backup, and the site is restored. The node then reports a configuration that
// is newer than any that the store has, and an update would send it the old password. A node that was reverted to a snapshot
// can have a configuration that is not stored either, but that one is older, so any update may replace it.

import type { Identity } from '../../../shared/model/identity.ts';
import { hasKnownFiles } from './delivery.ts';
import type { DeliveryMatch } from './delivery-match.ts';
import { findRun, installedRun, type NodeRecord } from './node-record.ts';

/** Returns true if the node's latest configuration is newer than its stored deliveries. */
export function isUnknownContent(match: DeliveryMatch, record: NodeRecord): boolean {
  const { installed, configurationId, lastDelivered } = match;
  if (installed !== undefined && hasKnownFiles(installed)) return false;
  if (configurationId !== lastDelivered) return false;
  // A cluster member keeps its records through a failover, so a record can outlast its delivery. The helper's
  // content is not in the store, so a failover cannot make it older.
  if (record.revision !== undefined || record.profile !== undefined) return true;
  // Early releases, and sites without profiles and node keys, recorded their runs but stored no deliveries.
  return findRun(record, configurationId)?.outcome !== 'PROVISIONED';
}

/** Returns the result of {@link isUnknownContent} for the node's last report. */
export function hasUnknownContent(record: NodeRecord): boolean {
  const { state, installation } = record;
  return (
    state === 'CONFIRMED' && installation?.isUnknown === true && installation.runId === installedRun(record)
  );
}

/** Returns the failure of an operation that has left such a node alone. */
export function unknownContentFailure(identity: Identity): {
  readonly reason: 'CONTENT_UNKNOWN';
  readonly message: string;
} {
  return {
    reason: 'CONTENT_UNKNOWN',
    message: `the node keeps its files, which are newer than the store, as after a restore; repeat the lost changes of secrets and profiles, then run "slipway update ${identity}"`,
  };
}
