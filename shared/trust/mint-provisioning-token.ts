// Mints provisioning tokens. Supports all of Choria's claims and writes them in Choria's order.

import type { pinOf } from './ca-pin.ts';
import { backdatedSeconds } from './claims.ts';
import { newKsuid } from './ksuid.ts';
import { enrolmentPurpose, joinPurpose, provisioningPurpose } from './provisioning-token.ts';
import type { Secret } from './secret.ts';
import { type SigningKey, signToken } from './signing-key.ts';

/** The contents of a new token. Optional fields without a default are omitted from the token if unset. */
export interface NewProvisioningToken {
  /** `cht`. */
  readonly secret: Secret;
  /** Unix seconds. If undefined, the token does not expire. */
  readonly expiresAt?: number;
  /** `chpd`. Default false. */
  readonly provisioningByDefault?: boolean;
  /** Hex SHA-256 of the CA certificate (DER); becomes `extensions.slipway_ca_sha256`. */
  readonly caSha256?: string;
  /** Hex SHA-256 of the CA's public key (SPKI); becomes `extensions.slipway_ca_key_sha256`. */
  readonly caKeySha256?: string;
  /** Globs for the identities that may use the token; becomes `extensions.slipway_identities`. */
  readonly identities?: readonly string[];
  /** Becomes `extensions.slipway_max_uses`, and makes the token a limited one. */
  readonly maxUses?: number | undefined;
  /** Becomes `extensions.slipway_require_approval`, and makes the token a limited one. */
  readonly requiresApproval?: boolean;
  /** Becomes `extensions.slipway_rebindable`. */
  readonly isRebindable?: boolean;
  /** Becomes `extensions.slipway_ephemeral_seconds`. */
  readonly ephemeralSeconds?: number | undefined;
  /** Becomes `extensions.slipway_join`, and makes the token a join token. */
  readonly joinRule?: string | undefined;
  /** `ou`. Default `choria`. */
  readonly organization?: string;
  readonly extensions?: Readonly<Record<string, unknown>>;
  /** `chs`: the brokers must be reached over TLS. Default false. */
  readonly secure?: boolean;
  /** `chu`: brokers. */
  readonly urls?: readonly string[];
  /** `chsrv`: the domain whose SRV records name the brokers. */
  readonly srvDomain?: string;
  /** `chrd` and `chf`: paths on the node. */
  readonly registrationFile?: string;
  readonly factsFile?: string;
  /** `chusr` and `chpwd`: broker credentials. */
  readonly username?: string;
  readonly password?: Secret;
  /** `v2`: Choria's protocol version 2. */
  readonly protocolV2?: boolean;
  /** `update`: allows release upgrades. */
  readonly allowUpdate?: boolean;
}

/**
 * @param now whole Unix seconds; used for iat and the ID's timestamp; nbf is five minutes earlier
 * @returns the token in compact form
 */
export function mintProvisioningToken(
  token: NewProvisioningToken,
  key: SigningKey,
  now: number,
): Promise<string> {
  const extensions = extensionsOf(token);
  const purpose = purposeOf(extensions);
  const claims = {
    cht: token.secret.reveal(),
    chs: token.secure ?? false,
    chu: token.urls?.join(',') || undefined,
    chsrv: token.srvDomain || undefined,
    chpd: token.provisioningByDefault ?? false,
    chrd: token.registrationFile || undefined,
    chf: token.factsFile || undefined,
    chusr: token.username || undefined,
    chpwd: token.password?.reveal() || undefined,
    extensions,
    ou: token.organization || 'choria',
    v2: token.protocolV2 || undefined,
    update: token.allowUpdate || undefined,
    purpose,
    iss: 'Choria Tokens Package',
    sub: purpose,
    exp: token.expiresAt,
    nbf: now - backdatedSeconds,
    iat: now,
    jti: newKsuid(now),
  };
  return signToken(claims, key);
}

/** A limit that the caller wrote into `extensions` counts too, or a released service would ignore it. */
function purposeOf(extensions: Readonly<Record<string, unknown>> | null): string {
  if (extensions?.slipway_join !== undefined) return joinPurpose;
  if (extensions?.slipway_max_uses || extensions?.slipway_require_approval) return enrolmentPurpose;
  return provisioningPurpose;
}

/** The limits of a token for user data. */
export interface LimitedTokenTerms {
  /** Undefined allows any number, which only a join token may. */
  readonly uses: number | undefined;
  /** Undefined for a token that never expires. */
  readonly validitySeconds: number | undefined;
  /** Empty allows all. */
  readonly identities: readonly string[];
  readonly requiresApproval: boolean;
  readonly ephemeralSeconds: number | undefined;
  readonly joinRule?: string | undefined;
}

/** The default validity of a limited token. */
export const defaultValiditySeconds = 86_400;

/** Mints the token for user data. It has the same claims whether the command or the provisioner signs it. */
export function mintLimitedToken(
  { uses, validitySeconds, identities, requiresApproval, ephemeralSeconds, joinRule }: LimitedTokenTerms,
  site: { readonly secret: Secret; readonly pin: ReturnType<typeof pinOf>; readonly key: SigningKey },
  now: number,
): Promise<string> {
  const token = {
    secret: site.secret,
    ...site.pin,
    ...(validitySeconds !== undefined && { expiresAt: now + validitySeconds }),
    ...(identities.length > 0 && { identities }),
    maxUses: uses,
    requiresApproval,
    ephemeralSeconds,
    joinRule,
  };
  return mintProvisioningToken(token, site.key, now);
}

/** Returns null if there are no extensions, as Choria does. */
function extensionsOf({
  extensions,
  caSha256,
  caKeySha256,
  identities,
  maxUses,
  requiresApproval,
  isRebindable,
  ephemeralSeconds,
  joinRule,
}: NewProvisioningToken): Readonly<Record<string, unknown>> | null {
  const own = {
    ...(caSha256 !== undefined && { slipway_ca_sha256: caSha256 }),
    ...(caKeySha256 !== undefined && { slipway_ca_key_sha256: caKeySha256 }),
    ...(identities !== undefined && { slipway_identities: identities }),
    ...(maxUses !== undefined && { slipway_max_uses: maxUses }),
    ...(requiresApproval && { slipway_require_approval: true }),
    ...(isRebindable && { slipway_rebindable: true }),
    ...(ephemeralSeconds !== undefined && { slipway_ephemeral_seconds: ephemeralSeconds }),
    ...(joinRule !== undefined && { slipway_join: joinRule }),
  };
  return extensions === undefined && Object.keys(own).length === 0 ? null : { ...extensions, ...own };
}
