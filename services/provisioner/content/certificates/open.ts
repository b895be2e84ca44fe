// Builds the certificate issuer from the settings, and reports the state of its authorities.

import { repeat } from '../../../../shared/async/repeat.ts';
import { ConfigError, type Problem } from '../../../../shared/config-error.ts';
import { messageOf } from '../../../../shared/errors.ts';
import { WatchedFiles } from '../../../../shared/files/watched-files.ts';
import { warnIfWorldReadable } from '../../../../shared/files/world-readable.ts';
import type { Logger } from '../../../../shared/telemetry/logger.ts';
import { caLogNames } from '../../../../shared/tls/ca-statement-file.ts';
import { expiryOf } from '../../../../shared/tls/certificate-chain.ts';
import type { CertificateSettings } from '../../model/certificate-settings.ts';
import type { Runtime } from '../../model/runtime.ts';
import { CertificateIssuer, type IssuerOptions } from './issuer.ts';
import { type LocalAuthority, LocalSigner, parseAuthority } from './local-signer.ts';
import { usagesOf } from './path-rules.ts';
import { isRejection, UnsuitableCaError } from './signer.ts';
import { parseSshAuthority } from './ssh-authority.ts';
import { VaultError } from './vault-client.ts';
import { VaultSigner } from './vault-signer.ts';
import { assertServerAuth, datesProblem } from './verify.ts';

const probeIntervalMs = 15_000;

export interface OpenOptions
  extends Omit<IssuerOptions, 'signer' | 'sshAuthority' | 'clock'>,
    Pick<Runtime, 'clock' | 'log'> {
  /** Also rejects a CA outside its dates, and a token or role that Vault refuses. A service starts despite these. */
  readonly strict?: boolean;
}

/** An authority never counts as unusable, because runs that need no certificate continue without it. */
export interface AuthorityState {
  /** The name of the setting. */
  readonly name: string;
  /** Unix milliseconds. Undefined if it does not expire, or is not known yet. */
  readonly expiresAt: number | undefined;
  readonly whyNot: undefined;
  readonly problem?: string;
  /** The part of a CA's `problem` that is not about its dates. */
  readonly reloadError?: string | undefined;
}

export interface Certificates {
  readonly issuer: CertificateIssuer;
  /** Returns one entry for each authority that is configured. */
  states(): AuthorityState[];
  /** Stops watching the files and Vault. */
  close(): void;
}

