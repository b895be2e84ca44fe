// Builds the certificate issuer from the settings, and reports the state of its authorities.

import type { Clock } from '../../../../shared/async/clock.js';
import { ConfigError, type Problem } from '../../../../shared/config-error.js';
import { messageOf } from '../../../../shared/errors.js';
import { WatchedFiles } from '../../../../shared/files/watched-files.js';
import { warnIfWorldReadable } from '../../../../shared/files/world-readable.js';
import type { Logger } from '../../../../shared/telemetry/logger.js';
import type { CertificateSettings } from '../../model/certificate-settings.js';
import { CertificateIssuer, type IssuerOptions } from './issuer.js';
import { LocalSigner, parseAuthority } from './local-signer.js';
import { parseSshAuthority } from './ssh-authority.js';
import { VaultSigner } from './vault-signer.js';
import { expiryOf, verifyAuthority } from './verify.js';

/** How the reloads of CA files are logged. */
export const caLogNames = { noun: 'CA', reloaded: 'ca_reloaded', failed: 'ca_reload_failed' } as const;

export interface OpenOptions extends Omit<IssuerOptions, 'signer' | 'sshAuthority'> {
  readonly clock: Clock;
  readonly log: Logger;
}

/** An authority never counts as unusable, because runs that need no certificate continue without it. */
export interface AuthorityState {
  /** The name of the setting. */
  readonly name: string;
  /** Unix milliseconds. Undefined if it does not expire, or is not known yet. */
  readonly expiresAt: number | undefined;
  readonly whyNot: undefined;
  readonly problem?: string;
}

export interface Certificates {
  readonly issuer: CertificateIssuer;
  /** Returns one entry for each authority that is configured. */
  states(): AuthorityState[];
  /** Stops watching the files. */
  close(): void;
}

/** @throws ConfigError with a problem for each authority that is unusable */
export async function openCertificates(
  settings: CertificateSettings,
  options: OpenOptions,
): Promise<Certificates> {
  const { ca_cert, ca_key, ssh_ca_key, vault: vaultSettings } = settings;
  const { trusted, clock, log } = options;
  const problems: Problem[] = [];
  const attempt = <T>(path: string, opening: Promise<T>) =>
    opening.catch((error: unknown) => void problems.push({ path, message: messageOf(error) }));
  const watch = <T>(setting: string, paths: string[], parse: (texts: readonly string[]) => T | Promise<T>) =>
    attempt(setting, WatchedFiles.open({ setting, paths, parse, logAs: caLogNames, clock, log }));

  for (const [key, path] of Object.entries({
    ca_key,
    ssh_ca_key,
    'vault.token_file': vaultSettings.token_file,
  }))
    if (path !== undefined) await warnIfWorldReadable(`certificates.${key}`, path, log);
  const local =
    ca_cert && ca_key
      ? await watch('certificates.ca_cert', [ca_cert, ca_key], (texts) =>
          parseAuthority(texts, trusted(), clock.now()),
        )
      : undefined;
  const ssh = ssh_ca_key
    ? await watch('certificates.ssh_ca_key', [ssh_ca_key], ([text = '']) => parseSshAuthority(text))
    : undefined;
  const vault = vaultSettings.url === undefined ? undefined : new VaultSigner(vaultSettings);
  const signer = local ? new LocalSigner(local, clock) : vault;
  const files = [local, ssh].flatMap((each) => each ?? []);
  const issuer = new CertificateIssuer({ ...options, signer, sshAuthority: ssh, files });
  if (vault) await attempt(vault.setting, probe(vault, issuer, options));

  const close = () => {
    for (const each of files) each.close();
  };
  if (problems.length > 0) {
    close();
    throw new ConfigError('the configuration of provisioner', problems);
  }
  const state = (
    key: string,
    expiresAt: number | undefined,
    problem: string | undefined,
  ): AuthorityState => ({
    name: `certificates.${key}`,
    expiresAt,
    whyNot: undefined,
    ...(problem && { problem }),
  });
  const states = () => [
    ...(local ? [state('ca_cert', expiryOf(local.current.chain), local.problem)] : []),
    ...(vault ? [state('vault', issuer.authorityExpiresAt, issuer.outage)] : []),
    ...(ssh ? [state('ssh_ca_key', undefined, ssh.problem)] : []),
  ];
  return { issuer, states, close };
}

/** Rejects an unsuitable CA. An outage is only a warning, because each certificate's chain is verified again. */
async function probe(
  vault: VaultSigner,
  issuer: CertificateIssuer,
  { trusted, clock, log }: OpenOptions,
): Promise<void> {
  const warn = (error: unknown) => {
    issuer.outage = messageOf(error);
    log.warn(
      { event: 'signer_unavailable' },
      `${vault.setting}: ${issuer.outage}; nodes that need a TLS certificate are deferred`,
    );
  };
  await vault.readServerCa();
  await vault.readToken().catch(warn);
  const chain = await vault.authorities().catch(warn);
  if (chain) issuer.authorityExpiresAt = expiryOf(verifyAuthority(chain, trusted(), clock.now()));
}
