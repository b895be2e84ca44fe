// Cheap substitutes for the certificates and keys that a node generates, to keep the simulation fast.

import { generateKeyPairSync, randomBytes } from 'node:crypto';
import type { CsrSubject, CsrWithKey } from '../../../shared/agent/core/own-keys.ts';
import type { BootCertificate } from '../../../shared/agent/reports/boot-certificate.ts';
import { makeCsr } from '../../support/csr-maker.ts';

/** Shared by all certificates, because the simulation never signs with it. */
const key = generateKeyPairSync('ed25519').privateKey;

/** Returns a fake certificate with a unique hash. */
export function newCertificate(): BootCertificate {
  const sha256 = randomBytes(32).toString('hex');
  return { der: Buffer.from(sha256), sha256, key, certificatePem: '', keyPem: '' };
}

/** Creates a CSR with a P-256 key. The agent's RSA keys would dominate the test time. */
export async function newCsr({ commonName }: CsrSubject): Promise<CsrWithKey> {
  const keys = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  return {
    csrPem: makeCsr({ commonNames: [commonName], keys }),
    publicKeyPem: keys.publicKey.export({ format: 'pem', type: 'spki' }).toString(),
    privateKeyPem: keys.privateKey.export({ format: 'pem', type: 'pkcs8' }).toString(),
  };
}
