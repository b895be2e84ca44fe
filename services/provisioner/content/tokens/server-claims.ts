// Builds the claims of a node's server token from the helper's reply.

import type { ServerTokenClaims } from '../../../../shared/trust/server-token.ts';
import type { HelperReply } from '../../model/helper.ts';

/** An `exp` below this is seconds from now, as in Choria's sample helper. Any other `exp` is Unix seconds. */
export const minAbsoluteExp = 1_000_000_000;
/** A token that expires sooner would be useless to the node. */
const minValiditySeconds = 60;

const defaultOrganisation = 'choria';

/** The source of the expiry: `server_jwt_validity`, a relative `exp`, or an absolute `exp` (REPLY). */
export type ExpiryRule = 'DEFAULT' | 'SECONDS_FROM_NOW' | 'REPLY';

export interface ServerClaimsContext {
  readonly identity: string;
  /** Hex ed25519 public key of the node. */
  readonly publicKey: string;
  /** Unix seconds. */
  readonly now: number;
  /** The token's lifetime if the helper does not set `exp`. */
  readonly serverJwtValidityMs: number;
}

export type ServerClaimsResult =
  | { readonly kind: 'CLAIMS'; readonly claims: ServerTokenClaims; readonly expiryRule: ExpiryRule }
  /** The requested expiry is in the past or less than a minute away. */
  | { readonly kind: 'EXPIRED'; readonly message: string };

/** Merges, in increasing precedence: the defaults, the configuration's `collectives`, and `server_claims`. */
export function serverClaimsOf(reply: HelperReply, context: ServerClaimsContext): ServerClaimsResult {
  const { identity, publicKey } = context;
  const { ou, exp, pubSubjects, permissions } = reply.serverClaims ?? {};
  const { expiresAt, rule } = expiryOf(exp, context);
  const left = expiresAt - context.now;
  if (left < minValiditySeconds) return { kind: 'EXPIRED', message: tooSoon(exp, left) };
  return {
    kind: 'CLAIMS',
    expiryRule: rule,
    claims: {
      identity,
      publicKey,
      ou: ou || defaultOrganisation,
      collectives: collectivesOf(reply),
      ...(pubSubjects && pubSubjects.length > 0 && { pubSubjects }),
      ...(permissions && { permissions }),
      expiresAt,
    },
  };
}

/** Returns true if a reply's `exp` is a point in time, as opposed to a lifetime. */
export function isAbsoluteExp(exp: number | undefined): boolean {
  return exp !== undefined && exp >= minAbsoluteExp;
}

function expiryOf(
  exp: number | undefined,
  { now, serverJwtValidityMs }: ServerClaimsContext,
): { expiresAt: number; rule: ExpiryRule } {
  if (exp === undefined)
    return { expiresAt: wholeSeconds(now + serverJwtValidityMs / 1000), rule: 'DEFAULT' };
  if (!isAbsoluteExp(exp)) return { expiresAt: wholeSeconds(now + exp), rule: 'SECONDS_FROM_NOW' };
  return { expiresAt: wholeSeconds(exp), rule: 'REPLY' };
}

/** Tokens use whole seconds. Rounds down so that the lifetime never exceeds the requested one. */
function wholeSeconds(seconds: number): number {
  return Math.min(Math.floor(seconds), Number.MAX_SAFE_INTEGER);
}

function tooSoon(exp: number | undefined, left: number): string {
  const when = left < 0 ? `${-left} s ago` : `in ${left} s`;
  return (
    `server_claims.exp is ${exp ?? 'absent'}, which is ${when}: expected at least ${minValiditySeconds} seconds from now, ` +
    'as a number under 1000000000, or a later time in Unix seconds'
  );
}

/** Returns the collectives of the claims, or else of the settings, or else the default. */
export function collectivesOf({ serverClaims, configuration }: HelperReply): readonly string[] {
  if (serverClaims?.collectives && serverClaims.collectives.length > 0) return serverClaims.collectives;
  // Choria Server trims each value and each item of a list, and the token must name the same collectives.
  const configured = configuration.get('collectives')?.trim();
  if (configured) return configured.split(',').map((name) => name.trim());
  return [configuration.get('plugin.security.provider')?.trim() === 'choria' ? 'choria' : 'mcollective'];
}
