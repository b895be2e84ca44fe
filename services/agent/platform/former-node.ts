// Removes the credentials of a disk's former node, and stops the services that use them. The journal is written before
// each hook, so that it runs at most once, even if it reboots the machine.

import { findService, hasHook, owns, type Service } from '../../../shared/agent/services/change.ts';
import type { Logger } from '../../../shared/telemetry/logger.ts';
import { removeDeliveredCredentials } from './delivered-credentials.ts';
import type { HookRunner } from './hook-runner.ts';
import type { Journal, JournalAccess } from './journal.ts';
import { remainingOverrides } from './overrides.ts';
import { lstatIfExists } from './paths.ts';
import { removeHookLogs } from './private-output.ts';
import { nodeService, type OwnServices, servicesOf } from './service.ts';
import type { Directories } from './write-policy.ts';

export interface FormerNodeOptions {
  readonly directories: Directories;
  readonly services: OwnServices;
  readonly runner: HookRunner;
  readonly log: Logger;
}

/**
 * Does nothing unless the node's name has changed. A service keeps a key in memory after its file is removed, so a hook
 * must stop or restart it.
 *
 * @throws the signal's reason; file system errors
 */
export async function retireFormerNode(journal: JournalAccess, options: FormerNodeOptions): Promise<void> {
  if (journal.read().renamed) await removeCredentials(journal, options);
  const { services_to_deactivate: names = [] } = journal.read();
  const due = knownServices(journal.read(), options.services).filter(({ name }) => names.includes(name));
  for (const [index, service] of due.entries()) {
    const later = due.slice(index + 1).map(({ name }) => name);
    journal.record(
      later.length > 0
        ? { services_to_deactivate: later }
        : { services_to_deactivate: undefined, dropped_services: undefined },
    );
    await options.runner.stopFormer(service);
  }
}

async function removeCredentials(access: JournalAccess, options: FormerNodeOptions): Promise<void> {
  const { directories, services, runner, log } = options;
  const journal = access.read();
  const paths = removeDeliveredCredentials(journal, directories, (err) =>
    log.error(
      { event: 'original_not_restored', err },
      "a private file of this disk's former node stays in place",
    ),
  );
  removeHookLogs(directories.state_dir);
  const affected = knownServices(journal, services).filter((service) =>
    paths.some((path) => owns(service, path)),
  );
  const due = [...new Set([...(journal.services_to_deactivate ?? []), ...affected.map(({ name }) => name)])];
  const failed = (journal.unstopped_services ?? []).map(({ name }) => name);
  // A restored file belongs to the machine again.
  const restored = paths.filter((path) => lstatIfExists(path) !== undefined);
  const { originals, overrides, replaced, secret_paths: secretPaths, private_paths: privatePaths } = journal;
  access.record({
    originals: originals?.filter(({ path }) => !restored.includes(path)),
    replaced: replaced?.filter((path) => !restored.includes(path)),
    secret_paths: secretPaths?.filter((path) => !restored.includes(path)),
    private_paths: privatePaths?.filter((path) => !restored.includes(path)),
    overrides: overrides && remainingOverrides(overrides, restored),
    renamed: undefined,
    has_activated: false,
    services_to_deactivate: due.length === 0 ? undefined : due,
    services_to_start: [...new Set([...(journal.services_to_start ?? []), ...due, ...failed])],
    unstopped_services: undefined,
  });
  if (!journal.has_activated && paths.length === 0) return;
  log.warn({ event: 'credentials_removed', paths }, "removed the credentials of this disk's former node");
  const node = nodeService(services);
  if (paths.length > 0 || hasHook(node, 'deactivate')) await runner.stopFormer(node);
}

/** Returns the installed services, and those that only an earlier or a failed activation has defined. */
function knownServices(journal: Journal, own: OwnServices): Service[] {
  const installed = servicesOf(own, journal.managed);
  const others = servicesOf(own, {
    services: { ...journal.new_managed?.services, ...journal.dropped_services },
  });
  return [...installed, ...others.filter(({ name }) => findService(installed, name) === undefined)];
}
