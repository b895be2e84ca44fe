// Builds certificate signing requests for tests, including malformed ones.

import { generateKeyPairSync, type KeyObject, sign } from 'node:crypto';
import { bitString, der, oid, sequence, set } from './der.ts';

export interface CsrOptions {
  /** Common names, each in its own relative distinguished name. */
  readonly commonNames?: readonly string[];
  /** A DER-encoded subject that replaces `commonNames`. */
  readonly subject?: Uint8Array;
  readonly version?: Uint8Array;
  /** DNS subject alternative names, sent in an extension request. */
  readonly dns?: readonly string[];
  /** DER-encoded attributes that replace `dns`. An explicit undefined omits the attributes field. */
  readonly attributes?: readonly Uint8Array[] | undefined;
  /** Defaults to a P-256 pair. */
  readonly keys?: { readonly publicKey: KeyObject; readonly privateKey: KeyObject };
  /** A SubjectPublicKeyInfo that replaces the public key of `keys`. */
  readonly publicKey?: Uint8Array;
  readonly digest?: string | null;
  readonly signatureAlgorithm?: Uint8Array;
  /** Changes the request after it was signed. */
  readonly tamper?: (request: Buffer) => Uint8Array;
  /** Changes the request info before it is signed. */
  readonly changeInfo?: (info: Buffer) => Uint8Array;
}

const p256 = generateKeyPairSync('ec', { namedCurve: 'P-256' });
const ecdsaWithSha256 = sequence(oid('1.2.840.10045.4.3.2'));

/** Builds an extension request attribute. The default type is the PKCS#9 one. */
export function extensionRequest(extensions: readonly Uint8Array[], type = '1.2.840.113549.1.9.14'): Buffer {
  return sequence(oid(type), set(sequence(...extensions)));
}

export function extension(type: string, value: Uint8Array): Buffer {
  return sequence(oid(type), der(0x04, value));
}

/** Builds a subject alternative name extension from DER-encoded names of any type. */
export function alternativeNames(...names: readonly Uint8Array[]): Buffer {
  return extension('2.5.29.17', sequence(...names));
}

export function dnsName(name: string): Buffer {
  return der(0x82, Buffer.from(name, 'latin1'));
}

/** Builds a common name attribute, by default as a UTF8String. */
export function commonName(name: string | Uint8Array, tag = 0x0c): Buffer {
  return sequence(oid('2.5.4.3'), der(tag, Buffer.from(name)));
}

/** @returns DER */
export function makeCsrDer(options: CsrOptions = {}): Buffer {
  const { commonNames = ['n1.example.net'], keys = p256, dns, digest = 'sha256' } = options;
  const requested = dns ? [extensionRequest([alternativeNames(...dns.map(dnsName))])] : [];
  const attributes = 'attributes' in options ? options.attributes : requested;
  const { changeInfo = (bytes) => bytes, tamper = (bytes) => bytes } = options;
  const info = changeInfo(
    sequence(
      options.version ?? der(0x02, Buffer.of(0)),
      options.subject ?? sequence(...commonNames.map((name) => set(commonName(name)))),
      options.publicKey ?? keys.publicKey.export({ format: 'der', type: 'spki' }),
      ...(attributes ? [der(0xa0, ...attributes)] : []),
    ),
  );
  const signature = sign(digest, info, keys.privateKey);
  const request = sequence(info, options.signatureAlgorithm ?? ecdsaWithSha256, bitString(signature));
  return Buffer.from(tamper(request));
}

/** @returns PEM */
export function makeCsr(options: CsrOptions = {}): string {
  return toPem(makeCsrDer(options));
}

export function toPem(content: Uint8Array, label = 'CERTIFICATE REQUEST'): string {
  const lines =
    Buffer.from(content)
      .toString('base64')
      .match(/.{1,64}/g) ?? [];
  return [`-----BEGIN ${label}-----`, ...lines, `-----END ${label}-----`, ''].join('\n');
}

/** Returns the `fault` of the error that `check` throws, or "accepted" if it does not throw. */
export function faultIn(check: () => unknown): string {
  try {
    check();
    return 'accepted';
  } catch (error) {
    if (error instanceof Error && 'fault' in error) return String(error.fault);
    throw error;
  }
}
