// Determines when the credentials in a configuration expire.

import { X509Certificate } from 'node:crypto';
import type { HelperReply } from '../model/helper.js';
import type { IssuedCredentials } from './configuration.js';

/** The last moment that a protobuf Timestamp can hold. */
const maxTimestampMs = Date.UTC(9999, 11, 31, 23, 59, 59);

/** Returns the earliest expiry of the server token and the certificates in Unix milliseconds, if there is one. */
export function credentialExpiry(
  credentials: Pick<IssuedCredentials, 'tokenExpiresAt'> | undefined,
  reply: Pick<HelperReply, 'certificate'> | undefined,
  issued?: { readonly expiresAt: number },
): number | undefined {
  const token = (credentials?.tokenExpiresAt ?? Number.NaN) * 1_000;
  const times = [token, certificateExpiry(reply?.certificate ?? ''), issued?.expiresAt ?? Number.NaN].filter(
    Number.isFinite,
  );
  return times.length === 0 ? undefined : Math.min(...times, maxTimestampMs);
}

/** Returns NaN if the text is not a certificate. The helper's certificate is passed to the node unchecked. */
function certificateExpiry(pem: string): number {
  if (pem === '') return Number.NaN;
  try {
    return Date.parse(new X509Certificate(pem).validTo);
  } catch {
    return Number.NaN;
  }
}
