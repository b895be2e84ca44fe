// Rotates the secrets, certificates and CAs of a running stack, one file at a time, as an operator would.

import { X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Stack } from '../../../cli/demo/launch/stack.ts';
import type { Trust } from '../../../cli/demo/launch/trust.ts';
import { writeAtomically } from '../../../cli/files/write.ts';
import { makeDevelopmentCertificates } from '../../../cli/site/certs/development.ts';
import type { TlsPaths } from '../../../shared/tls/tls-files.ts';
import { mintProvisioningToken } from '../../../shared/trust/mint-provisioning-token.ts';
import { certificateSha256 } from '../../../shared/trust/report-envelope.ts';
import { Secret } from '../../../shared/trust/secret.ts';
import { parseSigningKey } from '../../../shared/trust/signing-key.ts';
import { ed25519PublicKey } from './compact-tokens.ts';

/** Replaces a file atomically. */
export function replaceFile(path: string, text: string): Promise<void> {
  return writeAtomically({ path, text, isPrivate: true }, true);
}

/** Creates a CA if there is none, and issues or reissues all certificates. */
export async function makeCertificates(directory: string): Promise<void> {
  await makeDevelopmentCertificates({ directory, days: 30, hosts: [], force: true, now: new Date() });
}

/** Returns the TLS file paths of a site member: a service, `operator` or `viewer`. */
export function tlsPathsIn(directory: string, member: string): TlsPaths {
  return {
    cert: join(directory, `${member}.pem`),
    key: join(directory, `${member}-key.pem`),
    ca: join(directory, 'ca.pem'),
  };
}

export class RotatingTrust {
  readonly #trust: Trust;

  constructor({ trust }: Stack) {
    if (trust === undefined) throw new Error('the stack does not use TLS');
    this.#trust = trust;
  }

  /** The provisioner's provisioning secrets, newest first. */
  get secrets(): readonly string[] {
    return readFileSync(this.#trust.secret, 'utf8').trim().split('\n');
  }

  setSecrets(secrets: readonly string[]): Promise<void> {
    return replaceFile(this.#trust.secret, `${secrets.join('\n')}\n`);
  }

  /**
   * Writes a provisioning token for new nodes.
   *
   * @param caPem the CA to pin in the token, if any
   */
  async makeProvisioningToken(path: string, secret: string, caPem?: string): Promise<void> {
    const options = {
      secret: new Secret(secret),
      provisioningByDefault: true,
      ...(caPem !== undefined && { caSha256: certificateSha256(new X509Certificate(caPem).raw) }),
    };
    const signingKey = parseSigningKey(readFileSync(this.#trust.signingKey, 'utf8'));
    const now = Math.floor(Date.now() / 1000);
    await replaceFile(path, await mintProvisioningToken(options, signingKey, now));
  }

  get verificationKey(): string {
    return this.#trust.verificationKey;
  }

  /** The verification key for provisioning tokens, converted from hex to PEM. */
  get verificationKeyPem(): string {
    const publicKey = ed25519PublicKey(readFileSync(this.#trust.verificationKey, 'utf8').trim());
    return String(publicKey.export({ type: 'spki', format: 'pem' }));
  }

  tlsPaths(member: string): TlsPaths {
    return tlsPathsIn(this.#trust.certificates, member);
  }

  /** Renews the certificates of all members under the same CA. */
  renewCertificates(): Promise<void> {
    return makeCertificates(this.#trust.certificates);
  }

  /** Copies a member's certificate and then its key from another folder, so the two briefly do not match. */
  async takeCertificate(member: string, from: string): Promise<void> {
    const [source, target] = [tlsPathsIn(from, member), this.tlsPaths(member)];
    await replaceFile(target.cert, readFileSync(source.cert, 'utf8'));
    await replaceFile(target.key, readFileSync(source.key, 'utf8'));
  }

  /** The CA bundle that all members trust, in PEM. */
  get authorities(): string {
    return readFileSync(this.tlsPaths('viewer').ca, 'utf8');
  }

  setAuthorities(pem: string): Promise<void> {
    return replaceFile(this.tlsPaths('viewer').ca, pem);
  }
}
