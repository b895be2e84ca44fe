// Finds the operators' certificates that are in use and near their expiry.

import { type ExpiryWarning, expiryWarnings, type Validity } from '../../../../shared/tls/expiry.js';
import { type ListedOperator, listedAfterExpiryMs } from '../../model/operator-certificate.js';

export interface OperatorExpiry extends ExpiryWarning {
  /** The holder's name for a command, or a placeholder if a shell or a chat could misread it. */
  readonly word: string;
}

/** A certificate is abandoned after the shorter of the two spans without a call. */
const idleLimit = { ms: 90 * 86_400_000, shareOfLifetime: 0.25 } as const;

/**
 * Returns at most one warning for each holder, the most severe first.
 *
 * @param reported the credentials whose expiry another problem reports, such as the site's own certs/operator.pem
 */
export function operatorExpiries(
  certificates: readonly ListedOperator[],
  reported: readonly Validity[],
  now: number,
): OperatorExpiry[] {
  const isReported = ({ name, expiresAt }: ListedOperator) =>
    reported.some((each) => each.name === `CN=${name}` && each.expiresAt === expiresAt);
  const usable = certificates.filter(({ state }) => state === 'VALID' || state === 'EXPIRED');
  const inUse = lastUsedOfEachHolder(usable).filter((each) => isInUse(each, now) && !isReported(each));
  const bySubject = new Map(inUse.map((each) => [`the certificate of ${holderOf(each)}`, each]));
  const validities = [...bySubject].map(([subject, { validFrom, expiresAt }]) => ({
    subject,
    validFrom,
    expiresAt,
  }));
  // A fixed order makes all members select the same ones.
  validities.sort((one, other) => one.expiresAt - other.expiresAt || (one.subject < other.subject ? -1 : 1));
  return expiryWarnings(validities, now).map((warning) => {
    const name = bySubject.get(warning.subject)?.name ?? '';
    return { ...warning, word: /^\w[\w.-]*$/.test(name) ? name : 'NAME' };
  });
}

/** A renewal counts only once its holder uses it, because a new access file may never reach the pipeline. */
function lastUsedOfEachHolder(certificates: readonly ListedOperator[]): ListedOperator[] {
  const lastUsedLast = certificates.toSorted(
    (one, other) => (one.lastUsedAt ?? 0) - (other.lastUsedAt ?? 0) || one.expiresAt - other.expiresAt,
  );
  return [...new Map(lastUsedLast.map((each) => [holderOf(each), each])).values()];
}

function isInUse({ validFrom, expiresAt, lastUsedAt }: ListedOperator, now: number): boolean {
  if (lastUsedAt === undefined || now - expiresAt > listedAfterExpiryMs) return false;
  return now - lastUsedAt < Math.min(idleLimit.ms, idleLimit.shareOfLifetime * (expiresAt - validFrom));
}

function holderOf({ name, keyHash }: ListedOperator): string {
  return name || `the key ${keyHash}`;
}
