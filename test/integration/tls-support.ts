// Helpers for TLS tests: a site CA, and certificates in reloadable files.

import type { ChannelCredentials } from '@grpc/grpc-js';
import { onTestFinished } from 'vitest';
import { systemClock } from '../../shared/async/clock.ts';
import { serviceCredentials } from '../../shared/grpc/client/service-credentials.ts';
import { type Logger, silentLogger } from '../../shared/telemetry/logger.ts';
import { TlsFiles } from '../../shared/tls/tls-files.ts';
import {
  makeAuthority,
  makeCertificate,
  type TestCertificate,
  type TestCertificateOptions,
} from '../support/certificates.ts';
import { TlsFolder } from '../support/tls-folder.ts';

/** Returns the certificate fields of a service. */
export const ofService = (service: string): TestCertificateOptions => ({
  name: service,
  usages: ['serverAuth', 'clientAuth'],
  uris: [`slipway:role:${service}`],
});

/** Open TLS files, in a folder that the test can modify. */
export interface Held {
  readonly folder: TlsFolder;
  readonly files: TlsFiles;
}

/** Opens TLS files with these contents. */
export async function hold(
  certificate: TestCertificate,
  authorities: readonly TestCertificate[],
  log: Logger = silentLogger(),
): Promise<Held> {
  const folder = new TlsFolder();
  onTestFinished(() => folder.remove());
  folder.put(certificate, authorities);
  const files = await TlsFiles.open(folder.paths, { clock: systemClock, log });
  onTestFinished(() => files.close());
  return { folder, files };
}

/** A CA that issues test certificates. */
export class TestSite {
  readonly ca: TestCertificate;

  private constructor(ca: TestCertificate) {
    this.ca = ca;
  }

  static async create(): Promise<TestSite> {
    return new TestSite(await makeAuthority({ name: 'site CA' }));
  }

  issue(fields: TestCertificateOptions): Promise<TestCertificate> {
    return makeCertificate({ issuer: this.ca, ...fields });
  }

  /** Issues a certificate and opens it as TLS files. */
  async hold(fields: TestCertificateOptions): Promise<Held> {
    return hold(await this.issue(fields), [this.ca]);
  }

  /** Returns credentials for calling discovery with such a certificate. */
  async client(fields: TestCertificateOptions): Promise<ChannelCredentials> {
    return serviceCredentials((await this.hold(fields)).files, 'discovery');
  }
}
