// The first step of choosing a renewal: finds the credentials that need one.

import type { CheckIn } from '../../../../shared/model/check-in.ts';
import type { Credential } from '../../../../shared/model/installation.ts';
import { faultOf, isRenewable, renewalFailureOf } from '../../model/node-condition.ts';
import type { NodeRecord, RenewalFailure } from '../../model/node-record.ts';
import { lacksApprovedCa, overdueShare, type RenewalFacts, shareUsed } from '../../model/renewal-cause.ts';
import { currentWait, recordedWait } from '../../model/waiting-renewals.ts';

/** The input of every step. */
export interface Situation extends RenewalFacts {
  readonly record: NodeRecord;
  readonly checkIn: Pick<CheckIn, 'renewalDue' | 'outsideValidity'>;
}

export interface Need {
  /** The credentials that a renewal may include. */
  readonly eligible: readonly Credential[];
  /** The eligible credentials that need a renewal. */
  readonly needed: readonly Credential[];
  /** True if the node asks for a renewal, and no credential explains why. */
  readonly isUnexplained: boolean;
}

type Condition = (credential: Credential, situation: Situation) => boolean;

/** Each makes a renewal necessary, whichever CA the credential has. */
const triggers: Readonly<Record<string, Condition>> = {
  unusable: (credential, { now }) => faultOf(credential, now) !== undefined,
  failed: (credential, situation) => failureOf(credential, situation) !== undefined,
  overdue: (credential, { now }) => shareUsed(credential, now) >= overdueShare,
  requested: (credential, { checkIn, now }) => checkIn.renewalDue && isRenewable(credential, now),
  postponed: wasPostponed,
};

export function findNeed(situation: Situation): Need {
  const { credentials } = situation.node;
  const eligible = credentials.filter(
    (each) => !awaitsCa(each, situation) && !awaitsReopening(each, situation),
  );
  const needed = eligible.filter((each) => isTriggered(each, situation) || lacksApprovedCa(each, situation));
  const isExplained = needed.length > 0 || eligible.length < credentials.length;
  return { eligible, needed, isUnexplained: situation.checkIn.renewalDue && !isExplained };
}

export function isTriggered(credential: Credential, situation: Situation): boolean {
  return Object.values(triggers).some((applies) => applies(credential, situation));
}

export function failureOf(credential: Credential, { record, now }: Situation): RenewalFailure | undefined {
  return renewalFailureOf(record, credential, now);
}

/** Returns true if one of the credentials is old enough for its regular renewal. */
export function isOnSchedule(credentials: readonly Credential[], { now }: Situation): boolean {
  return credentials.some((each) => shareUsed(each, now) >= 1 / 2);
}

/** Returns true if the credential is due, and an earlier renewal has left it out. The node may not ask for it again. */
export function wasPostponed(credential: Credential, { record, now }: Situation): boolean {
  return recordedWait(record, credential) !== undefined && isRenewable(credential, now);
}

function awaitsReopening(credential: Credential, { record, site, now }: Situation): boolean {
  return currentWait(record, credential, site, now) !== undefined;
}

/** A renewal could not extend a certificate that ends with its CA, and would halve the time until the next one. */
function awaitsCa(credential: Credential, { site, now }: Situation): boolean {
  return (
    isRenewable(credential, now) && faultOf(credential, now) === undefined && site.endsWithCa(credential)
  );
}
