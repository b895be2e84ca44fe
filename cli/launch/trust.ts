// Creates a stack's own credentials in one folder: a development CA with certificates, a token signing key and a
// provisioning token.

import { randomBytes, X509Certificate } from 'node:crypto';
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { pinOf } from '../../shared/trust/ca-pin.js';
import { mintProvisioningToken } from '../../shared/trust/mint-provisioning-token.js';
import { Secret } from '../../shared/trust/secret.js';
import { parseSigningKey } from '../../shared/trust/signing-key.js';
import { makeDevelopmentCertificates } from '../certs/development.js';
import { writeAtomically } from '../files/write.js';
import { newKeyPair } from '../keys/key-pair.js';

/** Paths of the credentials. */
export interface Trust {
  /** The folder with `ca.pem`, and `NAME.pem` and `NAME-key.pem` for discovery, provisioner, operator and viewer. */
  readonly certificates: string;
  /** An ed25519 seed, which signs the nodes' tokens. */
  readonly signingKey: string;
  /** The matching public key. */
  readonly verificationKey: string;
  /** The token that nodes boot with. It pins the CA and enables provisioning mode. */
  readonly provisioningToken: string;
  /** The provisioning secret contained in the token. */
  readonly secret: string;
}

/** Validity of the certificates and the token, which limits how long a stack can run. */
const days = 30;

/**
 * Creates the credentials, replacing existing ones except for the CA.
 *
 * @param maxUses makes the token a limited one
 */
export async function makeTrust(folder: string, maxUses?: number): Promise<Trust> {
  const trust = {
    certificates: join(folder, 'certs'),
    signingKey: join(folder, 'site.seed'),
    verificationKey: join(folder, 'site.public'),
    provisioningToken: join(folder, 'provisioning.jwt'),
    secret: join(folder, 'provisioning.secret'),
  };
  const now = new Date();
  await mkdir(folder, { recursive: true });
  const { authority } = await makeDevelopmentCertificates({
    directory: trust.certificates,
    days,
    hosts: [],
    force: true,
    now,
  });
  const { seed, publicKey } = newKeyPair();
  const secret = new Secret(randomBytes(32).toString('base64url'));
  const nowSeconds = Math.floor(now.getTime() / 1000);
  const token = await mintProvisioningToken(
    {
      secret,
      provisioningByDefault: true,
      ...(maxUses !== undefined && { maxUses }),
      ...pinOf(new X509Certificate(authority.certificatePem)),
      expiresAt: nowSeconds + days * 86_400,
    },
    parseSigningKey(seed.reveal()),
    nowSeconds,
  );
  const files = [
    { path: trust.signingKey, text: seed.reveal(), isPrivate: true },
    { path: trust.verificationKey, text: publicKey, isPrivate: false },
    { path: trust.secret, text: secret.reveal(), isPrivate: true },
    { path: trust.provisioningToken, text: token, isPrivate: true },
  ];
  for (const file of files) await writeAtomically(file, true);
  return trust;
}
