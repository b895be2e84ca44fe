// Chooses between the backup's `digest_key_file` and that of the site that a restore replaces, and reports each change.

import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Progress } from '../../../services/provisioner/offline/restore.ts';
import { fitOfKey } from '../../../services/provisioner/offline/secrets-key.ts';
import type { Secret } from '../../../shared/trust/secret.ts';
import { archivePaths } from '../backup/archive.ts';
import { findKeyFile } from '../secrets-key.ts';

export interface KeyChoice {
  readonly site: string;
  /** The directory with the unpacked archive, whose site has yet to be adapted. */
  readonly staging: string;
  /** The site's path when the backup was taken. */
  readonly from: string;
  readonly progress: Progress;
}

/**
 * Gives the staged site the replaced site's key if the backup's secrets need that one.
 *
 * @returns a warning unless the restored site has the backup's key, and no other key is replaced
 */
export async function keepSecretsKey({
  site,
  staging,
  from,
  progress,
}: KeyChoice): Promise<string | undefined> {
  const own = findKeyFile(site);
  const backup = findKeyFile(join(staging, archivePaths.site), from);
  const isMissing = backup?.isInSite === true && backup.key === undefined;
  const missing =
    'the backup lacks the file of digest_key_file, so the provisioner does not start until you provide it';
  if (own?.key === undefined) return isMissing ? missing : undefined;
  if (backup?.key?.equals(own.key)) return undefined;
  const replaced = `the restored site does not use the key in ${own.path}. The replaced store's secrets need that key, so keep it with the replaced data`;
  if (!backup?.isInSite) return replaced;

  const tryKey = (key: Secret) =>
    fitOfKey(join(staging, archivePaths.store), key, progress.step('Checking the key of the secrets'));
  const ownFit = await tryKey(own.key);
  if (backup.key === undefined && ownFit.isForeign) return `${missing}. Also, ${replaced}`;
  if (backup.key !== undefined) {
    const backupFit = await tryKey(backup.key);
    const ownKeyDecryptsMore = ownFit.fitting > backupFit.fitting;
    if (!ownKeyDecryptsMore) return replaced;
  }
  mkdirSync(dirname(backup.path), { recursive: true });
  rmSync(backup.path, { force: true });
  writeFileSync(backup.path, `${own.key.reveal()}\n`, { mode: 0o600 });
  return `kept the key in ${own.path}, because the backup lacks the key that its store needs`;
}
