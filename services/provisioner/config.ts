// The provisioner's settings: schema, defaults, validation and warnings.

import { existsSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { resolve } from 'node:path';
import { z } from 'zod';
import { commonFields, insecureWarnings } from '../../shared/config/common.js';
import { formatDuration } from '../../shared/config/durations.js';
import {
  duration,
  enumOf,
  flag,
  hostPorts,
  listOf,
  network,
  oneOrList,
  path,
  secret,
  text,
  verificationKey,
  wholeNumber,
} from '../../shared/config/fields.js';
import { type ConfigSource, chooseFile, type Loaded, loadConfig } from '../../shared/config/load.js';
import { rule } from '../../shared/config/rule.js';
import { ConfigError } from '../../shared/config-error.js';
import { proxyVariableFor } from '../../shared/net/proxy-variables.js';
import { defaultPorts } from '../../shared/net/typed-address.js';
import type { Secret } from '../../shared/trust/secret.js';
import { CommandError, parseHelperCommand } from './configuration/helper/command.js';
import { allowedNameProblem } from './credentials/csr/csr.js';
import { DenyListError, parseDenyList } from './credentials/csr/deny-list.js';
import { readTokenFile, TokenFileError } from './credentials/tokens/token-file.js';
import type { AttestationSettings } from './identity/attestation/tpm-list.js';
import type { NodeKeysMode } from './model/binding.js';
import { nodeKeysModes } from './model/binding.js';
import type { CertificateSettings } from './model/certificate-settings.js';
import { confirmTimeoutMs } from './run/confirmations.js';
import { certificatesFields } from './settings/certificates.js';
import {
  type ClusterSettings,
  clusterFields,
  clusterWarnings,
  type MemberConfig,
  memberConfigOf,
} from './settings/cluster.js';
import { joinField, joinWarnings } from './settings/join.js';
import { checkSecretsDirectory, publishingWarnings } from './settings/publishing.js';
import { webhooksField, webhookWarnings } from './settings/webhooks.js';
import { readDigestKeyFile } from './updates/deliveries/digest-key.js';

const fields = {
  ...commonFields({ listen: '0.0.0.0:7420', monitorPort: 7421 }),
  /** The discovery services to watch, each as host:port. */
  discovery: hostPorts(defaultPorts.discovery),
  /** Components whose nodes are provisioned. */
  lifecycle_component: oneOrList(text('a component')).default(['provision_mode_server']),
  /** The interval at which live nodes are sighted. Discovery's interval applies if it is longer. */
  interval: duration({ min: '1s' }).prefault('1m'),
  /** The maximum number of concurrent runs. */
  workers: wholeNumber(1).default(64),
  /** The maximum number of queued hosts. */
  queue_limit: wholeNumber(1).default(50_000),
  /** How long a host is held after it was provisioned or shut down. */
  hold: duration().prefault('60s'),
  /** The maximum backoff after failures. */
  backoff_max: duration({ min: '1s' }).prefault('30m'),
  /** How long a node may take to confirm its configuration; default: twice the interval, at least 60s, and longer than restart_splay. */
  confirm_timeout: duration({ min: '1s' }).optional(),
  /** How long a node has to connect to discovery after an update's hooks, before it rolls back; 0s turns this off. */
  reconnect_timeout: duration({ max: '1h' })
    .refine((ms) => ms === 0 || ms >= 1_000, 'expected 0s, or at least 1s')
    .prefault('0s'),
  /** How long a run may take. */
  run_timeout: duration().prefault('10m'),
  /** The timeout for each attempt of a node RPC, except Identify and UpdateRelease. */
  rpc_timeout: duration({ min: '10ms' }).prefault('10s'),
  identify_timeout: duration({ min: '10ms' }).prefault('2s'),
  /** The timeout for each attempt of UpdateRelease. */
  upgrade_timeout: duration({ min: '1s' }).prefault('2m'),
  /** The maximum random delay before a node restarts. */
  restart_splay: duration({ max: '1h' }).prefault('1s'),
  /** The maximum inventory size in bytes. */
  max_inventory: wholeNumber(1024).default(4_194_304),
  /** The networks in which nodes may be dialled. Empty allows everything except loopback. */
  node_networks: listOf(network()).default([]),
  /** The file of profiles, which are tried before the helper. Reloaded when it changes. */
  profiles: path().optional(),
  /** The profiles are the revision that `slipway apply` has published, instead of files. */
  publish: flag().default(false),
  /** `slipway apply --yes` needs --allow-older, unless its checkout contains the commit of the current revision. */
  require_newer_commit: flag().default(false),
  /** The directory with the secrets of published profiles. */
  secrets_dir: path().optional(),
  /** The addresses at which nodes reach discovery, for the user data that an admin creates with a context. */
  node_discovery: hostPorts(defaultPorts.reports).optional(),
  /** The helper program and its arguments. */
  helper: text('a command')
    .transform((command, context) => {
      try {
        return parseHelperCommand(command);
      } catch (error) {
        if (!(error instanceof CommandError)) throw error;
        context.addIssue({ code: 'custom', message: `expected a command: ${error.message}` });
        return z.NEVER;
      }
    })
    .optional(),
  /** `exec` starts a process per node. `persistent` keeps helper_concurrency processes that answer line by line. */
  helper_mode: enumOf(['exec', 'persistent']).default('exec'),
  helper_timeout: duration({ min: '10ms' }).prefault('10s'),
  /** The maximum number of concurrent helpers; default: twice the number of cores. */
  helper_concurrency: wholeNumber(1).default(2 * availableParallelism()),
  /** The number of consecutive helper failures, across all nodes, that opens the circuit breaker. */
  helper_breaker: wholeNumber(1, 1_000_000).default(20),
  /** The helper has no side effects if its input has `dry_run`, so plans may call it. */
  helper_dry_run: flag().default(false),
  /** How long after the start of a rollout an absent node still receives its update; 0s turns this off. */
  update_catch_up: duration({ max: '365d' }).prefault('0s'),
  /** Agents keep the original of each file that they replace, and restore it when a configuration drops the file. */
  keep_originals: flag().default(false),
  /** The file with the key of the stored secrets, and of the digests of delivered files. The digests default to a key in the store. */
  digest_key_file: path().optional(),
  /** The provisioning secret. During rotation, a list with the newest first. */
  token: oneOrList(secret()).optional(),
  /** A file of provisioning secrets, one per line. */
  token_file: path().optional(),
  /** The key that verifies provisioning tokens: a file, or an ed25519 public key in hex. */
  jwt_verify_cert: verificationKey().optional(),
  /** The file that lists revoked provisioning tokens. Reloaded when it changes. */
  revoked_tokens: path().optional(),
  /** The file of CA statements to send to enrolled nodes. Reloaded when it changes. */
  ca_statements: path().optional(),
  /** Further PEM certificates and JWTs whose coming expiry is reported. Missing files are ignored. */
  expiry_files: listOf(path()).max(100, 'expected at most 100 files').default([]),
  /** Whether each name is bound to its node's key. YAML 1.1 tools write `off` as false. */
  node_keys: z.preprocess((value) => (value === false ? 'off' : value), enumOf(nodeKeysModes)).default('off'),
  /** `closed`: an empty store enrols no machine until `slipway identity open`, because it may replace a lost one. */
  empty_store: enumOf(['open', 'closed']).default('open'),
  /** How soon a backup must follow a new binding or revision, or it is a problem; 0s turns this off. */
  backup_within: duration({ max: '365d' }).prefault('0s'),
  attestation: z
    .object({
      /** The CSV file that lists the TPM of each name. Reloaded when it changes. */
      tpm: path().optional(),
      /** The file with the TPM manufacturers' CA certificates. Reloaded when it changes. */
      tpm_ca: path().optional(),
      /** A name that is not listed cannot be bound. */
      required: flag().default(false),
    })
    .prefault({}),
  /** The rules under which machines enrol with a JWT from their cloud or another issuer. */
  join: joinField,
  /** The file with the key that signs server tokens, and limited tokens if it matches `jwt_verify_cert`. */
  jwt_signing_key: path().optional(),
  /** The file with the token that the organisation issued for the signing key, unless it is the organisation's key. */
  jwt_signing_token: path().optional(),
  /** The validity of a server token if the helper does not set one. */
  server_jwt_validity: duration({ min: '1m' }).prefault('1y'),
  /** RE2 patterns for names that a CSR must not request; default: the names of Choria's own users. */
  cert_deny_list: listOf(z.string()).superRefine(checkDenyList).optional(),
  /** Globs for the names that a CSR may request besides the node's identity; default: any name. */
  cert_allowed_names: listOf(
    text('a pattern such as *.example.net').superRefine(checkAllowedName),
  ).optional(),
  /** The authorities that sign certificates for nodes. */
  certificates: certificatesFields,
  features: z
    .object({
      /** Nodes must present a provisioning token. */
      jwt: flag().default(false),
      /** Nodes get an ed25519 key and a server token. Turns jwt on. */
      ed25519: flag().default(false),
      /** Nodes get a certificate from the helper. */
      pki: flag().default(false),
      /** Nodes are upgraded to the release that the helper specifies before they are configured. */
      upgrades: flag().default(false),
      /** The helper may return files to install on nodes. */
      files: flag().default(false),
    })
    .prefault({}),
  /** The URL that nodes download releases from, passed on unchanged. Without it, every upgrade is refused. */
  upgrades_repository: text('a URL, on one line', /^[^\r\n]+$/).optional(),
  /** Configure a node even if its upgrade fails or is refused. */
  upgrades_optional: flag().default(false),
  /** Accepted for Choria's sake if a cluster is configured. It has no effect, because all members are active. */
  leader_election: flag().default(false),
  cluster: clusterFields,
  /** The folder for the event log and the pause state. */
  data_dir: path().default('/var/lib/slipway'),
  events: z
    .object({
      /** The maximum number of events in the log. */
      max_count: wholeNumber(1_000).default(1_000_000),
      /** How long the log keeps events. */
      max_age: duration({ min: '1m' }).prefault('7d'),
    })
    .prefault({}),
  records: z
    .object({
      /** The maximum number of node records, and of bindings. */
      max_count: wholeNumber(1_000).default(200_000),
    })
    .prefault({}),
  /** The HTTP receivers of events. */
  webhooks: webhooksField,
};

type Features = Readonly<{ features: { jwt: boolean; ed25519: boolean; pki: boolean } }>;
type Cluster = Readonly<{ cluster: ClusterSettings }>;

const oneClusterUrl = rule<Cluster>(['cluster.url', 'cluster.url_file'], ({ cluster }) =>
  cluster.url !== undefined && cluster.url_file !== undefined
    ? 'expected one of cluster.url and cluster.url_file, got both'
    : undefined,
);

export const provisionerSchema = z.object(fields).check(
  rule<Readonly<{ run_timeout: number; upgrade_timeout: number }>>(
    ['run_timeout', 'upgrade_timeout'],
    ({ run_timeout, upgrade_timeout }) => {
      const minMs = 3 * upgrade_timeout + 120_000;
      if (run_timeout >= minMs) return undefined;
      return `expected at least 3 × upgrade_timeout + 2m, which is ${formatDuration(minMs)}, got ${formatDuration(run_timeout)}`;
    },
  ),
  rule<Readonly<{ token?: unknown; token_file?: unknown }>>(['token', 'token_file'], (config) =>
    config.token !== undefined && config.token_file !== undefined
      ? 'expected one of token and token_file, got both'
      : undefined,
  ),
  rule<Readonly<{ helper?: unknown; profiles?: unknown; publish: boolean }>>(
    ['helper', 'profiles', 'publish'],
    (config) =>
      (config.helper ?? config.profiles) === undefined && !config.publish
        ? 'is required: expected a command, unless profiles is set'
        : undefined,
  ),
  rule<Readonly<{ node_keys: NodeKeysMode; attestation: AttestationSettings }>>(
    ['attestation.tpm', 'attestation.tpm_ca', 'attestation.required', 'node_keys'],
    ({ node_keys: mode, attestation: { tpm, tpm_ca: ca, required } }) => {
      if (tpm !== undefined)
        return mode === 'off' ? 'needs node keys; set node_keys to optional or required' : undefined;
      return ca !== undefined || required
        ? 'is required if attestation.tpm_ca or attestation.required is set'
        : undefined;
    },
  ),
  rule<Readonly<{ publish: boolean; tls: { mode: string } }>>(['publish', 'tls.mode'], ({ publish, tls }) =>
    publish && tls.mode === 'insecure'
      ? 'needs TLS, because any caller could otherwise publish profiles; set tls.mode to required'
      : undefined,
  ),
  rule<Readonly<{ node_keys: NodeKeysMode; join: readonly unknown[] }>>(['join', 'node_keys'], (config) =>
    config.join.length > 0 && config.node_keys === 'off'
      ? 'needs node keys; set node_keys to optional or required'
      : undefined,
  ),
  rule<Readonly<{ node_keys: NodeKeysMode; empty_store: string }>>(['empty_store', 'node_keys'], (config) =>
    config.empty_store === 'closed' && config.node_keys === 'off'
      ? 'needs node keys; set node_keys to optional or required'
      : undefined,
  ),
  oneClusterUrl,
  rule<Cluster & { readonly leader_election: boolean }>(
    ['leader_election', 'cluster.url', 'cluster.url_file'],
    ({ leader_election: wanted, cluster }) =>
      wanted && cluster.url === undefined && cluster.url_file === undefined
        ? 'needs cluster.url: several provisioners coordinate through PostgreSQL; set cluster.url, or leave this out'
        : undefined,
  ),
  rule<Features & { readonly jwt_verify_cert?: unknown }>(
    ['jwt_verify_cert', 'features.jwt', 'features.ed25519'],
    ({ features, jwt_verify_cert: key }) => {
      if (key !== undefined || !needsTokens(features)) return undefined;
      const feature = features.jwt ? 'features.jwt' : 'features.ed25519, which turns features.jwt on,';
      return `is required: ${feature} needs the key that verifies provisioning tokens`;
    },
  ),
  rule<Features & Readonly<{ node_keys: NodeKeysMode; tls: { mode: string } }>>(
    ['node_keys', 'features.jwt', 'features.ed25519', 'tls.mode'],
    ({ node_keys: mode, features, tls }) => {
      if (mode === 'off') return undefined;
      if (tls.mode === 'insecure')
        return 'needs TLS, because a node key signs the certificate of each boot; set tls.mode to required';
      return needsTokens(features)
        ? undefined
        : 'needs features.jwt, because a node enrols with its token; turn it on';
    },
  ),
  rule<Features & { readonly jwt_signing_key?: unknown }>(
    ['jwt_signing_key', 'features.ed25519'],
    ({ features, jwt_signing_key: key }) =>
      features.ed25519 && key === undefined
        ? 'is required: features.ed25519 needs the key that signs server tokens'
        : undefined,
  ),
);

function needsTokens({ jwt, ed25519 }: Features['features']): boolean {
  return jwt || ed25519;
}

/** A pattern that does not compile would deny nothing. */
function checkDenyList(patterns: readonly string[], context: z.RefinementCtx): void {
  try {
    parseDenyList(patterns);
  } catch (error) {
    if (!(error instanceof DenyListError)) throw error;
    for (const { index, message } of error.problems) {
      context.addIssue({ code: 'custom', path: [index], message });
    }
  }
}

function checkAllowedName(pattern: string, context: z.RefinementCtx): void {
  const problem = allowedNameProblem(pattern);
  if (problem !== undefined) context.addIssue({ code: 'custom', message: `expected a glob, but ${problem}` });
}

/** Choria Provisioner settings that Slipway ignores. */
export const ignoredChoriaKeys: readonly string[] = [
  'broker_port',
  'broker_provisioning_password',
  'choria_insecure',
  'features.broker',
  'management',
  'rego_policy',
];

type Settings = Loaded<ReturnType<typeof loadSettings>['config']>['config'];

/** The settings, with the secrets resolved from `token` or `token_file`. */
export type ProvisionerConfig = Settings & {
  /** Provisioning secrets, newest first; empty if the site has none. */
  readonly tokens: readonly Secret[];
  /** The content of `digest_key_file`. */
  readonly digestKey?: Secret;
  /** Set if this provisioner is a member of a cluster. */
  readonly member?: MemberConfig;
  /** The path of the {@link pendingRestoreFolder}, if it exists. */
  readonly pendingRestore?: string;
};

/** The folder beside the configuration file in which `slipway restore` leaves a store for the provisioner to load. */
export const pendingRestoreFolder = 'pending-restore';

function loadSettings(source: ConfigSource) {
  return loadConfig({ schema: provisionerSchema, service: 'provisioner', source, ignoredChoriaKeys });
}

/**
 * Loads the provisioner's settings.
 *
 * @throws ConfigError with every problem
 */
export function loadProvisionerConfig(source: ConfigSource): Loaded<ProvisionerConfig> {
  const { config: settings, warnings } = loadSettings(source);
  const features = { ...settings.features, jwt: needsTokens(settings.features) };
  const member = memberConfigOf(settings.cluster);
  const digestKey = settings.digest_key_file && { digestKey: readDigestKeyFile(settings.digest_key_file) };
  const file = resolve(chooseFile(source, 'provisioner').path);
  checkSecretsDirectory(settings, file);
  const pendingRestore = resolve(file, '..', pendingRestoreFolder);
  const config = {
    ...settings,
    ...(settings.publish && { profiles: undefined }),
    ...(existsSync(pendingRestore) && { pendingRestore }),
    features,
    tokens: tokensOf(settings),
    ...digestKey,
    ...(member && { member }),
  };
  return {
    config,
    warnings: [...warnings, ...publishingWarnings(settings), ...warningsAbout(config, source.env)],
  };
}

/**
 * Loads only the settings that locate the provisioner's data. The others may be missing or invalid.
 *
 * @throws ConfigError
 */
export function loadStorageConfig(
  source: ConfigSource,
): Pick<ProvisionerConfig, 'site' | 'data_dir' | 'member'> {
  const unchecked = Object.fromEntries(Object.keys(fields).map((key) => [key, z.unknown().optional()]));
  const schema = z
    .object({ ...unchecked, site: fields.site, data_dir: fields.data_dir, cluster: fields.cluster })
    .check(oneClusterUrl);
  const { config } = loadConfig({ schema, service: 'provisioner', source, ignoredChoriaKeys });
  const member = memberConfigOf(config.cluster);
  return { site: config.site, data_dir: config.data_dir, ...(member && { member }) };
}

/** Loads the settings without reading the files that they name. @throws ConfigError */
export function loadSettingsOnly(source: ConfigSource): Settings {
  const { config } = loadSettings(source);
  checkSecretsDirectory(config, resolve(chooseFile(source, 'provisioner').path));
  return config;
}

/** Loads only the `certificates` settings. The others may be missing or invalid. @throws ConfigError */
export function loadCertificateSettings(source: ConfigSource): CertificateSettings {
  const unchecked = Object.fromEntries(Object.keys(fields).map((key) => [key, z.unknown().optional()]));
  const schema = z.object({ ...unchecked, certificates: fields.certificates });
  return loadConfig({ schema, service: 'provisioner', source, ignoredChoriaKeys }).config.certificates;
}

function tokensOf({ token, token_file: file }: Settings): readonly Secret[] {
  if (file === undefined) return token ?? [];
  try {
    return readTokenFile(file);
  } catch (error) {
    if (!(error instanceof TokenFileError)) throw error;
    const problem = { path: 'token_file', message: error.message };
    throw new ConfigError('the configuration of provisioner', [problem], { cause: error });
  }
}

function warningsAbout(config: ProvisionerConfig, env: ConfigSource['env']): string[] {
  const warnings = [
    ...insecureWarnings(config),
    ...clusterWarnings(config.cluster, config.member, env),
    ...webhookWarnings(config.webhooks),
    ...joinWarnings(config.join, env),
  ];
  for (const { name, url } of config.webhooks) {
    const proxy = proxyVariableFor(new URL(url.reveal()), env);
    if (proxy !== undefined) warnings.push(`${proxy} is ignored: the webhook ${name} connects directly`);
  }
  const { jwt, ed25519, pki, upgrades } = config.features;
  if (!jwt && !ed25519 && !pki) {
    warnings.push(
      'features.jwt, features.ed25519 and features.pki are all off: ANY MACHINE THAT REPORTS AS A NODE GETS A CONFIGURATION; ' +
        'allow only nodes to reach the discovery node listener',
    );
  }
  if (pki && !jwt) {
    warnings.push(
      'features.pki is on and features.jwt is off: nodes receive certificates without presenting a ' +
        'provisioning token; turn features.jwt on',
    );
  }
  const { ca_cert, ssh_ca_key, vault } = config.certificates;
  const hasAuthority = (ca_cert ?? ssh_ca_key ?? vault.url) !== undefined;
  if (hasAuthority && !jwt) {
    warnings.push(
      'certificates is set and features.jwt is off: nodes receive certificates without presenting a provisioning token; turn features.jwt on',
    );
  }
  if (config.tokens.length === 0) {
    warnings.push('token is not set: nodes that hold a provisioning secret will reject this provisioner');
  }
  if (config.confirm_timeout !== undefined && config.confirm_timeout < config.restart_splay) {
    warnings.push(
      'confirm_timeout is shorter than restart_splay: nodes that restart late are reported as CONFIRMATION_MISSED; ' +
        'increase confirm_timeout, or leave it out',
    );
  }
  if (
    config.reconnect_timeout >=
    (config.confirm_timeout ?? confirmTimeoutMs(config.interval, config.restart_splay))
  ) {
    warnings.push(
      'confirm_timeout is not longer than reconnect_timeout: a node that an update cuts off is reported as ' +
        'CONFIRMATION_MISSED until it has rolled back; increase confirm_timeout',
    );
  }
  const withoutEffect = (setting: string, feature: string) =>
    warnings.push(`${setting} has no effect: features.${feature} is off`);
  if (config.jwt_verify_cert !== undefined && !jwt) withoutEffect('jwt_verify_cert', 'jwt');
  if (config.revoked_tokens !== undefined && !jwt) withoutEffect('revoked_tokens', 'jwt');
  // With node keys, it also signs the limited tokens that admins request.
  if (config.jwt_signing_key !== undefined && !ed25519 && config.node_keys === 'off')
    withoutEffect('jwt_signing_key', 'ed25519');
  if (config.jwt_signing_token !== undefined && !ed25519) withoutEffect('jwt_signing_token', 'ed25519');
  if (config.cert_deny_list !== undefined && !pki && !hasAuthority) withoutEffect('cert_deny_list', 'pki');
  if (config.cert_deny_list?.length === 0 && (pki || hasAuthority))
    warnings.push(
      'cert_deny_list is empty, so no name is denied; remove it to get the default list, as in Choria',
    );
  if (config.upgrades_repository !== undefined && !upgrades) withoutEffect('upgrades_repository', 'upgrades');
  if (config.upgrades_optional && !upgrades) withoutEffect('upgrades_optional', 'upgrades');
  if (upgrades && config.upgrades_repository === undefined) {
    warnings.push(
      `features.upgrades is on and upgrades_repository is not set: every upgrade that the helper requests is refused${config.upgrades_optional ? ', and nodes are configured with their current release' : ''}; ` +
        'set upgrades_repository to the URL that nodes download releases from',
    );
  }
  return warnings;
}
