// Loads the provisioner's certificates, keys, tokens and secrets at startup, and reports all problems together.

import type { Clock } from '../../shared/async/clock.js';
import { ConfigError, type Problem } from '../../shared/config-error.js';
import { maxFileBytes, readTextFileAsync } from '../../shared/files/text-file.js';
import { warnIfWorldReadable } from '../../shared/files/world-readable.js';
import { loadTls, type Tls } from '../../shared/grpc/server/load-tls.js';
import type { Logger } from '../../shared/telemetry/logger.js';
import type { Secret } from '../../shared/trust/secret.js';
import { TokenVerifier } from '../../shared/trust/token-verifier.js';
import { TrustError } from '../../shared/trust/trust-error.js';
import { VerificationKeySource } from '../../shared/trust/verification-key-source.js';
import type { ProvisionerConfig } from './config.js';
import { defaultDenyPatterns, parseDenyList } from './enrolment/deny-list.js';
import { SigningFiles } from './enrolment/signing.js';
import { TokenFile } from './enrolment/token-file.js';
import type { CredentialName } from './metrics.js';
import type { Enrolment } from './run/run-context.js';

export interface Trust {
  /** Undefined if tls.mode is insecure. */
  readonly tls: Tls | undefined;
  /** Returns the current provisioning secrets, newest first. */
  readonly tokens: () => readonly Secret[];
  readonly enrolment: Enrolment;
  /** The files for signing server tokens; undefined if features.ed25519 is off. */
  readonly signing: SigningFiles | undefined;
  /** Stops watching the files. */
  close(): void;
}

/** The source that a ConfigError names. */
const source = 'the configuration of provisioner';

export interface TrustOptions {
  readonly clock: Clock;
  readonly log: Logger;
}

/**
 * Loads the configured credentials and starts watching their files.
 *
 * @throws ConfigError with a problem for every setting whose file is unusable
 */
export async function openTrust(config: ProvisionerConfig, options: TrustOptions): Promise<Trust> {
  const problems: Problem[] = [];
  const [tls, tokens, signing] = await Promise.all([
    collectProblems(problems, loadTls(config.tls, { service: 'provisioner', ...options })),
    collectProblems(problems, openTokens(config, options)),
    collectProblems(problems, openSigning(config, options)),
  ]);
  if (problems.length > 0) {
    tls?.files.close();
    throw new ConfigError(source, problems);
  }
  signing?.watch();
  const file = config.token_file;
  if (file !== undefined) await warnIfWorldReadable('token_file', file, options.log);
  const key = config.jwt_signing_key;
  if (signing && key !== undefined) await warnIfWorldReadable('jwt_signing_key', key, options.log);
  const tokenFile = file === undefined ? undefined : new TokenFile(file, config.tokens, options);
  return {
    tls,
    tokens: () => tokenFile?.current ?? config.tokens,
    enrolment: {
      ...(tokens && { tokens }),
      ...(signing && { signing }),
      denyList: parseDenyList(config.cert_deny_list ?? defaultDenyPatterns),
      serverJwtValidityMs: config.server_jwt_validity,
    },
    signing,
    close: () => {
      tls?.files.close();
      signing?.close();
      tokenFile?.close();
    },
  };
}

/** Awaits `opening`. On a ConfigError, appends its problems to `problems` and returns undefined. */
async function collectProblems<T>(problems: Problem[], opening: Promise<T>): Promise<T | undefined> {
  try {
    return await opening;
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    problems.push(...error.problems);
    return undefined;
  }
}

/** A fleet has few distinct tokens, so verification results are cached until the key changes. */
const tokenCacheSize = 1_000;

async function openTokens(
  { features, jwt_verify_cert: setting }: ProvisionerConfig,
  { clock, log }: TrustOptions,
): Promise<TokenVerifier | undefined> {
  if (!features.jwt || setting === undefined) return undefined;
  try {
    const warn = (message: string) =>
      log.warn({ event: 'jwt_verify_key_reload_failed' }, `jwt_verify_cert: ${message}`);
    const key = await VerificationKeySource.open(setting, { clock, warn });
    return new TokenVerifier(() => key.current(), tokenCacheSize);
  } catch (error) {
    if (!(error instanceof TrustError)) throw error;
    const problem = { path: 'jwt_verify_cert', message: error.message };
    throw new ConfigError(source, [problem], { cause: error });
  }
}

/** Validates the signing files at startup. They are read again for each node. */
async function openSigning(
  config: ProvisionerConfig,
  options: TrustOptions,
): Promise<SigningFiles | undefined> {
  const { features, jwt_signing_key: key, jwt_signing_token: token } = config;
  if (!features.ed25519 || key === undefined) return undefined;
  const files = new SigningFiles({ key, token }, options);
  // Also check the key alone, so that an unusable token does not hide a problem with the key.
  const states = await Promise.all([
    new SigningFiles({ key, token: undefined }, options).load(),
    files.load(),
  ]);
  const problems = new Map<string, Problem>();
  for (const state of states) {
    if (state.kind !== 'UNUSABLE') continue;
    problems.set(state.setting, { path: state.setting, message: state.why });
  }
  const verification = config.jwt_verify_cert;
  if (problems.size === 0 && verification !== undefined && (await isSameText(key, verification))) {
    const message =
      `${key}: is the same as jwt_verify_cert; jwt_signing_key must be the private key (for ed25519 in hex, the seed) ` +
      'and jwt_verify_cert the public key';
    problems.set('jwt_signing_key', { path: 'jwt_signing_key', message });
  }
  if (problems.size > 0) throw new ConfigError(source, [...problems.values()]);
  return files;
}

/** A hex seed and a hex public key look alike. Tokens signed with the public key by mistake could not be verified. */
async function isSameText(...settings: [string, string]): Promise<boolean> {
  const [one, other] = await Promise.all(
    settings.map(async (setting) => {
      const text = await readTextFileAsync(setting, maxFileBytes.credential).catch(() => setting);
      return text.trim().toLowerCase();
    }),
  );
  return one === other;
}

/**
 * Returns the seconds until each credential expires, omitting those that are not configured or never expire.
 *
 * @param now Unix milliseconds
 */
export function secondsToExpiry(
  { tls, signing }: Pick<Trust, 'tls' | 'signing'>,
  now: number,
): Partial<Record<CredentialName, number>> {
  const seconds = now / 1000;
  return {
    ...(tls && { tls: tls.files.current.expiresAt / 1000 - seconds }),
    ...(signing?.expiresAt !== undefined && { signing_token: signing.expiresAt - seconds }),
  };
}
