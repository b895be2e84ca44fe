// Creates the credentials for each boot: certificate, token, secret and registry client.

import type { ServerCredentials } from '@grpc/grpc-js';
import type { BootCredentials } from '../../../shared/agent/boot.js';
import { type BootCertificate, newBootCertificate } from '../../../shared/agent/reports/boot-certificate.js';
import type { Clock } from '../../../shared/async/clock.js';
import { fixedServerCredentials } from '../../../shared/grpc/server/server-credentials.js';
import type { Identity } from '../../../shared/model/identity.js';
import type { Secret } from '../../../shared/trust/secret.js';
import type { Registries } from './registries.js';
import type { TokenFile } from './token-file.js';

export interface MockBootCredentials extends BootCredentials {
  /** Undefined without TLS. */
  readonly serverCredentials?: ServerCredentials | undefined;
  /** Called when the boot has ended. */
  release(): void;
}

interface ServedCertificate {
  readonly certificate: BootCertificate;
  readonly serverCredentials: ServerCredentials;
}

export interface BootCredentialsOptions {
  /** Undefined without --jwt-file. */
  readonly tokenFile: TokenFile | undefined;
  /** The content of --secret-file. */
  readonly secret: Secret | undefined;
  readonly tls: boolean;
  /** If true, all boots in the process use one certificate. */
  readonly shareCertificate: boolean;
  /** Undefined without --discovery. */
  readonly registries: Registries | undefined;
  /** Called with server credentials that are no longer in use. */
  readonly release: (credentials: ServerCredentials) => void;
  readonly clock: Clock;
}

/** Returns a function that creates the credentials for a boot of the given node. */
export function bootCredentials(
  options: BootCredentialsOptions,
): (identity: Identity, index?: number) => Promise<MockBootCredentials> {
  const { tokenFile, tls, shareCertificate, registries, release, clock } = options;
  let shared: Promise<ServedCertificate> | undefined;

  async function certificateOf(identity: Identity): Promise<ServedCertificate | undefined> {
    if (!tls) return undefined;
    if (!shareCertificate) return await newServedCertificate(identity, clock.now());
    shared ??= newServedCertificate('mock-node', clock.now());
    return await shared;
  }

  return async (identity, index = 0) => {
    const { certificate, serverCredentials } = (await certificateOf(identity)) ?? {};
    const token = tokenFile?.current();
    const pin = { caSha256: token?.caSha256 ?? '', caKeySha256: token?.caKeySha256 };
    return {
      certificate,
      serverCredentials,
      token: token?.text,
      secret: token === undefined ? options.secret : token.secret,
      provisioningByDefault: token?.provisioningByDefault ?? false,
      registry: registries?.open({ certificate, token: token?.text, index, ...pin }),
      release: () => {
        if (serverCredentials !== undefined && !shareCertificate) release(serverCredentials);
      },
    };
  };
}

async function newServedCertificate(commonName: string, now: number): Promise<ServedCertificate> {
  const certificate = await newBootCertificate(commonName, now);
  return {
    certificate,
    serverCredentials: fixedServerCredentials(certificate.certificatePem, certificate.keyPem),
  };
}
