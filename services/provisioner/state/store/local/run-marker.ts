// Writes the file that shows that a site has had a store. It lies outside data_dir, so that it outlasts the store.

import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';

export const runMarkerFile = 'has-run.txt';

const text =
  'This site has run. If its store is missing, it counts as lost, and not as new. Keep this file.\n';

/** Returns true if this call has created the file. Never rejects, because the directory may be read-only. */
export async function markAsRun(siteDirectory: string): Promise<boolean> {
  return await writeFile(join(siteDirectory, runMarkerFile), text, { flag: 'wx', flush: true }).then(
    () => true,
    () => false,
  );
}
