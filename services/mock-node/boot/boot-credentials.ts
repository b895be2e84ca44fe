// Creates the credentials for each boot: certificate, token, secret and registry client.

import type { ServerCredentials } from '@grpc/grpc-js';
import type { BootCredentials } from '../../../shared/agent/boot.ts';
import { type BootCertificate, newBootCertificate } from '../../../shared/agent/reports/boot-certificate.ts';
import type { LocalTrust, SiteCa } from '../../../shared/agent/site-ca/site-ca.ts';
import type { Clock } from '../../../shared/async/clock.ts';
import {
  fixedServerCredentials,
  verifyingServerCredentials,
} from '../../../shared/grpc/server/server-credentials.ts';
import { memoizeLast } from '../../../shared/memoize-last.ts';
import type { Identity } from '../../../shared/model/identity.ts';
import type { Secret } from '../../../shared/trust/secret.ts';
import type { Registries } from './registries.ts';
import type { NodeToken, TokenFile } from './token-file.ts';

export interface MockBootCredentials extends BootCredentials {
  /** Returns undefined without TLS. */
  serverCredentials?(): ServerCredentials | undefined;
  /** Called when the boot has ended. */
  release(): void;
}

interface ServedCertificate {
  readonly certificate: BootCertificate;
  /** One for each CA that has verified clients, and for none. */
  readonly byCa: Map<string | undefined, ServerCredentials>;
}

export interface BootCredentialsOptions {
  /** Undefined without --jwt-file. */
  readonly tokenFile: TokenFile | undefined;
  /** The content of --secret-file. */
  readonly secret: Secret | undefined;
  readonly tls: boolean;
  /** If true, all boots in the process use one certificate. */
  readonly shareCertificate: boolean;
  /** If true, client certificates are verified against the site's CA. */
  readonly nodeKey?: boolean | undefined;
  readonly ca: SiteCa;
  /** From --ca. */
  readonly caPem?: string | undefined;
  /** Undefined without --discovery. */
  readonly registries: Registries | undefined;
  /** Called with server credentials that are no longer in use. */
  readonly release: (credentials: ServerCredentials) => void;
  readonly clock: Clock;
}

/** The state of a swarm's SiteCa before the first boot. */
export const noLocalTrust: LocalTrust = {
  claims: undefined,
  pin: { caSha256: '', caKeySha256: '' },
  caPem: undefined,
};

/** Returns a function that creates the credentials for a boot of the given node. */
export function bootCredentials(
  options: BootCredentialsOptions,
): (identity: Identity, index?: number) => Promise<MockBootCredentials> {
  const { tokenFile, tls, shareCertificate, nodeKey, ca, caPem, registries, release, clock } = options;
  let shared: Promise<ServedCertificate> | undefined;
  const useToken = memoizeLast((claims: NodeToken | undefined) => {
    ca.use({ claims, pin: claims ?? noLocalTrust.pin, caPem });
    return ca.anchor;
  });

  async function certificateOf(identity: Identity): Promise<ServedCertificate | undefined> {
    if (!tls) return undefined;
    if (!shareCertificate) return await newServedCertificate(identity, clock.now());
    shared ??= newServedCertificate('mock-node', clock.now());
    return await shared;
  }

  return async (identity, index = 0) => {
    const served = await certificateOf(identity);
    const certificate = served?.certificate;
    const token = tokenFile?.current();
    const anchor = useToken(token);
    return {
      certificate,
      serverCredentials: () => served && credentialsOf(served, nodeKey ? ca.pem : undefined),
      pinsFor: (enrolment) => ca.enrolmentPins(enrolment),
      token: token?.text,
      secret: token === undefined ? options.secret : token.secret,
      provisioningByDefault: token?.provisioningByDefault ?? false,
      registry: registries?.open({ certificate, token: token?.text, index, anchor }),
      release: () => {
        if (!shareCertificate) for (const each of served?.byCa.values() ?? []) release(each);
      },
    };
  };
}

async function newServedCertificate(commonName: string, now: number): Promise<ServedCertificate> {
  return { certificate: await newBootCertificate(commonName, now), byCa: new Map() };
}

function credentialsOf(
  { certificate, byCa }: ServedCertificate,
  caPem: string | undefined,
): ServerCredentials {
  const { certificatePem, keyPem } = certificate;
  return byCa.getOrInsertComputed(caPem, () =>
    caPem === undefined
      ? fixedServerCredentials(certificatePem, keyPem)
      : verifyingServerCredentials(certificatePem, keyPem, caPem),
  );
}
