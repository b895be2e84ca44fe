// Fits the meaning and the remedy of a cause to a site and a node.

import { type Circumstances, fillIn } from '../../../../shared/model/advice.ts';
import { findCause } from '../../../../shared/model/causes.ts';
import { emptyStoreAdvice } from '../../../../shared/model/empty-store.ts';
import { isCallHome } from '../../../../shared/model/route.ts';
import { isEmptyStore } from '../../model/binding.ts';
import { lastFinishedRun, type NodeRecord } from '../../model/node-record.ts';
import type { Occurrence, SiteTraits, Subject } from './subject.ts';

/** @param record omit it for advice about several nodes */
export function circumstancesOf(traits: SiteTraits = {}, record?: NodeRecord): Circumstances {
  return {
    ...traits,
    source: onlySource(traits) ?? (record && sourceOf(record)),
    callsHome: record?.address ? isCallHome(record.address) : undefined,
    isConfigured: record?.state === 'CONFIRMED',
    isEnrolled: record && (record.checkIn ?? record.installation) !== undefined,
  };
}

/** Returns true if the record shows that no profile matched the node, so that it went to the helper. */
export function wentToHelper(record: NodeRecord): boolean {
  const source = sourceOf(record);
  if (source !== undefined) return source === 'HELPER';
  return Boolean(lastFinishedRun(record)?.configurationDigest) && !record.profile;
}

function onlySource({ hasHelper, hasProfiles }: SiteTraits): Circumstances['source'] {
  if (hasHelper === false) return 'PROFILE';
  return hasProfiles === false ? 'HELPER' : undefined;
}

function sourceOf(record: NodeRecord): Circumstances['source'] {
  const { state, reason, cause, profile, assessment } = record;
  if (state === 'CONFIRMED') {
    if (profile || assessment?.inputs?.profile) return 'PROFILE';
    return assessment?.inputs && 'HELPER';
  }
  if (lastFinishedRun(record)?.configurationDigest) return profile ? 'PROFILE' : 'HELPER';
  return findCause(reason, cause)?.source;
}

/** Returns the exact cause for the reason of a plan or an assessment, which report every deferral as DEFERRED. */
export function plannedCause(
  reason: string | undefined,
  profile: string | undefined,
  traits: SiteTraits = {},
): string | undefined {
  if (reason !== 'DEFERRED') return reason;
  if (profile) return 'PROFILE_DEFERRED';
  return traits.hasHelper === false ? 'NO_PROFILE' : 'HELPER_DEFERRED';
}

/**
 * Returns a finding's cause, such as `could not be updated, because the helper timed out`, with its remedy.
 *
 * @param exact as in `findCause`
 */
export function explain(
  { record, site }: Subject,
  effect: string,
  code: string | undefined,
  exact?: string,
): Pick<Occurrence, 'cause' | 'remedy' | 'origin'> {
  const row = findCause(code, exact);
  if (row === undefined) return { cause: code ? `${effect} (${code})` : effect };
  const meaning = fillIn(row.meaning, circumstancesOf(site.traits, record));
  const { enrolmentClosure: closure } = site;
  const remedy =
    code === 'ENROLMENT_CLOSED' && isEmptyStore(closure) ? emptyStoreAdvice[closure] : row.remedy;
  return { cause: `${effect}, because ${meaning}`, remedy, origin: row.origin };
}
