// Loads an issuer's public keys from a file, from a URL, or through OpenID Connect discovery.
//
// Each load reads `keys_file` and `ca_file` again, so a change of their content needs no restart.

import { createPublicKey } from 'node:crypto';
import { createLocalJWKSet, type JWTVerifyGetKey } from 'jose';
import * as z from 'zod';
import { ignoreErrors, messageOf } from '../../../../shared/errors.ts';
import { readTextFileAsync, readTextStream } from '../../../../shared/files/text-file.ts';
import { requestWithin } from '../../../../shared/http/request.ts';
import { parseCertificates } from '../../../../shared/tls/certificate-chain.ts';
import { parseJson, toPlain } from '../../content/helper/json.ts';
import { isSafeKeysUrl, type JoinRuleSettings } from '../../model/join.ts';

export type KeySource = Pick<JoinRuleSettings, 'issuer' | 'keys_url' | 'keys_file' | 'ca_file'>;

/** A request for an issuer's key set. @limit join The request fails. */
const requestTimeoutMs = 5_000;
/** An issuer's key set. @limit join The set is not loaded. */
const maxDocumentBytes = 2 ** 20;

const keySetSchema = z.object({ keys: z.array(z.looseObject({})) });
const discoverySchema = z.object({ issuer: z.string(), jwks_uri: z.string() });

/** @throws Error with the file or URL, but without its content */
export async function loadKeys(source: KeySource): Promise<JWTVerifyGetKey> {
  if (source.keys_file !== undefined) return await readKeysFile(source.keys_file);
  const ca = source.ca_file === undefined ? undefined : await readCaFile(source.ca_file);
  const url = source.keys_url ?? (await discoverKeysUrl(source.issuer, ca));
  return parseKeySet(await download(url, ca), url);
}

/** @throws Error */
export async function readKeysFile(path: string): Promise<JWTVerifyGetKey> {
  return parseKeySet(await readFile(path), path);
}

/** Returns the certificates as PEM. @throws Error */
export async function readCaFile(path: string): Promise<string> {
  const text = await readFile(path);
  const certificates = ignoreErrors(() => parseCertificates(text)) ?? [];
  if (certificates.length === 0) throw new Error(`${path} has no valid PEM certificate`);
  return certificates.join('');
}

function readFile(path: string): Promise<string> {
  return readTextFileAsync(path, maxDocumentBytes, { regularOnly: true }).catch((cause: unknown) => {
    throw new Error(`${path} cannot be read: ${messageOf(cause)}`, { cause });
  });
}

/** Ignores the keys that it cannot read, as RFC 7517 recommends. */
function parseKeySet(text: string, origin: string): JWTVerifyGetKey {
  try {
    const all = keySetSchema.safeParse(toPlain(parseJson(text))).data?.keys;
    if (all === undefined) throw new Error('expected {"keys": [...]}');
    if (all.some((key) => 'd' in key || 'k' in key)) throw new Error('it has a private or symmetric key');
    const keys = all.filter((key) => ignoreErrors(() => createPublicKey({ key, format: 'jwk' })));
    if (keys.length === 0) throw new Error('it has no valid public key');
    return createLocalJWKSet({ keys: keys.map(forVerifying) });
  } catch (cause) {
    throw new Error(`${origin} is not a usable JSON Web Key Set: ${messageOf(cause)}`, { cause });
  }
}

/** Some issuers list the operations of the key pair, but WebCrypto refuses to import a public key for "sign". */
function forVerifying(key: Record<string, unknown>): Record<string, unknown> {
  const canVerify = Array.isArray(key.key_ops) && key.key_ops.includes('verify');
  return canVerify ? { ...key, key_ops: ['verify'] } : key;
}

async function discoverKeysUrl(issuer: string, ca: string | undefined): Promise<string> {
  const url = `${issuer.replace(/\/$/, '')}/.well-known/openid-configuration`;
  const text = await download(url, ca);
  const document = ignoreErrors(() => discoverySchema.parse(JSON.parse(text)));
  if (document?.issuer !== issuer)
    throw new Error(`${url} does not describe the issuer ${issuer}; set keys_url`);
  if (!isSafeKeysUrl(document.jwks_uri))
    throw new Error(`${url} has no https:// URL in jwks_uri; set keys_url`);
  return new URL(document.jwks_uri).href;
}

function download(url: string, ca: string | undefined): Promise<string> {
  return requestWithin(requestTimeoutMs, new URL(url), { ca }, async (response) => {
    if (response.statusCode !== 200) throw new Error(`HTTP ${response.statusCode}`);
    return await readTextStream(response, maxDocumentBytes);
  }).catch((cause: unknown) => {
    throw new Error(`cannot fetch ${url}: ${messageOf(cause)}`, { cause });
  });
}
