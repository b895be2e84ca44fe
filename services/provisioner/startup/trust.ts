// Loads the provisioner's certificates, keys, tokens and secrets at startup, and reports all problems together.

import { ConfigError, collectProblems, type Problem } from '../../../shared/config-error.ts';
import { warnIfWorldReadable } from '../../../shared/files/world-readable.ts';
import { loadTls, type Tls } from '../../../shared/grpc/server/load-tls.ts';
import { memoizeLast } from '../../../shared/memoize-last.ts';
import { parseHostPort } from '../../../shared/net/addresses.ts';
import { silentLogger } from '../../../shared/telemetry/logger.ts';
import { openStatementFile, type StatementFile } from '../../../shared/tls/ca-statement-file.ts';
import { parseCertificates } from '../../../shared/tls/certificate-chain.ts';
import { keysOf } from '../../../shared/trust/ca-statement.ts';
import { type RevocationList, RevokedTokens } from '../../../shared/trust/revoked-tokens.ts';
import type { Secret } from '../../../shared/trust/secret.ts';
import type { TokenRevocations } from '../../../shared/trust/token-revocations.ts';
import { TokenVerifier } from '../../../shared/trust/token-verifier.ts';
import { TrustError } from '../../../shared/trust/trust-error.ts';
import type { VerificationKey } from '../../../shared/trust/verification-key.ts';
import { VerificationKeySource } from '../../../shared/trust/verification-key-source.ts';
import type { ProvisionerConfig } from '../config.ts';
import { createCertificateGuard, serviceHostsOf } from '../content/certificates/certificate-guard.ts';
import { type Certificates, openCertificates } from '../content/certificates/open.ts';
import { defaultDenyPatterns, parseDenyList } from '../content/csr/deny-list.ts';
import { isSameKeyText, SigningFiles } from '../content/tokens/signing.ts';
import { TokenFile } from '../content/tokens/token-file.ts';
import type { Enrolment } from '../cycle/run/run-context.ts';
import { TpmList } from '../identity/attestation/tpm-list.ts';
import { JoinRules } from '../identity/join/join-rules.ts';
import type { Runtime } from '../model/runtime.ts';
import type { CredentialName } from '../monitoring/metrics/metrics.ts';
import type { StaleFile } from '../monitoring/status/credentials.ts';
import { checkSecretFiles } from '../monitoring/webhooks/secret-files.ts';

export interface Trust {
  /** Undefined if tls.mode is insecure. */
  readonly tls: Tls | undefined;
  /** Returns the current provisioning secrets, newest first. */
  readonly tokens: () => readonly Secret[];
  /** Returns undefined if nodes need no provisioning token. */
  readonly verificationKey: () => Promise<VerificationKey | undefined>;
  /** Returns the entries of revoked_tokens that must be in every member's file. */
  readonly revoked: () => RevocationList;
  /** Undefined if nodes need no token. */
  readonly tokenRevocations?: TokenRevocations | undefined;
  readonly enrolment: Enrolment;
  /** The files for signing server tokens; undefined if features.ed25519 is off. */
  readonly signing: SigningFiles | undefined;
  /** Returns the state of the authorities that sign certificates for nodes. */
  readonly authorities?: Certificates['states'] | undefined;
  readonly caStatements?: StatementFile | undefined;
  /** Undefined if attestation.tpm is not set. */
  readonly tpms?: TpmList | undefined;
  /** Undefined if the site has no join rule. */
  readonly joinRules?: JoinRules | undefined;
  /** Returns the files in which a withdrawal may not have taken effect, because they are invalid. */
  readonly staleFiles: () => readonly StaleFile[];
  /** Stops watching the files. */
  close(): void;
}

/** The source that a ConfigError names. */
const source = 'the configuration of provisioner';

export interface TrustOptions extends Pick<Runtime, 'clock' | 'log'> {
  /** Also rejects the faults of the node CA with which a service still starts. */
  readonly strict?: boolean;
}

/**
 * Loads the configured credentials and starts watching their files.
 *
 * @throws ConfigError with a problem for every setting whose file is unusable
 */
