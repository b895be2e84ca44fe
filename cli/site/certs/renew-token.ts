// Signs a site's own provisioning token again, with the same limits and lifetime.

import type { X509Certificate } from 'node:crypto';
import { type CaPin, pinOf } from '../../../shared/trust/ca-pin.ts';
import { backdatedSeconds } from '../../../shared/trust/claims.ts';
import { decodeToken } from '../../../shared/trust/compact-token.ts';
import { newKsuid } from '../../../shared/trust/ksuid.ts';
import { type ProvisioningClaims, readProvisioningToken } from '../../../shared/trust/provisioning-token.ts';
import { parseSigningKey, signToken } from '../../../shared/trust/signing-key.ts';
import { writeAtomically } from '../../files/write.ts';
import { sitePaths } from '../file-table.ts';
import { siteFile } from '../layout.ts';
import { readIfExists } from './inspect.ts';
import { isDue, type Period, type Renewal } from './lifetimes.ts';
import { isUnchecked, type RevocationLookup } from './revocation-lookup.ts';

type Claims = Readonly<Record<string, unknown>>;

/**
 * Renews the token if it is due or pins another CA, and replaces it in the site's user data. A revoked token is kept,
 * because its successor would be valid.
 *
 * @param authority the site's CA; if undefined, the token keeps its pin
 * @returns undefined if the site has no token file
 * @throws Error if the token or the signing key is unusable
 */
export async function renewToken(
  site: string,
  authority: X509Certificate | undefined,
  now: Date,
  revocations?: RevocationLookup,
): Promise<Renewal | undefined> {
  const path = siteFile(site, sitePaths.token);
  const oldToken = await readIfExists(path);
  if (oldToken === undefined) return undefined;
  const oldClaims = Object.fromEntries(decodeToken(oldToken).claims);
  const period = validityOf(oldClaims);
  const pin = newPinFor(oldClaims, authority);
  const pinsAnotherCa = pin !== undefined && !matchesPin(oldClaims, pin);
  const needsRenewal = pinsAnotherCa || isDue(period, now);
  if (!needsRenewal) return { path, state: 'kept', until: period.until };
  if (await isTokenRevoked(site, revocations)) {
    const note = 'It is revoked, so it was not renewed. Create tokens with "slipway user-data".';
    return { path, state: 'kept', until: period.until, note };
  }

  const keyPath = siteFile(site, sitePaths.signingKey);
  const key = await readIfExists(keyPath);
  if (key === undefined) throw new Error(`${keyPath} is missing`);
  const lifetimeSeconds = (period.until - period.from) / 1000;
  const issuedAt = Math.floor(now.getTime() / 1000);
  const expiresAt = issuedAt + lifetimeSeconds;
  const newClaims = reissuedClaims(withPin(oldClaims, pin), issuedAt, expiresAt);
  const newToken = await signToken(newClaims, parseSigningKey(key));

  const warning = await replaceInUserData(site, oldToken.trim(), newToken);
  await writeAtomically({ path, text: newToken, isPrivate: true }, true);
  const nextStep = 'Put the new token into the images that have the old one.';
  const note = warning === undefined ? nextStep : `${nextStep} ${warning}`;
  return { path, state: 'renewed', until: expiresAt * 1000, note };
}

/** Call it before replacing the site's token. @throws CommandError if the answer is unknown */
export async function isTokenRevoked(
  site: string,
  revocations: RevocationLookup | undefined,
): Promise<boolean> {
  if (revocations === undefined || (await readIfExists(siteFile(site, sitePaths.token))) === undefined)
    return false;
  if ((await revocations.read()).hasToken) return true;
  await revocations.assertChecked(sitePaths.token);
  return false;
}

/**
 * Returns the site's token, after a warning, if it is revoked or may be, so that it must not get a successor.
 *
 * @throws UncheckedError if the answer is unknown, and the token is expired or damaged
 */
export async function tokenToKeep(
  site: string,
  now: Date,
  revocations: RevocationLookup | undefined,
): Promise<string | undefined> {
  const text = (await readIfExists(siteFile(site, sitePaths.token)))?.trim();
  const claims = await readSiteToken(site);
  const isUsable = claims !== undefined && (claims.expiresAt ?? Infinity) * 1000 > now.getTime();
  if (isUsable && (await isUnchecked(isTokenRevoked(site, revocations), revocations))) return text;
  if (!(await isTokenRevoked(site, revocations))) return undefined;
  revocations?.warn(
    `${sitePaths.token} was revoked, so it was not renewed; create tokens with "slipway user-data"`,
  );
  return text;
}

/** Returns undefined if the site has no readable token. */
export function readSiteToken(site: string): Promise<ProvisioningClaims | undefined> {
  return readIfExists(siteFile(site, sitePaths.token))
    .then((text) => readProvisioningToken(text ?? ''))
    .catch(() => undefined);
}

/** Returns a warning if the user data lacks the old token, as after an edit or an interrupted renewal. */
async function replaceInUserData(
  site: string,
  oldToken: string,
  newToken: string,
): Promise<string | undefined> {
  const path = siteFile(site, sitePaths.userData);
  const userData = await readIfExists(path);
  if (userData === undefined) return undefined;
  if (!userData.includes(oldToken))
    return `${path} was not updated, because it does not contain the old token. If you use that file, replace its token yourself.`;
  await writeAtomically({ path, text: userData.replaceAll(oldToken, newToken), isPrivate: true }, true);
  return undefined;
}

/** The period ends at Infinity if the token never expires. */
function validityOf(claims: Claims): Period {
  const from = Number(claims.iat ?? 0) * 1000;
  const until = Number(claims.exp ?? Infinity) * 1000;
  return { from, until };
}

/** Returns an empty object if the token has no extensions. */
function extensionsOf(claims: Claims): Claims {
  return Object(claims.extensions);
}

/** Returns the pin of the site's CA, but only for a token that already pins a CA. */
function newPinFor(claims: Claims, authority: X509Certificate | undefined): CaPin | undefined {
  if (authority === undefined) return undefined;
  const isPinned = extensionsOf(claims).slipway_ca_sha256 !== undefined;
  return isPinned ? pinOf(authority) : undefined;
}

/** One matching hash is enough: a renewed CA keeps only its key, and older tokens pin only the certificate. */
function matchesPin(claims: Claims, pin: CaPin): boolean {
  const extensions = extensionsOf(claims);
  const hasSameKey = extensions.slipway_ca_key_sha256 === pin.caKeySha256;
  const hasSameCertificate = extensions.slipway_ca_sha256 === pin.caSha256;
  return hasSameKey || hasSameCertificate;
}

function withPin(claims: Claims, pin: CaPin | undefined): Claims {
  if (pin === undefined) return claims;
  const extensions = {
    ...extensionsOf(claims),
    slipway_ca_sha256: pin.caSha256,
    slipway_ca_key_sha256: pin.caKeySha256,
  };
  return { ...claims, extensions };
}

/** Returns the claims with a new ID and new dates, which are Unix seconds. */
function reissuedClaims(claims: Claims, issuedAt: number, expiresAt: number): Claims {
  const expiry = Number.isFinite(expiresAt) ? { exp: expiresAt } : {};
  return { ...claims, ...expiry, nbf: issuedAt - backdatedSeconds, iat: issuedAt, jti: newKsuid(issuedAt) };
}
