// Defines a join rule, and the result of checking a machine's JWT against the rules.

import type { Identity } from '../../../shared/model/identity.ts';
import { joinCommandTimeoutMs } from '../../../shared/trust/join.ts';
import type { ClaimConditions } from './claim-conditions.ts';

export interface JoinRuleSettings {
  readonly name: string;
  readonly issuer: string;
  readonly keys_url?: string | undefined;
  readonly keys_file?: string | undefined;
  readonly ca_file?: string | undefined;
  /** Exact values. */
  readonly claims: ClaimConditions;
  /** Globs for the names that need a JWT. */
  readonly names: readonly string[];
  /** A Liquid template that derives the name from `claims`. */
  readonly identity: string;
}

/** The result of a valid JWT. Bindings and deliveries store it, so property names are a stored format. */
export interface VerifiedJoin {
  readonly rule: string;
  /** A JSON object with the JWT's claims, except {@link perJwtClaims}. */
  readonly claimsJson: string;
}

/** The claims that describe one JWT instead of its machine. */
export const perJwtClaims: readonly string[] = ['aud', 'exp', 'nbf', 'iat', 'auth_time', 'jti'];

/** The timeout of GetJoinJwt. It exceeds the agent's own limit, so that the agent's error arrives. */
export const joinCallTimeoutMs: number = joinCommandTimeoutMs + 10_000;

export const joinReasons = [
  'JOIN_JWT_MISSING',
  'JOIN_JWT_INVALID',
  'JOIN_CLAIM_MISMATCH',
  'JOIN_NAME_MISMATCH',
  'JOIN_RULE_UNKNOWN',
] as const;

export interface JoinFailure {
  /** ISSUER_UNAVAILABLE only delays the machine. */
  readonly reason: (typeof joinReasons)[number] | 'ISSUER_UNAVAILABLE';
  readonly message: string;
}

/** Decides which names need a JWT. */
export interface JoinPolicy {
  /** Returns true if any rule covers the name. */
  covers(identity: Identity): boolean;
  /** Returns true if an earlier result still satisfies its rule. */
  accepts(identity: Identity, join: VerifiedJoin): boolean;
}

export function issuerUnavailable(why: string): JoinFailure {
  return { reason: 'ISSUER_UNAVAILABLE', message: `waiting for the JWT issuer: ${why}` };
}

/** Returns true if an issuer's keys cannot be replaced on their way from the URL. */
export function isSafeKeysUrl(text: string): boolean {
  if (!URL.canParse(text)) return false;
  const { protocol, hostname, username, password } = new URL(text);
  if (username !== '' || password !== '') return false;
  return protocol === 'https:' || (protocol === 'http:' && isLoopbackHost(hostname));
}

function isLoopbackHost(hostname: string): boolean {
  return /^(?:localhost|127(?:\.\d+){3}|\[::1\])$/.test(hostname);
}
