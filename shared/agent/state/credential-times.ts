// Determines when a configuration's credentials expire, and when the node asks for new ones.

import { decodeJwt } from 'jose';
import type { Random } from '../../async/random.ts';
import { tryParseCertificate } from '../../tls/certificate-chain.ts';
import { type CredentialTimes, findRun, type NodeState } from './node-state.ts';

export type Validity = Omit<CredentialTimes, 'renewAt'>;

/** The delays between an activation and the next renewal, which prevent a restart loop. */
const afterSuccessMs = 20_000;
const afterFailure = { minMs: 5_000, maxMs: 3_600_000, shareOfLifetime: 1 / 20 };

/** Picks a renewal time between half and two thirds of the lifetime of the credential that is due first. */
export function planRenewal(all: readonly Validity[], random: Random): CredentialTimes | null {
  const [first] = all.toSorted((left, right) => left.expiresAt - right.expiresAt);
  if (first === undefined) return null;
  const shareLeft = 1 / 2 - random() / 6;
  const times = all.map(
    ({ issuedAt, expiresAt }) => expiresAt - Math.max(expiresAt - issuedAt, 0) * shareLeft,
  );
  return { ...first, renewAt: Math.round(Math.min(...times)) };
}

/** Reads a certificate in PEM or a server token. Returns an empty list for other text, or if it never expires. */
export function validityOf(text: string, now: number): Validity[] {
  const certificate = text.includes('-----BEGIN') ? tryParseCertificate(text) : undefined;
  try {
    const { iat = now / 1000, exp = Number.NaN } = certificate ? {} : decodeJwt(text.trim());
    const issuedAt = certificate ? Date.parse(certificate.validFrom) : iat * 1000;
    const expiresAt = certificate ? Date.parse(certificate.validTo) : exp * 1000;
    return [issuedAt, expiresAt].every((time) => new Date(time).getTime() >= 0)
      ? [{ issuedAt, expiresAt }]
      : [];
  } catch {
    return [];
  }
}

/** Returns how much longer the last activation delays a renewal, in milliseconds. */
export function renewalDelayMs(state: NodeState, now: number): number {
  const { configuration, activationFailure: failure } = state;
  if (!configuration?.credentials) return 0;
  const { issuedAt, expiresAt } = configuration.credentials;
  const { minMs, maxMs, shareOfLifetime } = afterFailure;
  const delayMs = failure
    ? Math.min(Math.max((expiresAt - issuedAt) * shareOfLifetime, minMs), maxMs)
    : afterSuccessMs;
  const run = findRun(state, failure?.runId ?? configuration.updateRunId ?? configuration.runId);
  return run === undefined ? 0 : Math.max(delayMs - Math.max(now - run.updatedAt, 0), 0);
}