/** @throws ConfigError with a problem for each authority that is unusable */
export async function openCertificates(
  settings: CertificateSettings,
  options: OpenOptions,
): Promise<Certificates> {
  const { ca_cert, ca_key, ssh_ca_key, require_server_auth, vault: vaultSettings } = settings;
  const { trusted, clock, log, strict = false } = options;
  const problems: Problem[] = [];
  const attempt = <T>(path: string, opening: Promise<T>) =>
    opening.catch((error: unknown) => void problems.push({ path, message: messageOf(error) }));
  const watch = <T>(
    setting: string,
    paths: string[],
    parse: (texts: readonly string[]) => T | Promise<T>,
    isStale = (_: T) => false,
  ) => attempt(setting, WatchedFiles.open({ setting, paths, parse, isStale, logAs: caLogNames, clock, log }));

  for (const [key, path] of Object.entries({
    ca_key,
    ssh_ca_key,
    'vault.token_file': vaultSettings.token_file,
  }))
    if (path !== undefined) await warnIfWorldReadable(`certificates.${key}`, path, log);
  // A CA outside its dates does not prevent the start, but never replaces a loaded one.
  let mustBeValid = strict;
  const local =
    ca_cert && ca_key
      ? await watch<LocalAuthority>(
          'certificates.ca_cert',
          [ca_cert, ca_key],
          async (texts) => {
            const authority = await parseAuthority(texts, trusted(), clock.now(), mustBeValid);
            if (require_server_auth) assertServerAuth(authority.chain);
            return authority;
          },
          ({ staleAt }) => clock.now() >= staleAt,
        )
      : undefined;
  mustBeValid = true;
  const ssh = ssh_ca_key
    ? await watch('certificates.ssh_ca_key', [ssh_ca_key], ([text = '']) => parseSshAuthority(text))
    : undefined;
  const vault =
    vaultSettings.url === undefined
      ? undefined
      : new VaultSigner(vaultSettings, trusted, clock, require_server_auth);
  const signer = local ? new LocalSigner(local, clock) : vault;
  const files = [local, ssh].flatMap((each) => each ?? []);
  const issuer = new CertificateIssuer({
    ...options,
    signer,
    sshAuthority: ssh,
    files: vault ? [...files, vault] : files,
  });
  const stopProbe = vault && (await attempt(vault.setting, startProbe(vault, issuer, options)));

  const close = () => {
    stopProbe?.();
    for (const each of files) each.close();
  };
  if (problems.length > 0) {
    close();
    throw new ConfigError('the configuration of provisioner', problems);
  }
  const dates = () => datesProblem(signer?.chain ?? [], clock.now());
  if (dates()) warnUnavailable(log, `${signer?.setting}: ${dates()}`);
  const [usage, ...otherUsages] = usagesOf(signer?.chain ?? []);
  if (otherUsages.length === 0) {
    const side = usage === 'serverAuth' ? 'server' : 'client';
    log.warn(
      { event: `ca_${side}_only` },
      `${signer?.setting}: the chain's extended key usage allows only ${usage}, so nodes' certificates work only for ${side}s`,
    );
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
    ...(local
      ? [
          {
            ...state(
              'ca_cert',
              expiryOf(local.current.chain),
              [dates(), local.problem].filter(Boolean).join('; '),
            ),
            reloadError: local.problem,
          },
        ]
      : []),
    ...(vault ? [state('vault', vault.chain && expiryOf(vault.chain), dates() ?? issuer.outage)] : []),
    ...(ssh ? [state('ssh_ca_key', undefined, ssh.problem)] : []),
  ];
  return { issuer, states, close };
}

/**
 * Checks Vault now and then periodically, and returns a function that stops the checks.
 *
 * @throws Error if the first check finds an unsuitable CA. An outage is only a warning, because each certificate's chain
 *   is verified again
 */
async function startProbe(
  vault: VaultSigner,
  issuer: CertificateIssuer,
  { clock, log, strict }: OpenOptions,
): Promise<() => void> {
  const probe = async (isFatal = (_: unknown) => false) => {
    try {
      // An unusable token file is reported even while the server is down.
      await vault.authorities().catch(async (error: unknown) => {
        if (!isFatal(error)) await vault.client.readToken();
        throw error;
      });
      await vault.checkAccess();
      issuer.outage = undefined;
    } catch (error) {
      if (isFatal(error)) throw error;
      if (issuer.outage === undefined)
        warnUnavailable(log, `${vault.setting}: ${messageOf(error)}`, !isRejection(error));
      issuer.outage = messageOf(error);
    }
  };
  const isRefusal = (error: unknown) => error instanceof VaultError && [400, 403, 404].includes(error.status);
  await vault.client.readServerCa();
  await probe((error) => error instanceof UnsuitableCaError || (strict === true && isRefusal(error)));
  const problem = strict && datesProblem(vault.chain ?? [], clock.now());
  if (problem) throw new Error(problem);
  const stopped = new AbortController();
  void repeat({ clock, signal: stopped.signal }, { everyMs: probeIntervalMs, waitsFirst: true }, () =>
    probe(),
  );
  return () => stopped.abort();
}

function warnUnavailable(log: Logger, why: string, defersNodes = true): void {
  log.warn(
    { event: 'signer_unavailable' },
    defersNodes ? `${why}; nodes that need a TLS certificate are deferred` : why,
  );
}
