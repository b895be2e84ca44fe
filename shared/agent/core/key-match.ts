// Verifies that a configuration was created for the node's current keys, and decrypts its private key.

import { tryParseCertificate } from '../../tls/certificate-chain.ts';
import { decryptKey, sharedSecret, type X25519Pair } from '../../trust/key-transfer.ts';
import { TrustError } from '../../trust/trust-error.ts';
import type { OwnKeys } from '../state/key-files.ts';
import { matchesPrivateKey, publicKeyOfSeed, publicKeyOfToken } from '../state/keys.ts';
import { sslFolder } from '../state/layout.ts';
import type { Configuration } from './configuration.ts';
import type { Refusal } from './refusal.ts';

export interface NodeKeys extends OwnKeys {
  /** The key pair from the most recent GetJwt of this boot, if there was one. */
  readonly ecdhKeyPair: X25519Pair | undefined;
}

export type KeyMatch =
  | {
      readonly ok: true;
      /** PKCS#1 or SEC1. Empty if no key was sent. */
      readonly privateKeyPem: string;
    }
  | { readonly ok: false; readonly refusal: Refusal };

/**
 * Returns the decrypted private key, or a KEY_CHANGED or ARGUMENT_INVALID refusal.
 *
 * @param folder the folder for the key and certificates, as returned by `Platform.resolveSslDir`
 */
export function matchNodeKeys(configuration: Configuration, folder: string, keys: NodeKeys): KeyMatch {
  const key = decryptPrivateKey(configuration, keys.ecdhKeyPair);
  if (!key.ok) return key;
  const csrKeyPem = folder === sslFolder ? keys.csrKeyPem : undefined;
  const refusal =
    checkCertificate(configuration.certificatePem, key.privateKeyPem || csrKeyPem) ??
    checkToken(configuration.serverJwt, keys.seed);
  return refusal === undefined ? key : { ok: false, refusal };
}

function decryptPrivateKey({ keyPem, ...publicKeys }: Configuration, pair: X25519Pair | undefined): KeyMatch {
  if (publicKeys.nodeEcdhPublic.length > 0 && !pair?.publicKey.equals(publicKeys.nodeEcdhPublic)) {
    return refused({
      reason: 'KEY_CHANGED',
      message: 'node_ecdh_public: is not the key from the latest GetJwt',
    });
  }
  if (keyPem === '' || pair === undefined) return { ok: true, privateKeyPem: '' };
  try {
    const secret = sharedSecret(pair.privateKey, publicKeys.provisionerEcdhPublic);
    return { ok: true, privateKeyPem: decryptKey(keyPem, secret).reveal() };
  } catch (error) {
    if (!(error instanceof TrustError)) throw error;
    const violations = [{ field: 'key_pem', description: error.message }];
    return refused({ reason: 'ARGUMENT_INVALID', violations });
  }
}

function checkCertificate(certificatePem: string, privateKeyPem: string | undefined): Refusal | undefined {
  if (certificatePem === '') return undefined;
  if (privateKeyPem === undefined) {
    return { reason: 'KEY_CHANGED', message: 'certificate_pem: there is no private key for it in ssl_dir' };
  }
  const certificate = tryParseCertificate(certificatePem);
  if (certificate !== undefined && matchesPrivateKey(certificate, privateKeyPem)) return undefined;
  return { reason: 'KEY_CHANGED', message: 'certificate_pem: does not match the private key' };
}

function checkToken(serverJwt: string, seed: string | undefined): Refusal | undefined {
  if (serverJwt === '') return undefined;
  if (seed === undefined) {
    return {
      reason: 'KEY_CHANGED',
      message: 'server_jwt: the node has no ed25519 key; call GenerateEd25519Key first',
    };
  }
  const publicKey = publicKeyOfToken(serverJwt);
  if (publicKey !== undefined && publicKey === publicKeyOfSeed(seed)) return undefined;
  return {
    reason: 'KEY_CHANGED',
    message: "server_jwt: its public_key does not match the node's ed25519 key",
  };
}

function refused(refusal: Refusal): KeyMatch {
  return { ok: false, refusal };
}
