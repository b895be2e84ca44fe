// Generates keys and CSRs for fake nodes, as a real agent does.

import { createPublicKey, generateKeyPairSync, type KeyObject, webcrypto } from 'node:crypto';
import type { NodeCsr, NodeKey, NodeToken } from '../../services/provisioner/model/node-agent.ts';
import { signChallenge } from '../../shared/trust/challenge.ts';
import { newX25519Pair, type X25519Pair } from '../../shared/trust/key-transfer.ts';
import { rawPublicKey } from '../../shared/trust/raw-keys.ts';
import { Secret } from '../../shared/trust/secret.ts';
import { Pkcs10CertificateRequestGenerator } from '../../shared/trust/x509.ts';

export class NodeKeys {
  /** The node's provisioning token. */
  jwt = 'no.token.yet';
  directory = '/etc/node';
  sslDir = '/etc/node/ssl';
  /** The X25519 pair from the last `getJwt` call. */
  exchange: X25519Pair | undefined;
  /** The private key from the last `generateKey` call. */
  ed25519: KeyObject | undefined;

  /** The hex public key, or empty if no key has been generated. */
  get publicKey(): string {
    return this.ed25519 === undefined ? '' : rawPublicKey(this.ed25519).toString('hex');
  }

  getJwt(): NodeToken {
    this.exchange = newX25519Pair();
    return { jwt: new Secret(this.jwt), ecdhPublic: this.exchange.publicKey };
  }

  generateKey(identity: string, runId: string, nonce: Uint8Array): NodeKey {
    const { privateKey } = generateKeyPairSync('ed25519');
    this.ed25519 = privateKey;
    return {
      publicKey: rawPublicKey(privateKey),
      signature: signChallenge({ identity, runId, nonce }, privateKey),
      directory: this.directory,
    };
  }

  async generateCsr(commonName: string): Promise<NodeCsr> {
    const algorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
    const keys = await webcrypto.subtle.generateKey(algorithm, true, ['sign', 'verify']);
    const request = await Pkcs10CertificateRequestGenerator.create({
      name: [{ CN: [commonName] }],
      keys,
      signingAlgorithm: algorithm,
    });
    const spki = Buffer.from(await webcrypto.subtle.exportKey('spki', keys.publicKey));
    return {
      csrPem: request.toString('pem'),
      publicKeyPem: createPublicKey({ key: spki, format: 'der', type: 'spki' })
        .export({ format: 'pem', type: 'spki' })
        .toString(),
      sslDir: this.sslDir,
    };
  }
}
