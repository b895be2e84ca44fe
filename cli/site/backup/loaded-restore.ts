// Removes a compose site's pending restore once a later backup exists. The container cannot delete it, and would load it
// into a new volume, which would then pass for the site's current store.

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { pendingRestoreFolder } from '../../../services/provisioner/config.ts';
import { pendingFiles } from '../../../services/provisioner/offline/restore.ts';
import { ignoreErrors, messageOf } from '../../../shared/errors.ts';
import { maxFileBytes, readTextFile } from '../../../shared/files/text-file.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import type { Terminal } from '../../terminal.ts';
import { siteFile } from '../layout.ts';

/** @param loadedIds the restores that the provisioner has loaded */
export function removeLoadedRestore(
  site: string,
  loadedIds: readonly string[],
  { err }: Pick<Terminal, 'err'>,
): void {
  const folder = siteFile(site, pendingRestoreFolder);
  const request = join(folder, pendingFiles.request);
  const id = ignoreErrors(() => String(JSON.parse(readTextFile(request, maxFileBytes.configuration)).id));
  if (id === undefined || !loadedIds.includes(id)) return;
  try {
    rmSync(folder, { recursive: true });
  } catch (error) {
    err(
      `warning: delete ${printable(folder)}, which has an outdated store: ${printable(messageOf(error))}\n`,
    );
  }
}
