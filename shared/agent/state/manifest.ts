// Encodes and decodes state/manifest.json, the JSON form of NodeState.

import * as z from 'zod';
import { activationCauseSchema } from '../../model/activation-failure.ts';
import { parseIdentity, parseRunId } from '../../model/identity.ts';
import { credentialKinds } from '../../model/installation.ts';
import { Secret } from '../../trust/secret.ts';
import { storedSettingsSchema } from './managed-settings.ts';
import type { CommittedConfiguration, KnownSecrets, NodeState, StoredLockHolder } from './node-state.ts';

/** The manifest is corrupt or has an unknown format. */
class ManifestError extends Error {
  override readonly name = 'ManifestError';
}

const identity = z.string().transform((text, context) => {
  const parsed = parseIdentity(text);
  if (parsed !== undefined) return parsed;
  context.addIssue('is not a valid identity');
  return z.NEVER;
});

const runId = z.string().transform((text, context) => {
  const parsed = parseRunId(text);
  if (parsed !== undefined) return parsed;
  context.addIssue('is not a valid run ID');
  return z.NEVER;
});

/** Octal, as for chmod: `0600`. */
const mode = z
  .string()
  .regex(/^[0-7]{4}$/)
  .transform((text) => Number.parseInt(text, 8));

const digest = z.string().regex(/^(?:[0-9a-f]{64})?$/);

const lockHolder = z.object({
  site: z.string(),
  // A decimal string, because a JSON number cannot represent every int64.
  fence: z.string().regex(/^\d{1,19}$/),
  run_id: runId,
  last_call_at: z.number(),
});

const entry = z.object({
  path: z.string(),
  mode: mode.optional(),
  uid: z.int().optional(),
  gid: z.int().optional(),
});

const configurationSchema = z.object({
  digest,
  run_id: runId,
  status: z.enum(['COMMITTED', 'INSTALLED', 'WITHDRAWN']),
  staging: z.string(),
  files: z.array(entry.extend({ sha256: digest })),
  directories: z.array(entry).optional(),
  replaces: z.array(z.string()).default([]),
  links: z.array(z.string()).optional(),
  secret_paths: z.array(z.string()).optional(),
  private_paths: z.array(z.string()).optional(),
  keep_originals: z.literal(true).optional(),
  reset_attributes: z.literal(true).optional(),
  managed: storedSettingsSchema.optional(),
  enables_provisioning: z.literal(true).optional(),
  credentials: z.object({ issued_at: z.number(), renew_at: z.number(), expires_at: z.number() }).nullish(),
  update_run_id: runId.optional(),
  configuration_id: runId.optional(),
  credential_files: z
    .array(
      z.object({
        kind: z.enum(credentialKinds),
        path: z.string(),
        terms: z.string().optional(),
        named: z
          .object({ name: z.string(), keyPath: z.string(), caPath: z.string(), authority: z.string() })
          .optional(),
        issued_at: z.number().optional(),
      }),
    )
    .optional(),
});

const schema = z.object({
  format: z.literal(1),
  identity,
  configurations: z.int().nonnegative(),
  configuration: configurationSchema.optional(),
  pending: configurationSchema
    .extend({
      kind: z.enum(['update', 'renewal']),
      keys: z.array(z.string()),
      reconnect_timeout_ms: z.number().optional(),
    })
    .optional(),
  // The defaults cover stored manifests that lack these keys.
  release: z.string().optional(),
  upgraded: z.boolean().default(false),
  hold: lockHolder.optional(),
  former_holds: z.array(lockHolder).default([]),
  activation_failure: z
    .object({
      run_id: runId,
      message: z.string(),
      rollback_failed: z.boolean().optional(),
      cause: activationCauseSchema,
    })
    .optional(),
  known_secrets: z
    .object({
      values: z.array(z.object({ name: z.string(), value: z.string() })),
      is_complete: z.boolean(),
      latest: z.object({ run_id: runId, names: z.array(z.string()).readonly().optional() }).optional(),
    })
    .optional(),
  runs: z.array(
    z.object({
      run_id: runId,
      stage: z.enum([
        'KEYED',
        'CONFIGURED',
        'RESTARTING',
        'UPGRADING',
        'UPGRADED',
        'STOPPING',
        'CONFIRMED',
        'FAILED',
      ]),
      configuration_digest: digest,
      updated_at: z.number(),
    }),
  ),
});

export function encodeManifest(state: NodeState): string {
  const { configuration, pending, activationFailure: failure } = state;
  const manifest: z.input<typeof schema> = {
    format: 1,
    identity: state.identity,
    configurations: state.configurations,
    configuration: configuration && encodeConfiguration(configuration),
    pending: pending && {
      ...encodeConfiguration(pending),
      kind: pending.kind,
      keys: [...pending.keys],
      reconnect_timeout_ms: pending.reconnectTimeoutMs,
    },
    release: state.release,
    upgraded: state.upgraded,
    hold: state.lockHolder && encodeLockHolder(state.lockHolder),
    former_holds: state.formerLockHolders.map(encodeLockHolder),
    activation_failure: failure && {
      run_id: failure.runId,
      message: failure.message,
      rollback_failed: failure.rollbackFailed,
      cause: failure.cause,
    },
    known_secrets: state.knownSecrets && encodeKnownSecrets(state.knownSecrets),
    runs: state.runs.map((run) => ({
      run_id: run.runId,
      stage: run.stage,
      configuration_digest: run.configurationDigest,
      updated_at: run.updatedAt,
    })),
  };
  return `${JSON.stringify(manifest, null, 1)}\n`;
}

