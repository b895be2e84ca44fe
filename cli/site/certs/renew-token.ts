// Signs a site's own provisioning token again, with the same limits and lifetime.

import type { X509Certificate } from 'node:crypto';
import { pinOf } from '../../../shared/trust/ca-pin.js';
import { backdatedSeconds } from '../../../shared/trust/claims.js';
import { decodeToken } from '../../../shared/trust/compact-token.js';
import { newKsuid } from '../../../shared/trust/ksuid.js';
import { parseSigningKey, signToken } from '../../../shared/trust/signing-key.js';
import { writeAtomically } from '../../files/write.js';
import { sitePaths } from '../file-table.js';
import { siteFile } from '../layout.js';
import { readIfExists } from './inspect.js';
import { isDue, type Renewal } from './lifetimes.js';

/**
 * Renews the token if it is due or pins another CA, and replaces it in the site's user data.
 *
 * @returns undefined if the site has no token file
 * @throws Error if the token or the signing key is unusable
 */
export async function renewToken(
  site: string,
  authority: X509Certificate | undefined,
  now: Date,
): Promise<Renewal | undefined> {
  const path = siteFile(site, sitePaths.token);
  const text = await readIfExists(path);
  if (text === undefined) return undefined;
  const claims = Object.fromEntries(decodeToken(text).claims);
  const [from, until] = [Number(claims.iat ?? 0) * 1000, Number(claims.exp ?? Infinity) * 1000];
  const old: Record<string, unknown> = Object(claims.extensions);
  const pin = authority && old.slipway_ca_sha256 !== undefined ? pinOf(authority) : undefined;
  const pinsAnother =
    pin !== undefined &&
    pin.caKeySha256 !== old.slipway_ca_key_sha256 &&
    pin.caSha256 !== old.slipway_ca_sha256;
  if (!pinsAnother && !isDue({ from, until }, now)) return { path, state: 'kept', until };

  const keyPath = siteFile(site, sitePaths.signingKey);
  const key = await readIfExists(keyPath);
  if (key === undefined) throw new Error(`${keyPath} is missing`);
  const iat = Math.floor(now.getTime() / 1000);
  const exp = iat + (until - from) / 1000;
  const token = await signToken(
    {
      ...claims,
      ...(pin && {
        extensions: { ...old, slipway_ca_sha256: pin.caSha256, slipway_ca_key_sha256: pin.caKeySha256 },
      }),
      ...(Number.isFinite(exp) && { exp }),
      nbf: iat - backdatedSeconds,
      iat,
      jti: newKsuid(iat),
    },
    parseSigningKey(key),
  );
  const userDataPath = siteFile(site, sitePaths.userData);
  const userData = (await readIfExists(userDataPath))?.replaceAll(text.trim(), token);
  if (userData?.includes(token))
    await writeAtomically({ path: userDataPath, text: userData, isPrivate: true }, true);
  await writeAtomically({ path, text: token, isPrivate: true }, true);
  return {
    path,
    state: 'renewed',
    until: exp * 1000,
    note: 'Put the new token into the images that have the old one.',
  };
}
