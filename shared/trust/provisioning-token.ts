// Reads and verifies provisioning tokens, which nodes boot with.

import { createHash } from 'node:crypto';
import { tryParseJson } from '../json.ts';
import { matchesNamePattern, namePatternProblem } from '../model/name-pattern.ts';
import {
  audienceClaim,
  type Claims,
  checkTimes,
  flagClaim,
  objectClaim,
  textClaim,
  timeClaim,
} from './claims.ts';
import { type DecodedToken, decodeToken, signedPart, verifySignature } from './compact-token.ts';
import { joinRuleNamePattern, joinRuleNameRule } from './join.ts';
import { Secret } from './secret.ts';
import { TrustError } from './trust-error.ts';
import type { VerificationKey } from './verification-key.ts';

export interface ProvisioningClaims {
  /**
   * Hex SHA-256 of the signed header and claims. It excludes the signature and white space, which a holder could
   * change without the signing key.
   */
  readonly fingerprint: string;
  /** `jti`, or empty. */
  readonly id: string;
  /** Globs for the identities that may use the token (`extensions.slipway_identities`). Undefined allows all. */
  readonly identities: readonly string[] | undefined;
  /** True if the token is valid only with a node key, because it has limits that only bindings can enforce. */
  readonly isLimited: boolean;
  /** `iat`, or else 0, if the token limits neither its uses nor its identities. Otherwise undefined. */
  readonly unlimitedSince: number | undefined;
  /** How many nodes the token may enrol (`extensions.slipway_max_uses`). Undefined allows any number. */
  readonly maxUses: number | undefined;
  /** Whether each new node waits for an operator (`extensions.slipway_require_approval`). */
  readonly requiresApproval: boolean;
  /** Whether such a token may replace the key of a node that one enrolled (`extensions.slipway_rebindable`). */
  readonly isRebindable: boolean;
  /** The silence after which the site forgets a node that the token enrolled (`extensions.slipway_ephemeral_seconds`). */
  readonly ephemeralSeconds: number | undefined;
  /** The rule whose JWT a machine must present with the token (`extensions.slipway_join`). */
  readonly joinRule: string | undefined;
  /** The provisioning secret (`cht`), if the token has one. */
  readonly secret: Secret | undefined;
  /** `chpd`: whether the node starts in provisioning mode if its settings do not specify that. */
  readonly provisioningByDefault: boolean | undefined;
  /** Hex SHA-256 of the CA certificate that the node trusts (`extensions.slipway_ca_sha256`), or empty. */
  readonly caSha256: string;
  /** Hex SHA-256 of that CA's public key (`extensions.slipway_ca_key_sha256`), or empty. */
  readonly caKeySha256: string;
  /** Unix seconds. Undefined if the token does not expire. */
  readonly expiresAt: number | undefined;
  /** Unix seconds. Undefined if the token has no start time. */
  readonly notBefore: number | undefined;
  /** A JSON object for the helper. It contains only known claims, and omits `cht` and passwords. */
  readonly forHelperJson: string;
}

/** Purpose and subject of a provisioning token. */
export const provisioningPurpose = 'choria_provisioning';
/** Purpose and subject of a limited token. Releases without node keys reject it instead of ignoring its limits. */
export const enrolmentPurpose = 'slipway_enrolment';
/** Purpose and subject of a join token. Releases without join rules reject it instead of enrolling any holder. */
export const joinPurpose = 'slipway_join';
/** The purposes of the tokens that a node can boot with. */
export const bootPurposes: readonly string[] = [provisioningPurpose, enrolmentPurpose, joinPurpose];

export const maxTokenUses = 1_000_000;

/** One minute to 365 days. */
export const ephemeralLimits = { minSeconds: 60, maxSeconds: 365 * 86_400 } as const;

export const limitedTokenNeedsKey =
  'the token is a limited one, but the node has no node key; upgrade its agent';

/**
 * Verifies a node's token. Surrounding whitespace is ignored, but the caller must strip any `Bearer` prefix.
 *
 * @param now Unix seconds
 * @throws TrustError
 */
