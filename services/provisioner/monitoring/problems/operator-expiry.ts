// Finds the operators' certificates that are in use, and near or past their expiry.

import { type ExpiryWarning, expiryWarnings, type Validity } from '../../../../shared/tls/expiry.ts';
import { holderOf, type ListedOperator, reliedOn } from '../../model/operator-certificate.ts';

export interface OperatorExpiry extends ExpiryWarning {
  /** The holder's name for a command, or a placeholder if a shell or a chat could misread it. */
  readonly word: string;
}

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
  const unrevoked = certificates.filter(({ state }) => state !== 'REVOKED');
  const inUse = reliedOn(unrevoked).filter((each) => each.state !== 'CA_DROPPED' && !isReported(each));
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
