// Extracts a display name from a caller's certificate. It is never used for authorisation.

import type { X509Certificate } from 'node:crypto';
import type { ServerUnaryCall } from '@grpc/grpc-js';
import { printable } from '../../telemetry/printable.ts';

/** The peer's authentication details from grpc-js. */
export type AuthContext = ReturnType<ServerUnaryCall<unknown, unknown>['getAuthContext']>;

/** The maximum length of a common name, in characters (RFC 5280). */
const maxNameLength = 64;

/**
 * Returns the verified certificate's common name, truncated and with unprintable characters escaped as
 * `\u{…}`.
 *
 * @returns an empty string if there is no certificate or no common name
 */
export function certificateName(context: AuthContext): string {
  return displayName(context.sslPeerCertificate?.subject?.CN);
}

/** Returns the name that {@link certificateName} gives the certificate's holder in a call. */
export function holderName(certificate: X509Certificate): string {
  return displayName(certificate.toLegacyObject().subject?.CN);
}

/** Node.js returns an array for several common names, and no subject if it cannot parse the certificate. */
function displayName(commonNames: unknown): string {
  const [name]: unknown[] = Array.isArray(commonNames) ? commonNames : [commonNames];
  if (typeof name !== 'string') return '';
  const characters = [...name.trim()];
  const truncated = characters.slice(0, maxNameLength).join('');
  return characters.length > maxNameLength ? `${printable(truncated)}…` : printable(truncated);
}
