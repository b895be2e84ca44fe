// Recognises calls that failed because of a certificate, and gives the remedy.

import { status } from '@grpc/grpc-js';
import type { RpcError } from '../shared/grpc/errors.ts';

/** grpc-js reports a failed handshake only as text. */
const expiredService = /TLS: certificate has expired/;
const unknownAuthority = /TLS: (?:self-signed|unable to (?:get|verify)|certificate signature failure)/;

/** Returns true if the service rejected this client's certificate. It does so before it acts on a request. */
export function isCertificateRejected({ code, reason }: RpcError): boolean {
  if (code !== status.UNAUTHENTICATED) return false;
  return reason === 'CERTIFICATE_INVALID' || reason === 'CERTIFICATE_REVOKED';
}

/** Returns true if this client rejected the service's certificate during the handshake. */
export function isServiceUnverified({ code, reason, message }: RpcError): boolean {
  if (code !== status.UNAVAILABLE || reason !== '') return false;
  return expiredService.test(message) || unknownAuthority.test(message);
}

/**
 * Returns the text to append to the error's message, or an empty string. The service's own message has the remedy for a
 * revocation.
 *
 * @param caOption the name of the option for the CA's file, such as `--tls-ca`
 */
export function certificateAdvice(error: RpcError, caOption: string): string {
  if (isCertificateRejected(error) && error.reason === 'CERTIFICATE_INVALID')
    return `; on the site's host, run "slipway operator add" for a new certificate, or "slipway certs renew" for the site's own`;
  if (!isServiceUnverified(error)) return '';
  if (expiredService.test(error.message))
    return `; check this machine's clock, and run "slipway certs renew" on the site's host`;
  return `; the context or ${caOption} does not include the service's CA. If the site CA was replaced, import a new file from "slipway operator add", or run it with --pem`;
}