/** @throws ManifestError if the text is not a valid manifest */
export function decodeManifest(text: string): NodeState {
  const parsed = schema.safeParse(parseJson(text));
  if (!parsed.success) throw new ManifestError(z.prettifyError(parsed.error));
  const { configuration, pending, runs, activation_failure: failure, ...manifest } = parsed.data;
  return {
    identity: manifest.identity,
    configurations: manifest.configurations,
    configuration: configuration && decodeConfiguration(configuration),
    pending: pending && {
      ...decodeConfiguration(pending),
      kind: pending.kind,
      keys: pending.keys,
      reconnectTimeoutMs: pending.reconnect_timeout_ms,
    },
    release: manifest.release,
    upgraded: manifest.upgraded,
    lockHolder: manifest.hold && decodeLockHolder(manifest.hold),
    formerLockHolders: manifest.former_holds.map(decodeLockHolder),
    activationFailure: failure && {
      runId: failure.run_id,
      message: failure.message,
      rollbackFailed: failure.rollback_failed,
      cause: failure.cause,
    },
    knownSecrets: manifest.known_secrets && decodeKnownSecrets(manifest.known_secrets),
    runs: runs.map((run) => ({
      runId: run.run_id,
      stage: run.stage,
      configurationDigest: run.configuration_digest,
      updatedAt: run.updated_at,
    })),
  };
}

function encodeConfiguration(configuration: CommittedConfiguration): z.input<typeof configurationSchema> {
  const { credentials: times } = configuration;
  return {
    digest: configuration.digest,
    run_id: configuration.runId,
    status: configuration.status,
    staging: configuration.staging,
    files: configuration.files.map((file) => ({ ...file, mode: formatMode(file.mode) })),
    directories: configuration.directories?.map((each) => ({ ...each, mode: formatMode(each.mode) })),
    replaces: [...configuration.replaces],
    links: configuration.links && [...configuration.links],
    secret_paths: configuration.secretPaths && [...configuration.secretPaths],
    private_paths: configuration.privatePaths && [...configuration.privatePaths],
    keep_originals: configuration.keepOriginals,
    reset_attributes: configuration.resetAttributes,
    managed: configuration.managed,
    enables_provisioning: configuration.enablesProvisioning,
    credentials: times && { issued_at: times.issuedAt, renew_at: times.renewAt, expires_at: times.expiresAt },
    update_run_id: configuration.updateRunId,
    configuration_id: configuration.configurationId,
    credential_files: configuration.credentialFiles?.map(({ issuedAt, ...file }) => ({
      ...file,
      issued_at: issuedAt,
    })),
  };
}

function decodeConfiguration(configuration: z.output<typeof configurationSchema>): CommittedConfiguration {
  const { credentials: times } = configuration;
  return {
    digest: configuration.digest,
    runId: configuration.run_id,
    status: configuration.status,
    staging: configuration.staging,
    files: configuration.files.map((file) => ({ ...file, mode: file.mode })),
    directories: configuration.directories?.map((each) => ({ ...each, mode: each.mode })),
    replaces: configuration.replaces,
    links: configuration.links,
    secretPaths: configuration.secret_paths,
    privatePaths: configuration.private_paths,
    keepOriginals: configuration.keep_originals,
    resetAttributes: configuration.reset_attributes,
    managed: configuration.managed,
    enablesProvisioning: configuration.enables_provisioning,
    credentials: times && { issuedAt: times.issued_at, renewAt: times.renew_at, expiresAt: times.expires_at },
    updateRunId: configuration.update_run_id,
    configurationId: configuration.configuration_id,
    credentialFiles: configuration.credential_files?.map(({ issued_at, ...file }) => ({
      ...file,
      issuedAt: issued_at,
    })),
  };
}

type StoredSecrets = NonNullable<z.output<typeof schema>['known_secrets']>;

function encodeKnownSecrets({ values, isComplete, latest }: KnownSecrets): StoredSecrets {
  return {
    values: values.map(({ name, value }) => ({ name, value: value.reveal() })),
    is_complete: isComplete,
    latest: latest && { run_id: latest.runId, names: latest.names },
  };
}

function decodeKnownSecrets({ values, is_complete: isComplete, latest }: StoredSecrets): KnownSecrets {
  return {
    values: values.map(({ name, value }) => ({ name, value: new Secret(value) })),
    isComplete,
    latest: latest && { runId: latest.run_id, names: latest.names },
  };
}

function encodeLockHolder(holder: StoredLockHolder): z.input<typeof lockHolder> {
  return {
    site: holder.site,
    fence: holder.fence.toString(),
    run_id: holder.runId,
    last_call_at: holder.lastCallAt,
  };
}

function decodeLockHolder(holder: z.output<typeof lockHolder>): StoredLockHolder {
  return {
    site: holder.site,
    fence: BigInt(holder.fence),
    runId: holder.run_id,
    lastCallAt: holder.last_call_at,
  };
}

function formatMode(bits: number | undefined): string | undefined {
  return bits === undefined ? undefined : bits.toString(8).padStart(4, '0');
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch (cause) {
    throw new ManifestError('the manifest is not JSON', { cause });
  }
}
