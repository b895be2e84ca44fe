// Reads and writes the activation journal, from which an interrupted activation or rollback is resumed.

import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import * as z from 'zod';
import { serviceHooks } from '../../../shared/agent/services/change.ts';
import { outcomes } from '../../../shared/agent/services/step.ts';
import { type ManagedServices, storedSettingsSchema } from '../../../shared/agent/state/managed-settings.ts';
import { errorCode, messageOf } from '../../../shared/errors.ts';
import { replaceFileSync } from '../../../shared/files/replace-file.ts';
import { activationCauseSchema } from '../../../shared/model/activation-failure.ts';
import { attributeNames } from '../../../shared/model/attribute-resets.ts';
import { serviceProblems } from '../../../shared/model/installation.ts';
import { StartError } from '../../../shared/process/start-error.ts';

/** A file as it was before Slipway first replaced it. */
const originalSchema = z.object({
  path: z.string(),
  sha256: z.string(),
  size: z.int(),
  mode: z.int(),
  uid: z.int().optional(),
  gid: z.int().optional(),
});

/** An attribute that Slipway has set. */
const overrideSchema = z.object({
  /** A directory's path ends with a slash. */
  path: z.string(),
  attribute: z.enum(attributeNames),
  value: z.int(),
  /** DEFAULT if Slipway created the path with the attribute. UNKNOWN if it was set under a journal without `overrides`. */
  earlier: z.union([z.int(), z.enum(['DEFAULT', 'UNKNOWN'])]),
  /** Set if the group's bits in the earlier mode were the mask of an ACL. */
  had_acl: z.literal(true).optional(),
  /** Set if the last profile did not list the path. */
  is_dropped: z.literal(true).optional(),
});

const transactionSchema = z.object({
  run_id: z.string(),
  /**
   * PREPARING: backups and temporary files are being written, directories are being set up, and no file has been replaced.
   * INSTALLING: the temporary files are being renamed over their targets.
   * ACTIVATED: the files are in place and hooks.activate may have been started.
   */
  phase: z.enum(['PREPARING', 'INSTALLING', 'ACTIVATED']),
  /** Why the activation failed. It may be missing after a failure if the disk was full. */
  failure: z.string().optional(),
  failure_cause: activationCauseSchema,
  /** The configuration's files in order, then the files to restore and to remove. The index names the backup. */
  changes: z.array(
    z.object({
      path: z.string(),
      action: z.enum(['CREATE', 'REPLACE', 'REMOVE']),
      /** Set if the change restores this original. */
      original: originalSchema.optional(),
    }),
  ),
  /** The originals that the transaction has saved. Known from INSTALLING on. */
  originals: z.array(originalSchema).optional(),
  /** The journal's overrides after the commit. */
  overrides: z.array(overrideSchema).optional(),
  /** The attributes that return to their earlier values. */
  resets: z.array(overrideSchema).optional(),
  /** The directories that the transaction creates, parents first. */
  directories: z.array(z.string()),
  /** The existing directories that the configuration declares or resets, with their previous attributes. */
  adjusted: z.array(z.object({ path: z.string(), mode: z.int(), uid: z.int(), gid: z.int() })).default([]),
  /** Slipway's own files that become directories, and the reverse. They are renamed until the transaction ends. */
  displaced: z.array(z.string()).default([]),
  /** The services to activate, in a transaction that an agent of 0.6.0 or older has stored. Only older-run.ts reads it. */
  services: z.array(z.string()).optional(),
});

const stepsSchema = z.array(
  z.object({
    service: z.string(),
    hook: z.enum([...serviceHooks, 'probe']),
    result: z.object({ outcome: z.enum(outcomes), message: z.string().optional() }).optional(),
  }),
);

/** The input of the plan for the services, and the steps that have started. */
const hookRunSchema = z.object({
  run_id: z.string(),
  /** Identifies the start of the machine in which the files were installed. */
  machine_start: z.string(),
  /** Likewise, for the latest step that has started. */
  step_machine_start: z.string().optional(),
  /** The files below the services' paths. */
  files: z.array(
    z.object({
      path: z.string(),
      existed: z.boolean(),
      wasDelivered: z.boolean(),
      isDelivered: z.boolean(),
      isChanged: z.boolean(),
    }),
  ),
  vacant_paths: z.array(z.string()),
  /** The state of systemd's units before the first hook. */
  units: z.record(z.string(), z.string()).optional(),
  steps: stepsSchema,
  /** Set once the files are restored. */
  rollback: z
    .object({ has_rebooted: z.boolean(), changed_units: z.array(z.string()).optional(), steps: stepsSchema })
    .optional(),
});

/** The progress of the hooks in a journal that an agent of 0.6.0 or older has stored. Only older-run.ts reads it. */
const olderProgressSchema = z.object({
  /** The services that the latest activation drops, and whose hook it has started. */
  stopped_services: z.array(z.string()).optional(),
  /** The run whose rollback hook is due or running. */
  restoring: z.string().optional(),
  /** The service whose rollback hook is running. If unset, `restoring` refers to hooks.rollback. */
  restoring_service: z.string().optional(),
  /** The services whose rollback hook has not been started yet. */
  services_to_restore: z.array(z.string()).optional(),
  /** The hooks that are left to try while the node is cut off after the rollback. */
  undo_steps: z.array(z.looseObject({ service: z.string() })).optional(),
});

