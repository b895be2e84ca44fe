// Determines which credentials a run sends, and when they expire.

import { maxTimestampMs } from '../../../../shared/grpc/time.ts';
import {
  type Credential,
  type CredentialId,
  type CredentialKind,
  credentialId,
  earliestExpiry,
} from '../../../../shared/model/installation.ts';
import { tryParseCertificate } from '../../../../shared/tls/certificate-chain.ts';
import {
  type CertificateRequest,
  certificateRequest,
  tlsIdOf,
  tlsRequestsOf,
} from '../../model/certificate-request.ts';
import { installedCertificates } from '../../model/delivery-match.ts';
import type { SentConfiguration } from '../../model/event.ts';
import { describeX509, type IssuedCertificate, inOrder } from '../../model/issued-certificate.ts';
import type { RunContext } from './run-context.ts';

/** Returns false if the run leaves this credential as it is. */
export function replaces({ update }: RunContext, id: CredentialId): boolean {
  return update?.selection?.ids.includes(id) ?? true;
}

/** Returns undefined if the run issues no certificate. */
export function certificatesToIssue(run: RunContext): CertificateRequest | undefined {
  const request = run.reply?.issueCertificate;
  return certificateRequest(
    tlsRequestsOf(request).filter((tls) => replaces(run, tlsIdOf(tls))),
    replaces(run, 'SSH_HOST_CERTIFICATE') ? request?.ssh : undefined,
  );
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

/** Returns the certificates that the node has after the run. */
export function certificatesAfter({ reply, certificates, update }: RunContext): IssuedCertificate[] {
  const { match, selection } = update ?? {};
  const supplied = reply?.certificate ? tryParseCertificate(reply.certificate) : undefined;
  const stayingIds = selection?.staying.map(credentialId) ?? [];
  const installed = match === undefined ? [] : installedCertificates(match);
  const all = [
    ...(certificates?.details ?? []),
    ...(supplied === undefined ? [] : [describeX509('HELPER_CERTIFICATE', '', supplied)]),
    ...installed.filter((each) => stayingIds.includes(credentialId(each))),
  ];
  return inOrder(all.filter(({ expiresAt }) => Number.isFinite(expiresAt)));
}

export function sentConfiguration(run: RunContext): SentConfiguration {
  const profile = run.reply?.profile?.name ? run.reply.profile : undefined;
  return { profile: profile?.name, revision: profile?.revision, certificates: certificatesAfter(run) };
}

/** Returns when the first of the node's credentials expires after the run, in Unix milliseconds. */
export function credentialExpiry(run: RunContext): number | undefined {
  return earliestExpiry([...sentCredentials(run), ...(run.update?.selection?.staying ?? [])]);
}
