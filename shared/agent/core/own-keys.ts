// Generates a node's own keys: an ed25519 key, and an RSA or ECDSA key with a certificate signing request.

import {
  createPublicKey,
  generateKeyPair,
  generateKeyPairSync,
  type KeyObject,
  webcrypto,
} from 'node:crypto';
import { promisify } from 'node:util';
import { rawPublicKey, rawSeed } from '../../trust/raw-keys.ts';
import { Name, Pkcs10CertificateRequestGenerator } from '../../trust/x509.ts';

export interface Ed25519Key {
  readonly privateKey: KeyObject;
  /** 32 bytes. */
  readonly publicKey: Buffer;
  /** 64 lower-case hex digits: the content of server.seed. */
  readonly seedHex: string;
}

export function newEd25519Key(): Ed25519Key {
  const { privateKey } = generateKeyPairSync('ed25519');
  return {
    privateKey,
    publicKey: rawPublicKey(privateKey),
    seedHex: rawSeed(privateKey).toString('hex'),
  };
}

/** The subject of a certificate signing request. Empty fields are omitted. */
export interface CsrSubject {
  readonly commonName: string;
  /** Two letters. */
  readonly country: string;
  readonly province: string;
  readonly locality: string;
  readonly organization: string;
  readonly organizationalUnit: string;
}

export interface CsrWithKey {
  /** PKCS#10, signed with SHA-256. */
  readonly csrPem: string;
  readonly publicKeyPem: string;
  /** RSA-2048 in PKCS#1, or ECDSA P-256 in PKCS#8. */
  readonly privateKeyPem: string;
}

/** @param signal aborted when the caller no longer needs the result */
export type NewCsr = (subject: CsrSubject, signal: AbortSignal, type?: 'rsa' | 'ec') => Promise<CsrWithKey>;

const algorithms = {
  rsa: { name: 'RSASSA-PKCS1-v1_5', hash: 'SHA-256' },
  ec: { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' },
};

/** Generates the key on the thread pool. RSA takes 100 ms or more, but does not block the event loop. */
export async function newCsr(
  subject: CsrSubject,
  _signal?: AbortSignal,
  type: 'rsa' | 'ec' = 'rsa',
): Promise<CsrWithKey> {
  const algorithm = algorithms[type];
  const generate = promisify(generateKeyPair);
  const { privateKey } = await (type === 'rsa'
    ? generate(type, { modulusLength: 2048 })
    : generate(type, { namedCurve: 'P-256' }));
  const publicKey = createPublicKey(privateKey);
  const request = await Pkcs10CertificateRequestGenerator.create({
    name: toDistinguishedName(subject),
    keys: {
      privateKey: await webcrypto.subtle.importKey(
        'pkcs8',
        privateKey.export({ format: 'der', type: 'pkcs8' }),
        algorithm,
        false,
        ['sign'],
      ),
      publicKey: await webcrypto.subtle.importKey(
        'spki',
        publicKey.export({ format: 'der', type: 'spki' }),
        algorithm,
        true,
        ['verify'],
      ),
    },
    signingAlgorithm: algorithm,
  });
  return {
    csrPem: `${request.toString('pem').trimEnd()}\n`,
    publicKeyPem: publicKey.export({ format: 'pem', type: 'spki' }).toString(),
    privateKeyPem: privateKey.export({ format: 'pem', type: type === 'rsa' ? 'pkcs1' : 'pkcs8' }).toString(),
  };
}

/** Passes explicit string types, because the library would interpret quotes in a plain string. */
function toDistinguishedName(subject: CsrSubject): Name {
  const parts = [
    ['C', { printableString: subject.country }],
    ['ST', { utf8String: subject.province }],
    ['L', { utf8String: subject.locality }],
    ['O', { utf8String: subject.organization }],
    ['OU', { utf8String: subject.organizationalUnit }],
    ['CN', { utf8String: subject.commonName }],
  ] as const;
  const nonEmpty = parts.filter(([, value]) => Object.values(value).join('') !== '');
  return new Name(nonEmpty.map(([type, value]) => ({ [type]: [value] })));
}
