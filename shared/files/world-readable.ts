// Warns about secret files that every local user can read.

import { unwatchFile, watchFile } from 'node:fs';
import { stat } from 'node:fs/promises';

interface WarningLog {
  warn(fields: { event: string }, message: string): void;
}

/**
 * Ignores a missing or inaccessible file, which the code that reads it reports.
 *
 * @param setting the setting that names the file, for the warning
 */
export async function warnIfWorldReadable(setting: string, path: string, log: WarningLog): Promise<void> {
  const mode = await stat(path).then(
    (stats) => stats.mode,
    () => 0,
  );
  if ((mode & 0o004) === 0) return;
  log.warn(
    { event: 'file_world_readable' },
    `${setting}: ${path} is readable by every user of this machine; restrict it with: chmod o-rwx ${path}`,
  );
}

/** Repeats the check whenever the file changes. Returns a function that stops watching. */
export function watchWorldReadable(setting: string, path: string, log: WarningLog): () => void {
  const check = () => void warnIfWorldReadable(setting, path, log);
  watchFile(path, { interval: 1000, persistent: false }, check);
  return () => unwatchFile(path, check);
}
