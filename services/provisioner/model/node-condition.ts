// Derives from a node's record how its installation compares with the site's, and what is wrong with its credentials.

import {
  type Credential,
  credentialId,
  describeCredential,
  hasExpired,
  isBroken,
  isNotYetValid,
} from '../../../shared/model/installation.ts';
import { hasUncertainFiles, uncertainFilesMessage } from './failed-update.ts';
import { isEstimate } from './node-credentials.ts';
import { isWithin } from './node-past.ts';
import { type Assessment, installedRun, type NodeRecord, type RenewalFailure } from './node-record.ts';

export type CredentialFault = 'MISSING' | 'KEY_MISMATCH' | 'NOT_YET_VALID' | 'EXPIRED';

/** Each continues a sentence that starts with the credential's name. */
export const faultTexts: Readonly<Record<CredentialFault, string>> = {
  MISSING: 'is missing, damaged or without its key',
  KEY_MISMATCH: 'does not match its key',
  NOT_YET_VALID: 'is not valid yet',
  EXPIRED: 'has expired',
};

/** A clone causes a conflict at each check-in, so several that are missed show that it has stopped. */
const cloneSilence = { checkIns: 3, minMs: 16 * 60_000 } as const;

/** Returns why the credential is unusable at `now`, or undefined if it is not known to be. */
export function faultOf(credential: Credential, now: number): CredentialFault | undefined {
  const { state } = credential;
  if (isBroken(credential)) return state === 'MISSING' ? state : 'KEY_MISMATCH';
  if (isNotYetValid(credential, now)) return 'NOT_YET_VALID';
  return hasExpired(credential, now) ? 'EXPIRED' : undefined;
}

/** Returns true if the credential is unusable, is past half of its lifetime, or has unknown dates. */
export function isRenewable(credential: Credential, now: number): boolean {
  const { issuedAt, expiresAt } = credential;
  if (faultOf(credential, now) !== undefined || issuedAt === undefined || expiresAt === undefined)
    return true;
  return now >= (issuedAt + expiresAt) / 2;
}

/** Returns the last failure to renew a credential, unless it no longer needs a renewal. */
export function renewalFailureOf(
  record: NodeRecord,
  credential: Credential,
  now: number,
): RenewalFailure | undefined {
  const failure = record.renewalFailures?.find((each) => credentialId(each) === credentialId(credential));
  return failure?.wasRequested || isRenewable(credential, now) ? failure : undefined;
}

/** Returns undefined unless the node is confirmed and checks in. */
export function conditionOf(record: NodeRecord, now: number): Assessment | undefined {
  const { state, checkIn, installation, assessment } = record;
  if (state !== 'CONFIRMED' || checkIn === undefined) return undefined;
  if (hasUncertainFiles(record)) return { condition: 'UNKNOWN', message: uncertainFilesMessage };
  if (installation === undefined || installation.runId !== installedRun(record))
    return { condition: 'UNKNOWN', message: "the node's next check-in will show what it has" };
  if (assessment === undefined) return { condition: 'UNKNOWN', message: 'the node is being evaluated' };
  if (assessment.condition === 'UNKNOWN' || assessment.condition === 'OUTDATED') return assessment;
  for (const credential of installation.credentials) {
    const fault = faultOf(credential, now);
    if (fault === undefined) continue;
    const name = isEstimate(installation)
      ? 'a credential'
      : `its ${describeCredential(credentialId(credential))}`;
    return { condition: 'OUTDATED', message: `${name} ${faultTexts[fault]}` };
  }
  return assessment;
}

/** Returns the last conflict if a second machine is probably still running under a confirmed node's name. */
export function runningClone(
  { state, conflict, confirmed, checkIn }: NodeRecord,
  now: number,
): NodeRecord['conflict'] {
  if (state !== 'CONFIRMED' || conflict === undefined || conflict.at < (confirmed?.at ?? 0)) return undefined;
  const silenceMs = Math.max(cloneSilence.minMs, cloneSilence.checkIns * (checkIn?.intervalMs ?? 0));
  return isWithin(silenceMs, conflict.at, now) ? conflict : undefined;
}
