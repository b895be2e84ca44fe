// Reads typed token claims with Choria's rules: a claim of the wrong type is rejected, and null means absent.

import { TrustError } from './trust-error.ts';

export type Claims = ReadonlyMap<string, unknown>;

/** Returns an empty string if the claim is absent. */
export function textClaim(claims: Claims, name: string): string {
  const value = claims.get(name) ?? '';
  if (typeof value !== 'string') throw wrongType(name, 'a string');
  return value;
}

/** Returns undefined if the claim is absent. */
export function flagClaim(claims: Claims, name: string): boolean | undefined {
  const value = claims.get(name) ?? undefined;
  if (value !== undefined && typeof value !== 'boolean') throw wrongType(name, 'true or false');
  return value;
}

/** Returns an empty list if the claim is absent. */
export function textsClaim(claims: Claims, name: string): string[] {
  const value = claims.get(name) ?? [];
  if (!Array.isArray(value) || !value.every((element) => typeof element === 'string')) {
    throw wrongType(name, 'a list of strings');
  }
  return value;
}

/** Returns undefined if the claim is absent. */
export function objectClaim(claims: Claims, name: string): ReadonlyMap<string, unknown> | undefined {
  const value = claims.get(name) ?? undefined;
  if (value === undefined) return undefined;
  if (typeof value !== 'object' || Array.isArray(value)) throw wrongType(name, 'an object');
  return new Map(Object.entries(value));
}

/** The range of a Date. */
const maxDateSeconds = 8.64e12;

/**
 * Reads Unix seconds from a possibly fractional number, or from a string that contains a JSON number.
 *
 * @returns undefined if the claim is absent
 */
export function timeClaim(claims: Claims, name: string): number | undefined {
  const value = claims.get(name) ?? undefined;
  if (value === undefined) return undefined;
  const seconds = typeof value === 'string' && jsonNumber.test(value) ? Number(value) : value;
  if (typeof seconds !== 'number' || !(Math.abs(seconds) <= maxDateSeconds)) {
    throw wrongType(name, 'a time in seconds since 1970');
  }
  return seconds;
}

const jsonNumber = /^-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?$/;

/** Reads `aud`, which is a string or a list of strings (RFC 7519). */
export function audienceClaim(claims: Claims): string | string[] | undefined {
  const value = claims.get('aud') ?? undefined;
  if (value === undefined || typeof value === 'string') return value;
  return textsClaim(claims, 'aud');
}

/** New tokens are valid from this long before they are signed, because a verifier's clock may be behind. */
export const backdatedSeconds = 300;

/**
 * Checks that `notBefore <= now < expiresAt`, with no allowance for clock skew.
 *
 * @param now Unix seconds
 * @throws TrustError EXPIRED, NOT_YET_VALID
 */
export function checkTimes(
  {
    expiresAt,
    notBefore,
  }: { readonly expiresAt: number | undefined; readonly notBefore: number | undefined },
  now: number,
): void {
  if (expiresAt !== undefined && now >= expiresAt) {
    throw new TrustError('EXPIRED', `the token expired at ${formatUnixTime(expiresAt)}`);
  }
  if (notBefore !== undefined && now < notBefore) {
    throw new TrustError('NOT_YET_VALID', `the token is not valid before ${formatUnixTime(notBefore)}`);
  }
}

/** Formats Unix seconds, in the range that {@link timeClaim} accepts, as ISO 8601. */
export function formatUnixTime(seconds: number): string {
  return new Date(seconds * 1000).toISOString();
}

function wrongType(name: string, expected: string): TrustError {
  return new TrustError('CLAIM', `the claim ${name} must be ${expected}`);
}
