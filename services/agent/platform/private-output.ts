// Keeps the output of a failed hook on the node if the hook may have read a secret.

import { join } from 'node:path';
import { messageOf } from '../../../shared/errors.js';
import { replaceFile } from '../../../shared/files/safe-fs.js';
import { readOrEmpty } from '../../../shared/files/text-file.js';
import { lastBytes } from './hook-output.js';
import { readJournal } from './journal.js';
import { isWithin } from './paths.js';
import { resolvableDirectories } from './write-policy.js';

interface Settings {
  readonly state_dir: string;
  readonly services: Readonly<Record<string, { readonly paths: readonly string[] }>>;
}

/** A hook's own log is not enough, because the rollback can run the same hook again. */
export const failureLogName = 'hook-failures.log';
const maxLogBytes = 64 * 1_024;

/**
 * Appends the failure to the node's log if it must not be reported.
 *
 * @param service undefined for the node's own hooks
 * @param now Unix milliseconds
 * @returns the text to report in place of the output, or undefined if the output may be reported
 */
export function withholdOutput(
  settings: Settings,
  service: string | undefined,
  failure: string,
  now: number,
): string | undefined {
  const path = join(settings.state_dir, failureLogName);
  try {
    if (!mayReadSecret(settings, service)) return undefined;
    replaceFile(
      path,
      lastBytes(`${readOrEmpty(path)}${new Date(now).toISOString()} ${failure}\n`, maxLogBytes),
    );
    return `The output may contain a secret, so it stays on the node, in ${path}`;
  } catch (error) {
    return `The output may contain a secret, and cannot be saved in ${path}: ${messageOf(error)}`;
  }
}

/** Any service may use a file that belongs to none. */
function mayReadSecret({ state_dir: stateDir, services }: Settings, service: string | undefined): boolean {
  return (readJournal(stateDir).secret_paths ?? []).some((path) => {
    const owners = Object.entries(services)
      .filter(([, { paths }]) => resolvableDirectories(paths).some((directory) => isWithin(path, directory)))
      .map(([name]) => name);
    return service === undefined || owners.length === 0 || owners.includes(service);
  });
}
