// Validates the extensions in a certificate request and extracts its DNS names.

import { isIPv4 } from 'node:net';
import { quote } from '../../../../shared/text.ts';
import {
  BasicConstraintsExtension,
  ExtendedKeyUsageExtension,
  KeyUsageFlags,
  KeyUsagesExtension,
} from '../../../../shared/trust/x509.ts';
import { CsrError } from './csr-error.ts';
import { type DerNode, expectNode, oidOf, readDer, tags } from './der.ts';
import { asMalformed, type RequestAttribute } from './structure.ts';

const extensionRequestType = '1.2.840.113549.1.9.14';
/** Rejected because OpenSSL honours this attribute and other tools ignore it. */
const microsoftExtensionRequestType = '1.3.6.1.4.1.311.2.1.14';

interface RequestedExtension {
  readonly type: string;
  readonly raw: Buffer;
  readonly value: Buffer;
}

/** Extended key usages that a node's certificate must not have. */
const forbiddenUsages: ReadonlyMap<string, string> = new Map([
  ['2.5.29.37.0', 'any usage'],
  ['1.3.6.1.5.5.7.3.3', 'code signing'],
  ['1.3.6.1.5.5.7.3.8', 'time stamping'],
  ['1.3.6.1.5.5.7.3.9', 'OCSP signing'],
]);

/**
 * Validates the subject alternative names, basic constraints and key usages. Other extensions are accepted without
 * being parsed: the signer decides whether to copy them into the certificate.
 *
 * @returns the requested DNS names
 * @throws CsrError MALFORMED, EXTENSION_ATTRIBUTE, DUPLICATE_EXTENSION, EXTENSION, NAME_TYPE, NAME
 */
export function checkExtensions(attributes: readonly RequestAttribute[]): string[] {
  const extensions = requestedExtensions(attributes);
  const seen = new Set<string>();
  for (const { type } of extensions) {
    if (seen.has(type)) throw new CsrError('DUPLICATE_EXTENSION', `the extension ${type} is requested twice`);
    seen.add(type);
  }
  return extensions.flatMap(checkExtension);
}

function requestedExtensions(attributes: readonly RequestAttribute[]): RequestedExtension[] {
  if (attributes.some(({ type }) => type === microsoftExtensionRequestType)) {
    throw new CsrError(
      'EXTENSION_ATTRIBUTE',
      'extensions are requested in the Microsoft attribute; use the PKCS#9 extensionRequest attribute',
    );
  }
  const requests = attributes.filter(({ type }) => type === extensionRequestType);
  const [request] = requests;
  if (request === undefined) return [];
  const [value] = request.values;
  if (requests.length > 1 || request.values.length > 1) {
    throw new CsrError('EXTENSION_ATTRIBUTE', 'the request has more than one extensionRequest');
  }
  return asMalformed(() =>
    expectNode(value, tags.sequence, 'the extensionRequest').children.map(readExtension),
  );
}

function readExtension(node: DerNode): RequestedExtension {
  const { children } = expectNode(node, tags.sequence, 'an extension', { min: 2, max: 3 });
  if (children.length === 3) expectNode(children[1], tags.boolean, 'the critical flag of an extension');
  return {
    type: oidOf(children[0], 'the type of an extension'),
    raw: node.raw,
    value: expectNode(children.at(-1), tags.octetString, 'the value of an extension').content,
  };
}

/** Validates one extension and returns its DNS names, if any. */
function checkExtension(extension: RequestedExtension): string[] {
  switch (extension.type) {
    case '2.5.29.17':
      return readNames(extension);
    case '2.5.29.19':
      if (read(BasicConstraintsExtension, extension).ca)
        throw forbiddenPrivilege('to be a certificate authority (CA:TRUE)');
      return [];
    case '2.5.29.15': {
      const { usages } = read(KeyUsagesExtension, extension);
      if (usages & KeyUsageFlags.keyCertSign) throw forbiddenPrivilege('to sign certificates (keyCertSign)');
      if (usages & KeyUsageFlags.cRLSign) throw forbiddenPrivilege('to sign revocation lists (cRLSign)');
      return [];
    }
    case '2.5.29.37': {
      const forbidden = read(ExtendedKeyUsageExtension, extension).usages.find((usage) =>
        forbiddenUsages.has(String(usage)),
      );
      if (forbidden !== undefined)
        throw forbiddenPrivilege(`for a certificate for ${forbiddenUsages.get(String(forbidden))}`);
      return [];
    }
    default:
      return [];
  }
}

/** GeneralName (RFC 5280) by tag. */
const nameTypes: ReadonlyMap<number, string> = new Map([
  [0xa0, 'otherName'],
  [0x81, 'email'],
  [0xa3, 'X.400 address'],
  [0xa4, 'directory name'],
  [0xa5, 'EDI party name'],
  [0x86, 'URI'],
  [0x87, 'IP address'],
  [0x88, 'registered id'],
]);
const dnsNameTag = 0x82;

function readNames({ type, value }: RequestedExtension): string[] {
  const names = expectNode(readDer(value), tags.sequence, `the extension ${type}`).children;
  if (names.length === 0) throw malformed(type);
  return names.map(({ tag, content }) => {
    if (tag === dnsNameTag) return checkHostName(content.toString('latin1'));
    const nameType = nameTypes.get(tag);
    if (nameType === undefined) throw malformed(type);
    throw new CsrError(
      'NAME_TYPE',
      `a subject alternative name is of the type ${nameType}; only DNS names are allowed`,
    );
  });
}

function checkHostName(name: string): string {
  if (!isHostName(name)) throw new CsrError('NAME', `the DNS name ${quote(name)} is not a valid host name`);
  return name;
}

/** Parses the value with the X.509 library, after checking that it is strict DER and therefore unambiguous. */
function read<T>(Type: new (raw: Uint8Array<ArrayBuffer>) => T, extension: RequestedExtension): T {
  asMalformed(() => readDer(extension.value));
  try {
    return new Type(Uint8Array.from(extension.raw));
  } catch (error) {
    throw malformed(extension.type, error);
  }
}

function malformed(type: string, cause?: unknown): CsrError {
  return new CsrError('MALFORMED', `the value of the extension ${type} is malformed`, { cause });
}

function forbiddenPrivilege(privilege: string): CsrError {
  return new CsrError('EXTENSION', `the request asks ${privilege}, which is not allowed for nodes`);
}

const maxLength = 253;
/** Letters, digits and hyphens (RFC 1123), plus underscores because identities may contain them. */
const label = /^[a-z0-9_](?:[a-z0-9_-]{0,61}[a-z0-9_])?$/i;

/**
 * Accepts up to 253 characters in labels of up to 63, with an optional trailing dot. Rejects wildcards and IP
 * addresses.
 */
function isHostName(text: string): boolean {
  const name = text.endsWith('.') ? text.slice(0, -1) : text;
  return name.length <= maxLength && name.split('.').every((part) => label.test(part)) && !isIPv4(name);
}
