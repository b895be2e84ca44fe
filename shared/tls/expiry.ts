// Rates how close certificates and tokens are to their expiry.

import { memoizeLast } from '../memoize-last.ts';
import { parseCertificates } from './certificate-chain.ts';
import type { TlsMaterial } from './tls-material.ts';

/** Times are Unix milliseconds. */
export interface Validity {
  /** The setting, file or service that has the credential. */
  readonly subject: string;
  /** Distinguishes the credentials of one subject. */
  readonly name?: string;
  readonly validFrom?: number | undefined;
  readonly expiresAt: number;
}

export interface ExpiryWarning {
  readonly subject: string;
  readonly severity: (typeof stages)[number]['severity'];
  readonly message: string;
}

/** A stage begins with the shorter of the two spans, so that a short-lived credential is not always expiring. */
const stages = [
  { severity: 'CRITICAL', daysLeft: 0, shareLeft: 0 },
  { severity: 'URGENT', daysLeft: 7, shareLeft: 0.1 },
  { severity: 'WARNING', daysLeft: 30, shareLeft: 0.25 },
] as const;

/** Returns the most severe warning of each subject that has one. */
export function expiryWarnings(validities: readonly Validity[], now: number): ExpiryWarning[] {
  const warnings = new Map<string, ExpiryWarning>();
  for (const { severity, daysLeft, shareLeft } of stages) {
    for (const { subject, name, validFrom = 0, expiresAt } of validities) {
      const spanMs = Math.min(daysLeft * 86_400_000, shareLeft * (expiresAt - validFrom));
      if (warnings.has(subject) || !(expiresAt - now < spanMs)) continue;
      const when = `${now > expiresAt ? 'expired' : 'expires'} at ${new Date(expiresAt).toISOString()}`;
      warnings.set(subject, { subject, severity, message: `${subject}${name ? ` (${name})` : ''} ${when}` });
    }
  }
  return [...warnings.values()];
}

/**
 * Returns the latest-ending certificate of each key, because a renewed CA stays beside its earlier copies.
 *
 * @throws Error if a certificate is malformed
 */
export function certificateValidities(subject: string, pem: string): Validity[] {
  const byKey = new Map<string, Validity>();
  for (const each of parseCertificates(pem).sort((a, b) => Date.parse(a.validTo) - Date.parse(b.validTo))) {
    byKey.set(each.publicKey.export({ type: 'spki', format: 'pem' }).toString(), {
      subject,
      // Node.js gives undefined for an empty subject.
      name: each.subject?.replaceAll('\n', ', '),
      validFrom: Date.parse(each.validFrom),
      expiresAt: Date.parse(each.validTo),
    });
  }
  return [...byKey.values()];
}

/** Returns the validities of a service's certificate, its intermediates and its CAs. */
export const tlsValidities: (material: TlsMaterial | undefined) => Validity[] = memoizeLast((material) => [
  ...certificateValidities('tls.cert', material?.certificatePem ?? ''),
  ...certificateValidities('tls.ca', material?.caPem ?? ''),
]);
