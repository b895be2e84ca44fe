// Writes the file that shows that a site has had a store. It lies outside data_dir, so that it outlasts the store.

import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';

export const runMarkerFile = 'has-run.txt';

const text = 'This site has run. If its store is missing, commands treat it as lost, and not as new.\n';

/** Never rejects: the file may exist, and a directory that the provisioner cannot write has no store of its own. */
export async function markAsRun(siteDirectory: string): Promise<void> {
  await writeFile(join(siteDirectory, runMarkerFile), text, { flag: 'wx' }).catch(() => {});
}