export async function verifyProvisioningToken(
  token: string,
  key: VerificationKey,
  now: number,
): Promise<ProvisioningClaims> {
  const decoded = decodeToken(token);
  await verifySignature(decoded, key);
  const claims = readClaims(decoded);
  // A chain would need an organisation key for verification, and `key` is not one.
  if (textClaim(decoded.claims, 'tcs') !== '') {
    throw new TrustError('CHAIN', 'a provisioning token must not be part of a chain of issuers (tcs)');
  }
  checkTimes(claims, now);
  return claims;
}

/**
 * Reads a token without verifying it. Nodes use this for their own token, because they have no verification
 * key.
 *
 * @throws TrustError MALFORMED, PURPOSE, CLAIM
 */
export function readProvisioningToken(token: string): ProvisioningClaims {
  return readClaims(decodeToken(token));
}

/** Returns why the token is not valid for the identity, or undefined if it is. */
export function identityProblem(
  { identities }: Pick<ProvisioningClaims, 'identities'>,
  identity: string,
): string | undefined {
  if (identities === undefined || identities.some((each) => matchesNamePattern(each, identity)))
    return undefined;
  const more = identities.length > 3 ? ` and ${identities.length - 3} more` : '';
  return `the token is not valid for the identity ${identity}, only for ${identities.slice(0, 3).join(', ')}${more}`;
}

/** Returns {@link ProvisioningClaims.unlimitedSince}. @param json the `forHelperJson` of a token, as a binding stores it */
export function unlimitedSinceOf(json: string): number | undefined {
  const { purpose, sub, iat = 0, extensions } = Object(tryParseJson(json));
  const limits = ['slipway_max_uses', 'slipway_require_approval', 'slipway_identities'];
  const hasLimit = (purpose || sub) !== provisioningPurpose || limits.some((name) => extensions?.[name]);
  return hasLimit ? undefined : Math.floor(iat);
}

/** @throws TrustError PURPOSE, CLAIM */
function readClaims(token: DecodedToken): ProvisioningClaims {
  const { claims } = token;
  // Very old tokens have no purpose, so fall back to the subject.
  const purpose = textClaim(claims, 'purpose') || textClaim(claims, 'sub');
  if (!bootPurposes.includes(purpose)) {
    throw new TrustError(
      'PURPOSE',
      `the token's purpose is ${JSON.stringify(purpose.slice(0, 50))}, not ${provisioningPurpose}`,
    );
  }
  const secret = textClaim(claims, 'cht');
  textClaim(claims, 'chpwd');
  const maxUses = wholeClaim(claims, 'slipway_max_uses', 1, maxTokenUses);
  const { minSeconds, maxSeconds } = ephemeralLimits;
  const requiresApproval = switchClaim(claims, 'slipway_require_approval');
  const forHelperJson = helperClaimsJson(claims);
  return {
    fingerprint: createHash('sha256').update(signedPart(token).data).digest('hex'),
    id: textClaim(claims, 'jti'),
    identities: identitiesClaim(claims),
    isLimited: purpose !== provisioningPurpose || maxUses !== undefined || requiresApproval,
    unlimitedSince: unlimitedSinceOf(forHelperJson),
    maxUses,
    requiresApproval,
    isRebindable: switchClaim(claims, 'slipway_rebindable'),
    ephemeralSeconds: wholeClaim(claims, 'slipway_ephemeral_seconds', minSeconds, maxSeconds),
    joinRule: purpose === joinPurpose ? joinRuleClaim(claims) : undefined,
    secret: secret === '' ? undefined : new Secret(secret),
    provisioningByDefault: flagClaim(claims, 'chpd'),
    caSha256: hashClaim(claims, 'slipway_ca_sha256'),
    caKeySha256: hashClaim(claims, 'slipway_ca_key_sha256'),
    expiresAt: timeClaim(claims, 'exp'),
    notBefore: timeClaim(claims, 'nbf'),
    forHelperJson,
  };
}

/** The identity patterns of a token. @limit all The token is invalid. */
export const maxIdentityPatterns = 100;

// The token travels in the metadata of every report.
/** The characters of all of a token's identity patterns. @limit all The token is invalid. */
const maxIdentityCharacters = 4_096;

