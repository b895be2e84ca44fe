// Keeps the output of a failed hook on the node if the hook may have read a secret, or has printed a private key.
//
// A service's hook may have read a secret if a file with one is below the service's old or new paths, or below no
// service's paths. The node's own hooks may have read every file. For example, if only /etc/db has a secret, the output
// of `db` and of hooks.check stays on the node. That of `nginx` is masked and reported, unless it quotes a line from
// the secret's file.

import { readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { messageOf } from '../../../shared/errors.ts';
import { replaceFileSync } from '../../../shared/files/replace-file.ts';
import { withRegularFile } from '../../../shared/files/safe-fs.ts';
import { readOrEmpty, readTextFile } from '../../../shared/files/text-file.ts';
import { withheldPrefix } from '../../../shared/masking/failure-message.ts';
import { isWithin } from '../../../shared/model/file-rules.ts';
import { lastBytes } from '../../../shared/text.ts';
import { readJournal } from './journal.ts';
import { lstatIfExists } from './paths.ts';
import { resolvableDirectories } from './write-policy.ts';

interface Settings {
  readonly state_dir: string;
  readonly services: Readonly<Record<string, { readonly paths: readonly string[] }>>;
  /** The node's identity if it is managed, so that an admin of its site can fetch the output. */
  readonly managedIdentity: string | undefined;
}

/** A hook's own log is not enough, because the rollback can run the same hook again. */
const failureLogName = 'hook-failures.log';
const hookLogPattern = /^(?:service-[\w-]+\.)?(?:activate|check|rollback|deactivate|upgrade)\.log$/;
/** The withheld hook output that a node keeps. @limit agent The oldest output is dropped. */
const maxLogBytes = 64 * 1_024;
/** Shorter lines, such as a keyword, occur in any output. */
const minQuotedLength = 8;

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
    const isPrivate = (each: string) => mayRead(settings, service, each) || quotesFile(failure, each);
    if (!failure.includes('PRIVATE KEY-----') && !pathsWithSecrets(settings.state_dir).some(isPrivate))
      return undefined;
    replaceFileSync(
      path,
      lastBytes(`${readOrEmpty(path)}${new Date(now).toISOString()} ${failure}\n`, maxLogBytes),
    );
    const { managedIdentity } = settings;
    const advice = managedIdentity
      ? `. An admin can read it with "slipway hook-output ${managedIdentity}"`
      : '';
    return `${withheldPrefix}, so it stays on the node, in ${path}${advice}`;
  } catch (error) {
    return `${withheldPrefix}, and cannot be saved in ${path}: ${messageOf(error)}`;
  }
}

/** Returns the files that may hold a secret, or did so in the latest activation. @throws as `readJournal` does */
export function pathsWithSecrets(stateDir: string): string[] {
  const journal = readJournal(stateDir);
  return [journal.secret_paths, journal.new_secret_paths, journal.private_paths].flatMap(
    (list) => list ?? [],
  );
}

/**
 * Returns the failures that {@link withholdOutput} has kept, or empty text if there are none.
 *
 * @throws Error if the log cannot be read, or is larger than the agent writes it
 */
export function readWithheldOutput(stateDir: string): string {
  const path = join(stateDir, failureLogName);
  return lstatIfExists(path) === undefined ? '' : readTextFile(path, maxLogBytes, { regularOnly: true });
}

/** Removes the output of a former node's hooks from the state directory. */
export function removeHookLogs(stateDir: string): void {
  for (const name of readdirSync(stateDir))
    if (name === failureLogName || hookLogPattern.test(name)) rmSync(join(stateDir, name), { force: true });
}

/** A file outside every service's paths counts for all services. */
function mayRead({ services }: Settings, service: string | undefined, path: string): boolean {
  const owners = Object.entries(services)
    .filter(([, { paths }]) => resolvableDirectories(paths).some((directory) => isWithin(path, directory)))
    .map(([name]) => name);
  return service === undefined || owners.length === 0 || owners.includes(service);
}

/** One service's configuration can include a file of another, so its check can quote a line from there. */
function quotesFile(output: string, path: string): boolean {
  if (lstatIfExists(path)?.isFile() !== true) return false;
  const text = withRegularFile(path, (descriptor) => readFileSync(descriptor, 'utf8'));
  // The output is cut to its end, so it can hold only part of a long line.
  return hasLineOf(output, text) || hasLineOf(text, output);
}

function hasLineOf(text: string, source: string): boolean {
  return source
    .split('\n')
    .map((line) => line.trim())
    .some((line) => line.length >= minQuotedLength && text.includes(line));
}