export async function openTrust(config: ProvisionerConfig, options: TrustOptions): Promise<Trust> {
  const file = config.token_file;
  if (file !== undefined) await warnIfWorldReadable('token_file', file, options.log);
  const urlFile = config.cluster.url_file;
  if (urlFile !== undefined) await warnIfWorldReadable('cluster.url_file', urlFile, options.log);
  const problems: Problem[] = [];
  const revoked = await collectProblems(problems, RevokedTokens.open(config.revoked_tokens, options));
  const caStatements = await collectProblems(problems, openStatementFile(config.ca_statements, options));
  const [tls, key, signing] = await Promise.all([
    collectProblems(problems, loadTls(config.tls, { service: 'provisioner', ...options }, revoked)),
    collectProblems(problems, openVerificationKey(config, options)),
    collectProblems(problems, openSigning(config, options)),
    collectProblems(problems, checkSecretFiles(config.webhooks, options.log)),
  ]);
  const denyList = parseDenyList(config.cert_deny_list ?? defaultDenyPatterns);
  const discoveryHosts = config.discovery.map((address) => parseHostPort(address).host);
  const guard = tls && createCertificateGuard({ files: tls.files, roles: config.tls.roles, discoveryHosts });
  // Each issued certificate is compared with these, and parsing them takes longer than signing it.
  const hostsOf = memoizeLast((pem: string | undefined) => serviceHostsOf(pem, discoveryHosts));
  const authoritiesOf = memoizeLast(parseCertificates);
  const certificates = await collectProblems(
    problems,
    openCertificates(config.certificates, {
      ...options,
      denyList,
      guard,
      serviceHosts: () => hostsOf(tls?.files.current.chainToRootPem),
      trusted: () => authoritiesOf(tls?.files.current.caPem ?? ''),
    }),
  );
  const tpms = await collectProblems(problems, TpmList.open(config.attestation, options));
  const caKeysOf = memoizeLast((pem: string) => keysOf(parseCertificates(pem).filter(({ ca }) => ca)));
  // A node that accepts this provisioner trusts a CA of its chain, also during a rotation.
  const siteCas = () => caKeysOf(tls?.files.current.chainToRootPem ?? '');
  const joinRules = await collectProblems(problems, JoinRules.open(config.join, { ...options, siteCas }));
  if (problems.length > 0) {
    tpms?.close();
    tls?.files.close();
    certificates?.close();
    revoked?.close();
    caStatements?.close();
    throw new ConfigError(source, problems);
  }
  signing?.watch();
  const tokens = key && new TokenVerifier(() => key.current(), tokenCacheSize, revoked);
  const tokenFile = file === undefined ? undefined : new TokenFile(file, config.tokens, options);
  return {
    tls,
    tokens: () => tokenFile?.current ?? config.tokens,
    verificationKey: async () => key?.current(),
    revoked: () => tls?.revoked.onlyInFile ?? revoked?.entries ?? new Set(),
    tokenRevocations: tokens?.revocations,
    enrolment: {
      ...(tokens && { tokens }),
      ...(signing && { signing }),
      denyList,
      issuer: certificates?.issuer,
      allowedNames: config.cert_allowed_names,
      certificateGuard: guard,
      serverJwtValidityMs: config.server_jwt_validity,
    },
    authorities: certificates?.states,
    signing,
    caStatements,
    tpms,
    joinRules,
    staleFiles: () =>
      Object.entries({ token_file: tokenFile, revoked_tokens: revoked })
        .flatMap(([name, watched]) =>
          watched?.problem === undefined ? [] : { name, problem: watched.problem },
        )
        .concat(tpms?.staleFiles ?? []),
    close: () => {
      tls?.files.close();
      revoked?.close();
      signing?.close();
      certificates?.close();
      tokenFile?.close();
      caStatements?.close();
      tpms?.close();
    },
  };
}

/** A fleet has few distinct tokens, so verification results are cached until the key changes. */
const tokenCacheSize = 1_000;

async function openVerificationKey(
  { features, jwt_verify_cert: setting, jwt_signing_key: signingKey }: ProvisionerConfig,
  { clock, log }: TrustOptions,
): Promise<VerificationKeySource | undefined> {
  if (!features.jwt || setting === undefined) return undefined;
  try {
    const warn = (message: string) =>
      log.warn({ event: 'jwt_verify_key_reload_failed' }, `jwt_verify_cert: ${message}`);
    const checkChange = async () => {
      if (features.ed25519 && signingKey !== undefined && (await isSameKeyText(signingKey, setting))) {
        throw new Error('it is the same as jwt_signing_key, which is a private key');
      }
    };
    return await VerificationKeySource.open(setting, { clock, warn, checkChange });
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
  const files = new SigningFiles({ key, token, verificationKey: config.jwt_verify_cert }, options);
  // Also check the key alone, so that an unusable token does not hide a problem with the key.
  const states = await Promise.all([
    new SigningFiles({ key, token: undefined }, { ...options, log: silentLogger() }).load(),
    files.load(),
  ]);
  const problems = new Map<string, Problem>();
  for (const state of states) {
    if (state.kind !== 'UNUSABLE') continue;
    problems.set(state.setting, { path: state.setting, message: state.why });
  }
  if (problems.size > 0) throw new ConfigError(source, [...problems.values()]);
  return files;
}

/**
 * Returns the seconds until each credential expires, omitting those that are not configured or never expire.
 *
 * @param now Unix milliseconds
 */
export function secondsToExpiry(
  { tls, signing, authorities }: Pick<Trust, 'tls' | 'signing' | 'authorities'>,
  now: number,
): Partial<Record<CredentialName, number>> {
  const seconds = now / 1000;
  const caExpiresAt = authorities?.()[0]?.expiresAt;
  return {
    ...(caExpiresAt !== undefined && { node_ca: caExpiresAt / 1000 - seconds }),
    ...(tls && { tls: tls.files.current.expiresAt / 1000 - seconds }),
    ...(signing?.expiresAt !== undefined && { signing_token: signing.expiresAt - seconds }),
  };
}