function identitiesClaim(claims: Claims): readonly string[] | undefined {
  const value = objectClaim(claims, 'extensions')?.get('slipway_identities') ?? undefined;
  if (value === undefined) return undefined;
  const invalid = (why: string) => new TrustError('CLAIM', `the claim extensions.slipway_identities ${why}`);
  if (!Array.isArray(value) || value.length === 0 || !value.every((each) => typeof each === 'string')) {
    throw invalid('must be a list of one or more patterns');
  }
  if (value.length > maxIdentityPatterns || value.join('').length > maxIdentityCharacters) {
    throw invalid(`is limited to ${maxIdentityPatterns} patterns and ${maxIdentityCharacters} characters`);
  }
  const problem = value.map(namePatternProblem).find((each) => each !== undefined);
  if (problem !== undefined) throw invalid(`has an invalid pattern: ${problem}`);
  return value;
}

function joinRuleClaim(claims: Claims): string {
  // Any process that can request the machine's JWT could otherwise take its name with a key of its own.
  if (switchClaim(claims, 'slipway_rebindable'))
    throw new TrustError('CLAIM', 'a join token cannot be rebindable');
  const value = objectClaim(claims, 'extensions')?.get('slipway_join');
  if (typeof value === 'string' && joinRuleNamePattern.test(value)) return value;
  throw new TrustError('CLAIM', `the claim extensions.slipway_join must be ${joinRuleNameRule}`);
}

function wholeClaim(claims: Claims, name: string, min: number, max: number): number | undefined {
  const value = objectClaim(claims, 'extensions')?.get(name) ?? undefined;
  if (value === undefined) return undefined;
  if (typeof value === 'number' && Number.isInteger(value) && value >= min && value <= max) return value;
  throw new TrustError('CLAIM', `the claim extensions.${name} must be a whole number from ${min} to ${max}`);
}

function switchClaim(claims: Claims, name: string): boolean {
  const value = objectClaim(claims, 'extensions')?.get(name) ?? false;
  if (typeof value === 'boolean') return value;
  throw new TrustError('CLAIM', `the claim extensions.${name} must be true or false`);
}

function hashClaim(claims: Claims, name: string): string {
  const value = objectClaim(claims, 'extensions')?.get(name) ?? '';
  if (typeof value !== 'string' || !/^(?:[0-9a-fA-F]{64})?$/.test(value)) {
    throw new TrustError('CLAIM', `the claim extensions.${name} must be 64 hex digits`);
  }
  return value.toLowerCase();
}

/** Stands in for {@link ProvisioningClaims.forHelperJson} if an approved node has no usable token. */
export function emptyHelperClaimsJson(): string {
  return helperClaimsJson(new Map());
}

/** Serialises the claims in Choria's order and omits empty ones, as Choria does. */
function helperClaimsJson(claims: Claims): string {
  const text = (name: string) => textClaim(claims, name) || undefined;
  const flag = (name: string) => flagClaim(claims, name) || undefined;
  const time = (name: string) => timeClaim(claims, name);
  const extensions = objectClaim(claims, 'extensions');
  if (isTooDeep(claims.get('extensions'))) {
    throw new TrustError('CLAIM', 'the claim extensions is nested too deeply');
  }
  return JSON.stringify({
    chs: flagClaim(claims, 'chs') ?? false,
    chu: text('chu'),
    chsrv: text('chsrv'),
    chpd: flagClaim(claims, 'chpd') ?? false,
    chrd: text('chrd'),
    chf: text('chf'),
    chusr: text('chusr'),
    extensions: extensions === undefined ? null : Object.fromEntries(extensions),
    ou: textClaim(claims, 'ou') || 'choria',
    v2: flag('v2'),
    update: flag('update'),
    purpose: textClaim(claims, 'purpose'),
    public_key: text('public_key'),
    issexp: time('issexp'),
    iss: text('iss'),
    sub: text('sub'),
    aud: audienceClaim(claims),
    exp: time('exp'),
    nbf: time('nbf'),
    iat: time('iat'),
    jti: text('jti'),
  });
}

/** JSON parsers limit nesting (Ruby's to 100 levels). Real extensions are far shallower. */
const maxDepth = 50;

/** Iterative, because a token can nest deeply enough to overflow the stack. */
function isTooDeep(value: unknown): boolean {
  let level = [value];
  for (let depth = 0; level.length > 0; depth += 1) {
    if (depth > maxDepth) return true;
    level = level.flatMap((element) =>
      typeof element === 'object' && element !== null ? Object.values(element) : [],
    );
  }
  return false;
}
