// Loads a service's TLS files and builds its server credentials and authenticator.

import { X509Certificate } from 'node:crypto';
import type { ServerCredentials } from '@grpc/grpc-js';
import type { Clock } from '../../async/clock.ts';
import { ConfigError } from '../../config-error.ts';
import type { Logger } from '../../telemetry/logger.ts';
import { pemCertificates } from '../../tls/certificate-chain.ts';
import { readCertificate } from '../../tls/certificate-facts.ts';
import { RevokedKeys } from '../../tls/revoked-keys.ts';
import type { TlsConfig } from '../../tls/tls-config.ts';
import { TlsFiles } from '../../tls/tls-files.ts';
import { certificateSha256 } from '../../trust/report-envelope.ts';
import type { RevokedTokens } from '../../trust/revoked-tokens.ts';
import type { Authenticator } from './access.ts';
import { certificateAuthenticator } from './certificate-authenticator.ts';
import { mutualServerCredentials } from './server-credentials.ts';

export interface Tls {
  /** Used to build credentials for other listeners and for channels. The caller must close it. */
  readonly files: TlsFiles;
  /** For listeners that use mutual TLS. */
  readonly serverCredentials: ServerCredentials;
  /** Reads roles from those certificates. */
  readonly authenticator: Authenticator;
  /** The keys that the authenticator refuses. */
  readonly revoked: RevokedKeys;
}

/**
 * Loads the files named in the `tls` settings.
 *
 * @returns undefined if tls.mode is insecure
 * @throws ConfigError naming each setting whose file is unusable
 */
export async function loadTls(
  config: TlsConfig,
  options: { readonly service: 'discovery' | 'provisioner'; readonly clock: Clock; readonly log: Logger },
  revokedTokens?: RevokedTokens,
): Promise<Tls | undefined> {
  const { mode, cert, key, ca, roles } = config;
  if (mode === 'insecure') return undefined;
  if (cert === undefined || key === undefined || ca === undefined) {
    throw new ConfigError('the tls settings', [{ path: 'tls', message: 'cert, key and ca are required' }]);
  }
  const { service, clock, log } = options;
  const revoked = new RevokedKeys(revokedTokens);
  const authenticator = certificateAuthenticator(roles, clock, revoked);
  const files = await TlsFiles.open({ cert, key, ca }, { clock, log, usages: ['serverAuth', 'clientAuth'] });
  const uri = `slipway:role:${service}`;
  const checkRoleUri = () => {
    const { names } = readCertificate(files.current.certificatePem);
    if (names.some(({ kind, value }) => kind === 'URI' && value === uri)) return;
    log.warn(
      { event: 'tls_role_uri_missing' },
      `tls.cert: ${cert} lacks the URI ${uri}, so ${missingUriEffects[service]}`,
    );
  };
  checkRoleUri();
  files.onChange(checkRoleUri);
  if (service === 'discovery') warnOfDroppedAuthorities(files, log);
  return { files, serverCredentials: mutualServerCredentials(files), authenticator, revoked };
}

/** Nodes find their CA by its hash in discovery's chain, so dropping a certificate from it can lock them out. */
function warnOfDroppedAuthorities(files: TlsFiles, log: Logger): void {
  const authorities = () => pemCertificates(files.current.chainToRootPem).slice(1);
  let before = authorities();
  files.onChange(() => {
    const after = authorities();
    for (const pem of before.filter((each) => !after.includes(each))) {
      const hash = certificateSha256(new X509Certificate(pem).raw);
      log.warn(
        { event: 'tls_ca_no_longer_presented', ca_sha256: hash },
        `discovery no longer presents the CA certificate ${hash}: nodes whose token pins only that certificate ` +
          'will reject it unless they fetch a CA statement; if the CA was renewed with the same key, keep both certificates in tls.ca',
      );
    }
    before = after;
  });
}

const missingUriEffects = {
  discovery: 'nodes will reject it, as will provisioners that dial a name that is not in the certificate',
  provisioner:
    'clients that dial a name that is not in the certificate will reject it, and discovery will deny it access ' +
    'unless tls.roles.provisioner matches another of its names',
} as const;
