// Records the ID of the secrets' key in the site's marker file. Applying the Secrets overwrites the cluster's key, which
// may be the last copy, and neither the cluster nor its store can be read from here.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { keyIdOf } from '../../../services/provisioner/offline/secrets-key.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { CommandError } from '../../command-error.ts';
import { writeAtomically } from '../../files/write.ts';
import { sitePaths } from '../file-table.ts';
import { findKeyFile } from '../secrets-key.ts';

const label = 'digest_key_file:';
const recordPattern = new RegExp(`^${label} (\\w+)\\s*`, 'm');

/** Records the key that the site has now. @param original as for {@link findKeyFile} */
export async function recordKey(site: string, original: string = site): Promise<void> {
  const path = join(site, sitePaths.kubernetesMarker);
  const rest = readFileSync(path, 'utf8').replace(recordPattern, '').trimEnd();
  const text = `${rest}\n${label} ${currentId(site, original)}\n`;
  await writeAtomically({ path, text, isPrivate: false }, true);
}

/** @throws CommandError if the Secrets would have another key than the recorded one */
export function assertRecordedKey(site: string, warn: (message: string) => void): void {
  const path = join(site, sitePaths.kubernetesMarker);
  const [, recorded] = recordPattern.exec(readFileSync(path, 'utf8')) ?? [];
  const current = currentId(site, site);
  if (recorded === current) return;
  if (recorded === undefined) {
    warn(
      `${path} does not record the key of the stored secrets, so a wrong digest_key_file would replace the cluster's. If the file is right, pass --accept-key once`,
    );
    return;
  }
  throw new CommandError(
    `digest_key_file has changed (from ${recorded} to ${current}), and the stored secrets need the key that ${printable(path)} records. Nothing was printed. ` +
      "Put the file back, from a backup or from the provisioner's Secret in the cluster. To replace the cluster's key, pass --accept-key.",
  );
}

/** The Secrets hold no file from outside the site. */
function currentId(site: string, original: string): string {
  const file = findKeyFile(site, original);
  return file?.isInSite && file.key !== undefined ? keyIdOf(file.key) : 'none';
}
