// Creates a stack's own credentials in one folder: a development CA with certificates, a token signing key and a
// provisioning token.

import { randomBytes, X509Certificate } from 'node:crypto';
import { mkdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { pinOf } from '../../../shared/trust/ca-pin.ts';
import {
  mintProvisioningToken,
  type NewProvisioningToken,
} from '../../../shared/trust/mint-provisioning-token.ts';
import { Secret } from '../../../shared/trust/secret.ts';
import { parseSigningKey } from '../../../shared/trust/signing-key.ts';
import { writeAtomically } from '../../files/write.ts';
import { makeDevelopmentCertificates } from '../../site/certs/development.ts';
import { newKeyPair } from '../../site/key-pair.ts';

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

export interface TrustOptions {
  /** Gives the certificate `operator` the admin role. */
  readonly grantsAdmin?: boolean;
  /** The token's `chpd` claim. Default: true. */
  readonly provisioningByDefault?: boolean;
  /** Makes the token a limited one, which needs node keys. */
  readonly maxUses?: number;
  /** The token's own extensions. */
  readonly extensions?: Readonly<Record<string, unknown>>;
}

/** Validity of the certificates and the token, which limits how long a stack can run. */
const days = 30;

/** Creates the credentials, replacing existing ones except for the CA. */
export async function makeTrust(
  folder: string,
  { grantsAdmin = false, ...token }: TrustOptions = {},
): Promise<Trust> {
  const trust = {
    certificates: join(folder, 'certs'),
    signingKey: join(folder, 'site.seed'),
    verificationKey: join(folder, 'site.public'),
    provisioningToken: join(folder, 'provisioning.jwt'),
    secret: join(folder, 'provisioning.secret'),
  };
  await mkdir(folder, { recursive: true });
  await makeDevelopmentCertificates({
    directory: trust.certificates,
    days,
    hosts: [],
    grantsAdmin,
    force: true,
    now: new Date(),
  });
  const { seed, publicKey } = newKeyPair();
  const write = (path: string, text: string, isPrivate = true) =>
    writeAtomically({ path, text, isPrivate }, true);
  await write(trust.signingKey, seed.reveal());
  await write(trust.verificationKey, publicKey, false);
  await write(trust.secret, randomBytes(32).toString('base64url'));
  await write(trust.provisioningToken, await mintToken(trust, token));
  return trust;
}

/** Returns a new provisioning token for the stack. */
export async function mintToken(trust: Trust, limits: Omit<NewProvisioningToken, 'secret'>): Promise<string> {
  const nowSeconds = Math.floor(Date.now() / 1000);
  return await mintProvisioningToken(
    {
      secret: new Secret((await readFile(trust.secret, 'utf8')).trim()),
      provisioningByDefault: true,
      ...limits,
      ...pinOf(new X509Certificate(await readFile(join(trust.certificates, 'ca.pem')))),
      expiresAt: nowSeconds + days * 86_400,
    },
    parseSigningKey((await readFile(trust.signingKey, 'utf8')).trim()),
    nowSeconds,
  );
}
