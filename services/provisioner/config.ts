// The provisioner's settings: schema, defaults, validation and warnings.

import { existsSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { dirname, resolve } from 'node:path';
import * as z from 'zod';
import {
  commonFields,
  insecureWarnings,
  jwtVerifyCertField,
  nodeNetworksField,
  revokedTokensField,
} from '../../shared/config/common.ts';
import { formatDuration } from '../../shared/config/durations.ts';
import {
  duration,
  enumOf,
  flag,
  hostPorts,
  listOf,
  oneOrList,
  path,
  secret,
  secretPath,
  text,
  wholeNumber,
} from '../../shared/config/fields.ts';
import { type ConfigSource, chooseFile, type Loaded, loadConfig } from '../../shared/config/load.ts';
import { rule } from '../../shared/config/rule.ts';
import { ConfigError } from '../../shared/config-error.ts';
import { isWithin } from '../../shared/model/file-rules.ts';
import { proxyVariableFor } from '../../shared/net/proxy-variables.ts';
import { defaultPorts } from '../../shared/net/typed-address.ts';
import type { Secret } from '../../shared/trust/secret.ts';
import { allowedNameProblem } from './content/csr/csr.ts';
import { DenyListError, defaultDenyPatterns, parseDenyList } from './content/csr/deny-list.ts';
import { CommandError, parseHelperCommand } from './content/helper/command.ts';
import { readTokenFile, TokenFileError } from './content/tokens/token-file.ts';
import { confirmTimeoutMs } from './cycle/confirmations.ts';
import type { AttestationSettings } from './identity/attestation/tpm-list.ts';
import type { CertificateSettings } from './model/certificate-settings.ts';
import { certificatesFields } from './settings/certificates.ts';
import {
  type ClusterSettings,
  clusterFields,
  clusterWarnings,
  type MemberConfig,
  memberConfigOf,
} from './settings/cluster.ts';
import {
  type EnrolmentSettings,
  enrolmentFields,
  enrolmentOf,
  needsTokens,
  type WrittenEnrolment,
} from './settings/enrolment.ts';
import { joinField, joinWarnings } from './settings/join.ts';
import { checkSecretsDirectory, publishingWarnings } from './settings/publishing.ts';
import { webhooksField, webhookWarnings } from './settings/webhooks.ts';
import { readDigestKeyFile } from './updates/deliveries/digest-key.ts';

export type { EnrolmentSettings };

/** The entries of `expiry_files`. @limit credentials A configuration error. */
const maxExpiryFiles = 100;
const defaultWorkers = 64;

const common = commonFields({ listen: '0.0.0.0:7420', monitorPort: 7421 });

const fields = {
  ...common,
  listen: common.listen.describe('The listener for operators and subscribers.'),
  discovery: hostPorts(defaultPorts.discovery).describe(
    'The `listen` address of a discovery service, or a list of them.',
  ),
  lifecycle_component: oneOrList(text('a component'))
    .default(['provision_mode_server'])
    .describe('The component, or list of components, whose nodes are provisioned.'),
  interval: duration({ min: '1s' })
    .prefault('1m')
    .describe(
      'The expected sighting interval. If a discovery service has a longer `interval`, the provisioner ' +
        'uses the longer one.',
    ),
  workers: wholeNumber(0)
    .transform((limit) => limit || defaultWorkers)
    .default(defaultWorkers)
    .describe('The limit on concurrent runs. 0 means the default, as in Choria.'),
  queue_limit: wholeNumber(1)
    .default(50_000)
    .describe('The limit on queued hosts. Excess hosts are dropped, and admitted at a later sighting.'),
  hold: duration()
    .prefault('60s')
    .describe(
      'The cooldown after a node is provisioned or shut down, which keeps late sightings from starting ' +
        'another run.',
    ),
  backoff_max: duration({ min: '1s' }).prefault('30m').describe('The longest backoff after failures.'),
  confirm_timeout: duration({ min: '1s' })
    .optional()
    .meta({
      description:
        'How long a node has to confirm its configuration after the run. With a long `restart_splay`, the ' +
        'default is extended so that the node still has at least half of the usual time after that delay.',
      defaultText: '`10m`, or twice the interval if that is longer',
    }),
  reconnect_timeout: duration({ max: '1h' })
    .refine((ms) => ms === 0 || ms >= 1_000, 'expected 0s, or at least 1s')
    .prefault('2m')
    .describe(
      "How long a node has to connect to discovery after an update's hooks, before it rolls back. `0s` " +
        'turns the check off, and any other value must be at least `1s`.',
    ),
  run_timeout: duration()
    .prefault('10m')
    .describe(
      'The time limit for a run, at least 3 × `upgrade_timeout` + `2m`. It excludes waits for a helper ' +
        'slot or signing credentials, and does not interrupt a run that has started to configure its ' +
        'node.',
    ),
  rpc_timeout: duration({ min: '10ms' })
    .prefault('10s')
    .describe('The timeout for each attempt of a node call, except Identify and UpdateRelease.'),
  identify_timeout: duration({ min: '10ms' })
    .prefault('2s')
    .describe(
      "The timeout for Identify, a run's first call, including the connection. Stalls of the " +
        'provisioner do not count.',
    ),
  upgrade_timeout: duration({ min: '1s' })
    .prefault('2m')
    .describe('The timeout for each of the three UpdateRelease attempts.'),
  restart_splay: duration({ max: '1h' })
    .prefault('1s')
    .describe('The longest random delay before a node restarts.'),
  max_inventory: wholeNumber(1024).default(4_194_304).describe('The largest accepted inventory, in bytes.'),
  node_networks: nodeNetworksField,
  profiles: path().optional().describe('The file of profiles, which are tried before the helper.'),
  publish: flag()
    .default(false)
    .describe(
      'Take the profiles from the revision that `slipway apply` has published, and ignore `profiles`. ' +
        'Needs TLS.',
    ),
  require_newer_commit: flag()
    .default(true)
    .describe(
      '`slipway apply --yes` also needs `--allow-older`, unless its checkout contains the commit of the ' +
        'current revision.',
    ),
  secrets_dir: secretPath()
    .optional()
    .describe(
      "The directory with the secrets of published profiles. It must not contain the provisioner's own " +
        'settings, keys or data.',
    ),
  node_discovery: hostPorts(defaultPorts.reports)
    .optional()
    .describe(
      'The addresses at which nodes reach discovery, for the user data that an admin creates with a context.',
    ),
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
    .optional()
    .describe(
      'The command and its arguments. Required unless `profiles` or `publish` is set. A relative path ' +
        'starts at the working directory, not at the configuration file. Quote a path with spaces twice: ' +
        '`\'"/opt/my site/helper"\'`.',
    ),
  helper_mode: enumOf(['exec', 'persistent'])
    .default('exec')
    .describe(
      '`exec` starts a process for each node. `persistent` reuses processes, with one request and one ' +
        'reply per line.',
    ),
  helper_timeout: duration({ min: '10ms' }).prefault('10s').describe('The time limit for one reply.'),
  helper_concurrency: wholeNumber(1)
    .default(2 * availableParallelism())
    .meta({
      description: 'The limit on concurrent helper processes.',
      defaultText: 'twice the cores',
    }),
  helper_breaker: wholeNumber(1, 1_000_000)
    .default(20)
    .describe(
      'The number of consecutive helper failures, across all nodes, that opens the circuit breaker. ' +
        'Hosts then stay queued until a probe run succeeds.',
    ),
  helper_dry_run: flag()
    .default(false)
    .describe(
      'Let `slipway plan` call the helper. Set it only if the helper has no side effects when its input ' +
        'has `dry_run`.',
    ),
  update_catch_up: duration({ max: '365d' })
    .prefault('30d')
    .describe(
      'How long after the start of a rollout an absent node still receives its update. `0s` turns this off.',
    ),
  keep_originals: flag()
    .default(true)
    .describe(
      'Agents keep the original of each file that they replace, and restore it when a configuration ' +
        'drops the file.',
    ),
  digest_key_file: secretPath()
    .optional()
    .meta({
      description:
        'A file with at least 32 random characters, the same on every member. It encrypts the stored ' +
        'secrets. It is also the key of the stored digests of delivered files, so that a copy of the ' +
        'store is not enough to guess a short secret. If you change the key, stored secrets count as ' +
        'missing, and plans list each node as unknown until its next update.',
      defaultText: 'a key in the store, for the digests',
    }),
  token: oneOrList(secret())
    .optional()
    .describe(
      "The provisioning secret, which is the `cht` claim of the nodes' token. During a rotation, a list " +
        'with the newest first.',
    ),
  token_file: secretPath()
    .optional()
    .describe('A file with one secret per line, as an alternative to `token`.'),
  jwt_verify_cert: jwtVerifyCertField,
  revoked_tokens: revokedTokensField,
  ca_statements: path()
    .optional()
    .describe(
      'The file of CA statements to send to enrolled nodes. If the file becomes invalid, the previous ' +
        'content stays in use.',
    ),
  expiry_files: listOf(path())
    .max(maxExpiryFiles, `expected at most ${maxExpiryFiles} files`)
    .default([])
    .describe(
      'Further files, each with PEM certificates or a JWT, whose expiry is reported. They are read ' +
        'every 5 s. A missing file is ignored, and one without read permission is logged once as ' +
        '`expiry_file_unreadable`.',
    ),
  ...enrolmentFields,
  backup_within: duration({ max: '365d' })
    .prefault('2d')
    .describe(
      'How soon a backup must follow a binding, a retirement, a revision or a stored secret, before the ' +
        'site reports a problem. `0s` turns the check off.',
    ),
  attestation: z
    .object({
      tpm: path().optional().describe('A CSV file that lists the TPM of each name. Needs `node_keys`.'),
      tpm_ca: path()
        .optional()
        .describe(
          "The file with the TPM manufacturers' CA certificates. If this is set, each TPM key in " +
            '`attestation.tpm` needs a certificate from one of these CAs, unless its row sets ' +
            '`skip_tpm_ca`.',
        ),
      required: flag().default(false).describe('Refuse to bind a name that `attestation.tpm` does not list.'),
    })
    .prefault({}),
  join: joinField.describe(
    'The rules under which machines enrol with a JWT from their cloud or another issuer. Needs `node_keys`.',
  ),
  jwt_signing_key: secretPath()
    .optional()
    .describe(
      'The file with the key that signs server tokens: an ed25519 seed in hex, or PEM (ed25519, or RSA ' +
        'of at least 2048 bits). Required for `features.ed25519`. If it matches `jwt_verify_cert`, it ' +
        'also signs the tokens that admins request.',
    ),
  jwt_signing_token: secretPath()
    .optional()
    .describe(
      'The file with the token that the organisation issued to the signing key. Set it if ' +
        "`jwt_signing_key` is not the organisation's own key. No server token outlives this token.",
    ),
  server_jwt_validity: duration({ min: '1m' })
    .prefault('1y')
    .describe('The lifetime of a server token if the helper sets no `server_claims.exp`.'),
  cert_deny_list: listOf(z.string())
    .superRefine(checkDenyList)
    .transform((patterns) => (patterns.length === 0 ? undefined : patterns))
    .optional()
    .meta({
      description:
        'RE2 expressions. A CSR or an issued certificate is denied if one matches any part of a requested name. ' +
        `A list that is not empty replaces the default: \`${defaultDenyPatterns.join('`, `')}\`.`,
      defaultText: "Choria's user names",
    }),
  cert_allowed_names: listOf(text('a pattern such as *.example.net').superRefine(checkAllowedName))
    .default([])
    .describe(
      "Globs for the DNS names that a CSR may request besides the node's identity. `['*']` allows any name, " +
        "also another node's. `cert_deny_list` takes precedence.",
    ),
  certificates: certificatesFields,
  features: z
    .object({
      jwt: flag()
        .default(true)
        .describe('Require a valid provisioning token, and pass its claims to the helper.'),
      ed25519: flag()
        .default(false)
        .describe(
          'Have each node generate an ed25519 key, and issue a server token for it. Turns `features.jwt` on.',
        ),
      pki: flag().default(false).describe('Have each node generate a key and a CSR for the helper to sign.'),
      upgrades: flag()
        .default(false)
        .describe(
          'Upgrade a node to the version that its profile or the helper names in `upgrade`, before configuring it.',
        ),
      files: flag()
        .default(false)
        .describe(
          'Let the helper return `files` and `directories` to install. Raises the limit on its output ' +
            'from 8 MiB to 32 MiB. Profiles do not need it.',
        ),
    })
    .prefault({}),
  upgrades_repository: text('a URL, on one line', /^[^\r\n]+$/)
    .optional()
    .describe(
      'The URL from which nodes download releases, passed to them unchanged. Without it, every upgrade ' +
        'is refused.',
    ),
  upgrades_optional: flag()
    .default(false)
    .describe('Configure a node even if its upgrade fails or is refused.'),
  leader_election: flag()
    .default(false)
    .describe(
      "Accepted for Choria's files if `cluster.url` is set. It has no effect, because all members are active.",
    ),
  cluster: clusterFields,
  data_dir: secretPath()
    .default('/var/lib/slipway')
    .describe(
      'The directory for the stored state, created if missing. It must be writable, and used by only ' +
        'one provisioner.',
    ),
  events: z
    .object({
      max_count: wholeNumber(1_000)
        .default(1_000_000)
        .describe('The number of events that the event log retains.'),
      max_age: duration({ min: '1m' }).prefault('7d').describe('How long the event log retains an event.'),
    })
    .prefault({}),
  records: z
    .object({
      max_count: wholeNumber(1_000)
        .default(200_000)
        .describe(
          'The limit on node records, and separately on bindings. If there are too many records, the ' +
            'oldest are deleted, starting with nodes that were never confirmed. If the bindings reach the ' +
            'limit, new names fail with `BINDINGS_LIMIT`.',
        ),
    })
    .prefault({}),
  webhooks: webhooksField.describe('The HTTP receivers of events.'),
  external_alerts: flag()
    .default(false)
    .describe(
      "Declares that alerts on the metrics report the site's problems, so that `slipway config check` " +
        'recommends no webhook.',
    ),
};

type Features = Readonly<{ features: { jwt: boolean; ed25519: boolean; pki: boolean } }>;
type Cluster = Readonly<{ cluster: ClusterSettings }>;

/** The settings from which the value of `node_keys` follows. */
const nodeKeysPaths = ['node_keys', 'features.jwt', 'features.ed25519', 'tls.mode'] as const;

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
  rule<WrittenEnrolment & { readonly attestation: AttestationSettings }>(
    ['attestation.tpm', 'attestation.tpm_ca', 'attestation.required', ...nodeKeysPaths],
    (config) => {
      const { tpm, tpm_ca: ca, required } = config.attestation;
      if (tpm !== undefined) return demandNodeKeys(config);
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
  rule<WrittenEnrolment & { readonly join: readonly unknown[] }>(['join', ...nodeKeysPaths], (config) =>
    config.join.length > 0 ? demandNodeKeys(config) : undefined,
  ),
  rule<WrittenEnrolment>(['empty_store', ...nodeKeysPaths], (config) =>
    config.empty_store === 'closed' ? demandNodeKeys(config) : undefined,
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
      const turnedOn = features.ed25519 ? 'features.jwt and features.ed25519' : 'features.jwt';
      return `is required: set it to the key that verifies provisioning tokens, or set ${turnedOn} to false to configure any machine without a token`;
    },
  ),
  rule<WrittenEnrolment>(nodeKeysPaths, ({ node_keys: mode, features, tls }) => {
    if (mode === undefined || mode === 'off') return undefined;
    if (tls.mode === 'insecure')
      return 'needs TLS, because a node key signs the certificate of each boot; set tls.mode to required';
    return needsTokens(features)
      ? undefined
      : 'needs features.jwt, because a node enrols with its token; turn it on';
  }),
  rule<Features & { readonly jwt_signing_key?: unknown }>(
    ['jwt_signing_key', 'features.ed25519'],
    ({ features, jwt_signing_key: key }) =>
      features.ed25519 && key === undefined
        ? 'is required: features.ed25519 needs the key that signs server tokens'
        : undefined,
  ),
);

function demandNodeKeys(config: WrittenEnrolment): string | undefined {
  if (enrolmentOf(config).node_keys !== 'off') return undefined;
  return config.node_keys === 'off'
    ? 'needs node keys; set node_keys to optional or required'
    : 'needs node keys, which need TLS and features.jwt; turn both on';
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

type Settings = Readonly<ReturnType<typeof loadSettings>['config']>;

/** The settings, with the secrets resolved from `token` or `token_file`. */
export type ProvisionerConfig = Settings & {
  /** Provisioning secrets, newest first; empty if the site has none. */
  readonly tokens: readonly Secret[];
  /** The content of `digest_key_file`. */
  readonly digestKey?: Secret | undefined;
  /** Set if this provisioner is a member of a cluster. */
  readonly member?: MemberConfig;
  /** The path of the {@link pendingRestoreFolder}, if it exists. */
  readonly pendingRestore?: string;
  /** The directory of the configuration file, if `data_dir` is inside it. */
  readonly siteDirectory?: string;
};

/** The folder beside the configuration file in which `slipway restore` leaves a store for the provisioner to load. */
export const pendingRestoreFolder = 'pending-restore';

function loadSettings(source: ConfigSource) {
  const { config, warnings } = loadConfig({
    schema: provisionerSchema,
    service: 'provisioner',
    source,
    ignoredChoriaKeys,
  });
  return { config: { ...config, ...enrolmentOf(config) }, warnings };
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
    ...(isWithin(settings.data_dir, dirname(file)) && { siteDirectory: dirname(file) }),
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

/** Returns `node_keys` and `empty_store` for unvalidated settings. An invalid setting counts as left out. */
export function readEnrolmentSettings(settings: object): EnrolmentSettings {
  const schema = z.object({
    node_keys: fields.node_keys.catch(undefined),
    empty_store: fields.empty_store.catch(undefined),
    features: fields.features.catch(fields.features.parse({})),
    tls: z.object({ mode: z.string() }).catch({ mode: 'required' }),
  });
  return enrolmentOf(schema.parse(settings));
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
