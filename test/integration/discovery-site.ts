// Credentials for discovery tests: a CA and its certificates, a token signing key, and signed reports.

import { createPrivateKey, sign, X509Certificate } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ChannelCredentials } from '@grpc/grpc-js';
import { onTestFinished } from 'vitest';
import { systemClock } from '../../shared/async/clock.ts';
import type { ReportRequest } from '../../shared/gen/slipway/discovery/v1/registry.ts';
import { registryCredentials, serviceCredentials } from '../../shared/grpc/client/service-credentials.ts';
import { silentLogger } from '../../shared/telemetry/logger.ts';
import { TlsFiles } from '../../shared/tls/tls-files.ts';
import { mintProvisioningToken } from '../../shared/trust/mint-provisioning-token.ts';
import { rawPublicKey } from '../../shared/trust/raw-keys.ts';
import { Secret } from '../../shared/trust/secret.ts';
import { parseSigningKey } from '../../shared/trust/signing-key.ts';
import {
  makeAuthority,
  makeCertificate,
  type TestCertificate,
  type TestCertificateOptions,
} from '../support/certificates.ts';
import { TlsFolder } from '../support/tls-folder.ts';

const both = ['serverAuth', 'clientAuth'] as const;

export class Site {
  readonly folder = new TlsFolder();
  readonly authority: TestCertificate;
  readonly #folders: TlsFolder[] = [this.folder];

  private constructor(authority: TestCertificate) {
    this.authority = authority;
  }

  /** Creates a site whose files are removed after the test. */
  static async make(): Promise<Site> {
    const authority = await makeAuthority();
    const site = new Site(authority);
    await site.renew();
    onTestFinished(() => {
      for (const folder of site.#folders) folder.remove();
    });
    return site;
  }

  /** Issues a new certificate for discovery. */
  async renew(): Promise<TestCertificate> {
    const { authority } = this;
    const uris = ['slipway:role:discovery'];
    const certificate = await makeCertificate({ issuer: authority, uris, usages: both });
    this.folder.put(certificate, [authority]);
    return certificate;
  }

  /** Discovery's `tls` settings. */
  get tls() {
    return { mode: 'required', ...this.folder.paths } as const;
  }

  /** The channel credentials for nodes. */
  get forNodes(): ChannelCredentials {
    return registryCredentials({ kind: 'CA', caPem: this.authority.certificatePem });
  }

  /** Returns channel credentials with a site certificate for `role`. `over` overrides certificate fields. */
  async forConsumer(role: string, over: TestCertificateOptions = {}): Promise<ChannelCredentials> {
    const uris = [`slipway:role:${role}`];
    const fields = { issuer: this.authority, usages: both, uris, ...over };
    const folder = new TlsFolder();
    this.#folders.push(folder);
    folder.put(await makeCertificate(fields), [fields.issuer, this.authority]);
    const files = await TlsFiles.open(folder.paths, { clock: systemClock, log: silentLogger() });
    onTestFinished(() => files.close());
    return serviceCredentials(files, 'discovery');
  }
}

/** A signing key for provisioning tokens. `file` holds its public key. */
export class TokenKey {
  readonly file: string;
  #seed = '';

  constructor(folder: string) {
    this.file = join(folder, 'tokens.hex');
    this.rotate('01');
  }

  /** Switches to the key whose seed repeats the two hex digits. */
  rotate(digits: string): void {
    this.#seed = digits.repeat(32);
    writeFileSync(this.file, rawPublicKey(parseSigningKey(this.#seed).key).toString('hex'));
  }

  /** @param expiresAt Unix seconds */
  token(
    over: { readonly expiresAt?: number; readonly identities?: readonly string[] } = {},
  ): Promise<string> {
    const now = Math.floor(Date.now() / 1000) - 60;
    const claims = { secret: new Secret('the secret of the fleet'), ...over };
    return mintProvisioningToken(claims, parseSigningKey(this.#seed), now);
  }
}

/** Creates the self-signed certificate of one boot. */
export function bootCertificate(): Promise<TestCertificate> {
  return makeCertificate({ name: 'a boot' });
}

/**
 * Signs a report as the contract specifies, without using the product's signing code.
 *
 * @param certificate if undefined, the request has no certificate and no signature
 */
export function signed(report: Buffer, certificate: TestCertificate | undefined): ReportRequest {
  if (certificate === undefined) return { report, certificate: Buffer.of(), signature: Buffer.of() };
  const message = Buffer.concat([Buffer.from('slipway/v1/report\n'), report]);
  const signature = sign('sha256', message, createPrivateKey(certificate.keyPem));
  return { report, certificate: Buffer.from(new X509Certificate(certificate.certificatePem).raw), signature };
}
