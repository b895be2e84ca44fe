// Decodes tokens in JWS compact form (RFC 7515) and verifies their signatures.

import { compactVerify, errors } from 'jose';
import { TrustError } from './trust-error.ts';
import type { VerificationKey } from './verification-key.ts';

/** A decoded token. Its contents are untrusted until the signature is verified. */
export interface DecodedToken {
  /** The encoded token, trimmed. */
  readonly text: string;
  readonly algorithm: string;
  /** Whether the header lists critical extensions (`crit`). */
  readonly critical: boolean;
  readonly claims: ReadonlyMap<string, unknown>;
}

// Choria tokens are about 1 kB. Longer input than this is rejected without parsing.
/** The characters of a token. @limit all The token is rejected as malformed. */
const maxTokenLength = 64 * 1024;

/** @throws TrustError MALFORMED */
export function decodeToken(token: string): DecodedToken {
  if (token.length > maxTokenLength) {
    throw new TrustError('MALFORMED', `a token of ${token.length} characters is too long`);
  }
  const text = token.trim();
  const parts = text.split('.');
  const [header = '', payload = '', signature = ''] = parts;
  if (parts.length !== 3) throw new TrustError('MALFORMED', 'a token must have three dot-separated parts');
  const { alg, crit } = Object.fromEntries(decodeObject(header, "the token's header"));
  // Require canonical base64url, so that unused trailing bits cannot give one token several encodings.
  decodePart(signature, "the token's signature");
  return {
    text,
    algorithm: typeof alg === 'string' ? alg : '',
    critical: crit !== undefined,
    claims: decodeObject(payload, 'the claims of the token'),
  };
}

/**
 * Verifies the signature. The key determines the allowed algorithms, never the token.
 *
 * @throws TrustError ALGORITHM or SIGNATURE; MALFORMED if the header lists critical extensions
 */
export async function verifySignature(token: DecodedToken, key: VerificationKey): Promise<void> {
  if (!key.algorithms.some((allowed) => allowed === token.algorithm)) {
    const algorithm = token.algorithm.slice(0, 20);
    throw new TrustError(
      'ALGORITHM',
      `the token names the algorithm ${JSON.stringify(algorithm)}; the key allows ${key.algorithms.join(', ')}`,
    );
  }
  // This includes b64 (RFC 7797), which jose supports: the verified payload would differ from the decoded
  // claims.
  if (token.critical) {
    throw new TrustError('MALFORMED', "the token's header requires an unsupported extension (crit)");
  }
  try {
    await compactVerify(token.text, key.key, { algorithms: [...key.algorithms] });
  } catch (error) {
    if (error instanceof errors.JWSSignatureVerificationFailed) {
      throw new TrustError('SIGNATURE', 'the token is not signed by the key that it is verified with');
    }
    const reason = error instanceof errors.JOSEError ? error.message : 'it cannot be verified';
    throw new TrustError('MALFORMED', `the token is not usable: ${reason}`, { cause: error });
  }
}

/** Returns the signing input and the signature. */
export function signedPart({ text }: DecodedToken): { data: Buffer; signature: Buffer } {
  const end = text.lastIndexOf('.');
  return { data: Buffer.from(text.slice(0, end)), signature: Buffer.from(text.slice(end + 1), 'base64url') };
}

function decodePart(part: string, description: string): Buffer {
  const bytes = Buffer.from(part, 'base64url');
  if (bytes.toString('base64url') !== part)
    throw new TrustError('MALFORMED', `${description} is not valid base64url`);
  return bytes;
}

function decodeObject(part: string, description: string): ReadonlyMap<string, unknown> {
  const bytes = decodePart(part, description);
  let value: unknown;
  try {
    value = JSON.parse(new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes));
  } catch {
    throw new TrustError('MALFORMED', `${description}: expected JSON`);
  }
  if (typeof value !== 'object' || value === null || Array.isArray(value)) {
    throw new TrustError('MALFORMED', `${description}: expected a JSON object`);
  }
  return new Map(Object.entries(value));
}
