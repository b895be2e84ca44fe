// The lifetimes of a site's own credentials, and the rule for renewing them. See development/decisions/site.md.

import type { X509Certificate } from 'node:crypto';

export const dayMs = 86_400_000;

/** Operators outlast the services, so that they can still see the warning and act on it. */
export const lifetimeDays = {
  service: 6 * 365,
  client: 7 * 365,
  authority: 10 * 365,
  token: 10 * 365,
} as const;

/** Allows for clock skew between machines. */
const backdatedMs = 5 * 60_000;

/** Unix milliseconds. */
export interface Period {
  readonly from: number;
  readonly until: number;
}

/** The result for one file. */
export interface Renewal {
  readonly path: string;
  readonly state: 'renewed' | 'kept' | 'failed';
  /** Unix milliseconds. */
  readonly until?: number;
  /** The cause of a failure, or the operator's next step. */
  readonly note?: string | undefined;
}

export function periodOf({ validFrom, validTo }: X509Certificate): Period {
  return { from: Date.parse(validFrom), until: Date.parse(validTo) };
}

/** A credential is due in the second half of its lifetime, or if a wrong clock has dated it in the future. */
export function isDue({ from, until }: Period, now: Date, lifetimeMs: number = until - from): boolean {
  return from > now.getTime() + backdatedMs || until - now.getTime() < lifetimeMs / 2;
}

/** Returns the dates of a new certificate, which never outlives its issuer. */
export function validity(
  now: Date,
  days: number,
  issuer?: X509Certificate,
): { notBefore: Date; notAfter: Date } {
  const latest = issuer === undefined ? Infinity : periodOf(issuer).until;
  return {
    notBefore: new Date(now.getTime() - backdatedMs),
    notAfter: new Date(Math.min(now.getTime() + days * dayMs, latest)),
  };
}

/** Returns the copy of a CA certificate that lasts longest, preferring those that have become valid. */
export function newestOf(copies: readonly X509Certificate[], now: Date): X509Certificate | undefined {
  const rank = (each: X509Certificate) => (periodOf(each).from > now.getTime() ? 0 : periodOf(each).until);
  return copies.toSorted((a, b) => rank(b) - rank(a))[0];
}