/** The machine on which a node last ran. An unset mark is unknown. See copied-disk.ts. */
const machineSchema = z.object({
  identity: z.string(),
  machine_id: z.string().optional(),
  firmware_uuid: z.string().optional(),
  /** The host name, which is empty if it was a placeholder, and those that /etc/hostname had for the next boot. */
  host_names: z.array(z.string()).optional(),
});

const journalSchema = z.object({
  format: z.literal(1),
  /** Installed files that did not exist before Slipway wrote them. Only these are ever removed. */
  created: z.array(z.string()),
  /** Installed files that existed before. One is removed only if it is a credential of another node. */
  replaced: z.array(z.string()).optional(),
  /** The originals of installed files. Unset in a journal that was stored before agents kept originals. */
  originals: z.array(originalSchema).optional(),
  /** The attributes that Slipway has set and not reset. Unset in a journal that was stored before agents listed them. */
  overrides: z.array(overrideSchema).optional(),
  /** The files that hold a secret. */
  secret_paths: z.array(z.string()).optional(),
  /** The files with a secret in the latest activation, even if it is in progress or was rolled back. */
  new_secret_paths: z.array(z.string()).optional(),
  /** A helper's files that others cannot read, including those of the latest activation and dropped ones. */
  private_paths: z.array(z.string()).optional(),
  /** Set from when the node's name changes until the former node's credentials are removed. */
  renamed: z.boolean().optional(),
  /** The host names that activations have given the machine. They do not change the node's name. */
  delivered_names: z.array(z.string()).optional(),
  /** The machine's IDs, and its host name, FQDN and static names, before an activation that has not ended yet. */
  names_before: z.object({ machine: z.string(), names: z.array(z.string()) }).optional(),
  /** Directories that Slipway created. One is removed only if a file takes its place. */
  created_directories: z.array(z.string()).optional(),
  /** The machine ID at the last successful activation. It also shows that the node has been configured. */
  machine_id: z.string().optional(),
  /** Unset in a journal that an agent of 0.6.0 or older has stored. */
  machine: machineSchema.optional(),
  /** True once an activation has succeeded on this machine. */
  has_activated: z.boolean().default(false),
  /** The kind of the last activation's run. Unset if that run provisioned the node. */
  run_kind: z.enum(['update', 'renewal']).optional(),
  /** Set if the last activation needs a new connection to the site. */
  reconnect_timeout_ms: z.number().optional(),
  /** The progress of the hooks, from INSTALLING until the commit or the end of the rollback. */
  hook_run: hookRunSchema.optional(),
  ...olderProgressSchema.shape,
  /** The services that have lost a former node's credential, and whose hook has not been started yet. */
  services_to_deactivate: z.array(z.string()).optional(),
  /** The former node's stopped or failed services. The next configuration starts those that it has a file for. */
  services_to_start: z.array(z.string()).optional(),
  /** The installed settings of a managed agent. They also apply while the node is in provisioning mode. */
  managed: storedSettingsSchema.optional(),
  /** The discovery addresses in a managed agent's own settings at its last start. */
  own_discovery: z.array(z.string()).optional(),
  /** The settings of the latest activation, even if it is in progress or was rolled back. */
  new_managed: storedSettingsSchema.optional(),
  /** Only in a journal that an agent of 0.4.0 has stored: the site's former services in `services_to_deactivate`. */
  dropped_services: z.custom<ManagedServices>().optional(),
  /** The services with an unresolved problem, oldest first. */
  unstopped_services: z
    .array(
      z.object({
        name: z.string(),
        run_id: z.string(),
        message: z.string(),
        problem: z.enum(serviceProblems).optional().catch(undefined),
      }),
    )
    .optional(),
  transaction: transactionSchema.optional(),
});

export type Original = z.output<typeof originalSchema>;
export type Override = z.output<typeof overrideSchema>;
export type MachineRecord = z.output<typeof machineSchema>;
export type HookRun = z.output<typeof hookRunSchema>;
export type OlderProgress = z.output<typeof olderProgressSchema>;
export type Transaction = z.output<typeof transactionSchema>;
export type Journal = Omit<z.output<typeof journalSchema>, 'format'>;

/** The journal of an activation in progress. */
export interface JournalAccess {
  read(): Journal;
  /** Changes the journal durably. @throws file system errors */
  record(changes: Partial<Journal>): void;
}

function journalPath(stateDir: string): string {
  return join(stateDir, 'activation.json');
}

/** @throws StartError if the journal is damaged or unreadable */
export function readJournal(stateDir: string): Journal {
  const path = journalPath(stateDir);
  try {
    const journal = journalSchema.parse(JSON.parse(readFileSync(path, 'utf8')));
    // If a stored journal has no `created_directories`, those that hold Slipway's files count as its own.
    return { created_directories: [...new Set(journal.created.flatMap(ancestors))], ...journal };
  } catch (cause) {
    if (errorCode(cause) === 'ENOENT') return { created: [], has_activated: false };
    const reason = cause instanceof z.ZodError ? z.prettifyError(cause) : messageOf(cause);
    const advice =
      'restore it, or delete it to keep the installed files as they are (a managed node then uses the discovery addresses in its own settings, and needs "slipway update --force")';
    throw new StartError(`${path} is damaged or from a newer version; ${advice}: ${reason}`, { cause });
  }
}

function ancestors(path: string): string[] {
  const parent = dirname(path);
  return parent === dirname(parent) ? [] : [parent, ...ancestors(parent)];
}

/** Replaces the journal atomically and durably. */
export function writeJournal(stateDir: string, journal: Journal): void {
  replaceFileSync(journalPath(stateDir), `${JSON.stringify({ format: 1, ...journal }, null, 1)}\n`);
}
