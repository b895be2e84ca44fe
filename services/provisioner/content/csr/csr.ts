// Validates a node's certificate signing request (CSR) before it is passed to the helper.

import type { KeyObject } from 'node:crypto';
import { matchesNamePattern, namePatternProblem } from '../../../../shared/model/name-pattern.ts';
import { quote } from '../../../../shared/text.ts';
import { CsrError } from './csr-error.ts';
import type { DenyList } from './deny-list.ts';
import { checkExtensions } from './extensions.ts';
import { readKey } from './key.ts';
import { pemContent } from './pem.ts';
import { checkSignature } from './signature.ts';
import { asMalformed, readRequest } from './structure.ts';
import { checkCommonName } from './subject.ts';

// Bounds the parsing work. Real requests are far smaller.
/** A node's CSR. @limit credentials The run fails with `CSR_INVALID`. */
const maxCsrBytes = 64 * 1024;

/** The key and names of a valid request. */
export interface AcceptedCsr {
  /** For example "RSA 2048", "EC P-256" or "ed25519". */
  readonly key: string;
  /** The key in the request (SPKI). The public key that the node sends beside the request is not trusted. */
  readonly publicKeyPem: string;
  readonly publicKey: KeyObject;
  /** Subject alternative names, as written in the request. */
  readonly dnsNames: readonly string[];
}

/**
 * Validates the request's structure, key and signature, then its names.
 *
 * @param identity the required common name
 * @param allowedNames patterns for the alternative names besides the identity
 * @throws CsrError with reason CSR_DENIED if a name is on the deny list or is not allowed, otherwise CSR_INVALID
 */
export function checkCsr(
  csrPem: string,
  identity: string,
  denyList: DenyList,
  allowedNames: readonly string[],
): AcceptedCsr {
  const size = Buffer.byteLength(csrPem);
  if (size > maxCsrBytes)
    throw new CsrError('TOO_LARGE', `the request has ${size} bytes; the limit is ${maxCsrBytes}`);
  const request = readRequest(pemContent(csrPem));
  const requestKey = readKey(request.publicKey);
  checkSignature(request, requestKey);
  checkCommonName(request.subject, identity);
  const dnsNames = asMalformed(() => checkExtensions(request.attributes));
  for (const name of [identity, ...dnsNames]) checkDenied(name, denyList);
  for (const name of dnsNames) checkAllowed(name, identity, allowedNames);
  return {
    key: requestKey.description,
    publicKeyPem: requestKey.key.export({ type: 'spki', format: 'pem' }).toString(),
    publicKey: requestKey.key,
    dnsNames,
  };
}

const identityPlaceholder = '{identity}';

/** Returns why an entry of `cert_allowed_names` is unusable, or undefined if it is valid. */
export function allowedNameProblem(pattern: string): string | undefined {
  return namePatternProblem(pattern.replaceAll(identityPlaceholder, 'identity'));
}

function checkAllowed(name: string, identity: string, patterns: readonly string[]): void {
  const matches = (pattern: string) =>
    matchesNamePattern(pattern.replaceAll(identityPlaceholder, identity), name.replace(/\.$/, ''));
  if (matches(identity) || patterns.some(matches)) return;
  throw new CsrError(
    'DENIED',
    `the name ${quote(name)} is denied: it is not the node's identity and matches nothing in cert_allowed_names`,
  );
}

/** Also matches the normalised name, because DNS name comparison ignores case and a trailing dot. */
function checkDenied(name: string, denyList: DenyList): void {
  const pattern = denyList.match(name) ?? denyList.match(name.toLowerCase().replace(/\.$/, ''));
  if (pattern === undefined) return;
  throw new CsrError(
    'DENIED',
    `the name ${quote(name)} is denied: it matches ${quote(pattern)} of the deny list`,
  );
}
