// Determines which credentials a run sends, and when they expire.

import { maxTimestampMs } from '../../../shared/grpc/time.js';
import { type Credential, type CredentialKind, earliestExpiry } from '../../../shared/model/installation.js';
import { tryParseCertificate } from '../../../shared/tls/certificate-chain.js';
import type { CertificateRequest } from '../model/certificate-request.js';
import type { RunContext } from './run-context.js';

/** Returns false if the run leaves this kind of credential as it is. */
export function replaces({ selection }: RunContext, kind: CredentialKind): boolean {
  return selection?.kinds.includes(kind) ?? true;
}

/** Returns undefined if the run issues no certificate. */
export function certificatesToIssue(run: RunContext): CertificateRequest | undefined {
  const { tls, ssh } = run.reply?.issueCertificate ?? {};
  const request = {
    ...(tls && replaces(run, 'TLS_CERTIFICATE') && { tls }),
    ...(ssh && replaces(run, 'SSH_HOST_CERTIFICATE') && { ssh }),
  };
  return request.tls || request.ssh ? request : undefined;
}

/** Returns the server token and the certificates that the run has obtained. The helper's may not be a certificate. */
export function sentCredentials({ credentials, reply, certificates }: RunContext): Credential[] {
  const supplied = reply?.certificate ? tryParseCertificate(reply.certificate) : undefined;
  const expiring = (kind: CredentialKind, at: number): Credential[] =>
    Number.isFinite(at) ? [{ kind, state: 'INTACT', expiresAt: Math.min(at, maxTimestampMs) }] : [];
  return [
    ...expiring('SERVER_TOKEN', (credentials?.tokenExpiresAt ?? Number.NaN) * 1_000),
    ...(certificates?.credentials ?? []),
    ...expiring('HELPER_CERTIFICATE', Date.parse(supplied?.validTo ?? '')),
  ];
}

/** Returns when the first of the node's credentials expires after the run, in Unix milliseconds. */
export function credentialExpiry(run: RunContext): number | undefined {
  return earliestExpiry([...sentCredentials(run), ...(run.selection?.staying ?? [])]);
}
