// Declares the schema and the restore rule of everything in the keyed store. The store's type accepts writes only to
// a `SpaceName` or a `SiteKey`, and these tables compile only with a row for each.

import { randomUUID } from 'node:crypto';
import * as z from 'zod';
import { storedSecretSchema } from '../content/profiles/secrets/secret-store.ts';
import { bindingSchema, tombstoneSchema } from '../identity/bindings/bindings.ts';
import { enrolmentSchema } from '../identity/bindings/enrolment-switch.ts';
import { tokenTimesSchema } from '../identity/bindings/token-uses.ts';
import { unknownNodesSchema } from '../identity/bindings/unknown-nodes.ts';
import { issuedTokenSchema } from '../identity/tokens/issued-tokens.ts';
import { approvalsSchema, laterApprovals } from '../model/ca-approvals.ts';
import { lineageOf, lineageSchema } from '../model/lineage.ts';
import { laterUsed, operatorCertificateSchema } from '../model/operator-certificate.ts';
import { noLogId } from '../model/restored.ts';
import { announcedSchema } from '../monitoring/problems/announcer.ts';
import { lastBackupSchema } from '../monitoring/problems/backup-probe.ts';
import { fleetAnnouncementsSchema } from '../monitoring/problems/fleet-announcer.ts';
import { revocationSchema } from '../operator/revocations.ts';
import type { KeyedRow } from '../state/store/keyed-rows.ts';
import { type SiteKey, type SpaceName, siteSpace } from '../state/store/keyed-store.ts';
import { changeSchema } from '../updates/changes/change.ts';
import { scopePageSchema } from '../updates/changes/change-store.ts';
import { failedContentSchema } from '../updates/changes/content-results.ts';
import { deliveryEntrySchema } from '../updates/deliveries/delivery-entry.ts';
import { chunkSchema, historySchema } from '../updates/revisions/revision-store.ts';
import { absencePageSchema, headSchema } from '../updates/rollouts/head-format.ts';
import { claimSchema, entriesSchema } from '../updates/rollouts/rollout.ts';
import { selectionPageSchema } from '../updates/rollouts/rollout-store.ts';
import { followsName, fromBackup, merged, reset, type SpaceRule } from './rules.ts';

const spaceRules: Readonly<Record<Exclude<SpaceName, typeof siteSpace>, SpaceRule>> = {
  bindings: followsName(bindingSchema, ({ changedAt, retired }) => ({
    at: changedAt,
    concernsRetirement: retired !== undefined,
  })),
  forgotten: followsName(tombstoneSchema, ({ changedAt }) => ({ at: changedAt, concernsRetirement: true })),
  deliveries: followsName(deliveryEntrySchema),
  // The uses must agree with the counters, which come from the backup.
  uses: fromBackup(tokenTimesSchema.partial()),
  'revoked-operators': merged(revocationSchema, (backup) => backup),
  'revoked-tokens': merged(revocationSchema, (backup) => backup),
  // A token that was issued after the backup is still valid, so an admin must be able to find it.
  'issued-tokens': merged(issuedTokenSchema, (backup) => backup),
  // So is a certificate, which must stay revocable by name.
  'operator-certificates': merged(operatorCertificateSchema, laterUsed),
  'revision-chunks': fromBackup(chunkSchema),
  // No command returns a value, so only a restore can bring back one that was replaced by mistake.
  secrets: fromBackup(storedSecretSchema),
  // A change names the old log, which ends it without an undo.
  changes: fromBackup(changeSchema),
  'change-scopes': fromBackup(scopePageSchema),
  // The owners complete this index from their records.
  'failed-content': fromBackup(failedContentSchema),
  // A rollout names the old log, which stops it.
  rollouts: fromBackup(headSchema),
  'rollout-pages': fromBackup(z.union([selectionPageSchema, entriesSchema, absencePageSchema])),
  'rollout-claims': fromBackup(claimSchema),
};

export const siteRules: Readonly<Record<SiteKey, SpaceRule>> = {
  'approved-cas': merged(approvalsSchema, laterApprovals),
  // The announced causes must agree with the backup's events.
  attention: fromBackup(fleetAnnouncementsSchema),
  // The backup's deliveries have digests under this key.
  'digest-key': fromBackup(z.string()),
  // A store without this entry would be open.
  enrolment: reset(enrolmentSchema, () => ({ logId: noLogId })),
  // The backup holds all of the restored store.
  'last-backup': reset(lastBackupSchema, ({ at }) => ({ at })),
  lineage: reset(lineageSchema, ({ id, valuesOf }) => {
    const [lineage] = valuesOf('lineage');
    const [enrolment] = valuesOf('enrolment');
    return lineageOf({ lineage, enrolment, restoreIds: [...valuesOf('restore'), id] }, randomUUID());
  }),
  // The announced problems must agree with the backup's events.
  problems: fromBackup(announcedSchema),
  'pruned-tokens': fromBackup(tokenTimesSchema),
  restore: reset(z.string(), ({ id }) => id),
  // The history names the old log until the next publication.
  revisions: fromBackup(historySchema),
  'unknown-nodes': fromBackup(unknownNodesSchema),
  'write-probe': fromBackup(z.string()),
};

const rulesBySpace = new Map(Object.entries(spaceRules));
const rulesBySiteKey = new Map(Object.entries(siteRules));
const ruleOfLaterRelease = fromBackup(z.unknown());

/** Returns an entry's rule. An entry that only a later release knows comes from the backup. */
export function ruleOf({ space, key }: Pick<KeyedRow, 'space' | 'key'>): SpaceRule {
  const rule = space === siteSpace ? rulesBySiteKey.get(key) : rulesBySpace.get(space);
  return rule ?? ruleOfLaterRelease;
}
