// Maintains the checksum file of a directory of agent packages.

import { createHash } from 'node:crypto';
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { writeAtomically } from '../../cli/files/write.js';
import { checksumFile, parsePackageName } from '../../shared/agent/package-name.js';
import { readOrEmpty } from '../../shared/files/text-file.js';

/**
 * Lists every agent package in the directory, whichever build wrote it, and keeps the lines about other files.
 *
 * @returns the file's path
 */
export async function writeChecksums(directory: string): Promise<string> {
  const path = resolve(directory, checksumFile);
  const packages = () => readdirSync(directory).filter(parsePackageName).toSorted();
  const snapshot = () => String(packages().map((name) => [name, statSync(join(directory, name)).mtimeMs]));
  // A concurrent build may add a package after the listing, and write the file before this build does.
  for (let listed = ''; listed !== snapshot(); ) {
    listed = snapshot();
    const others = readOrEmpty(path)
      .split('\n')
      .filter(
        (line) => line !== '' && parsePackageName(line.slice(66).trim().replace(/^\.\//, '')) === undefined,
      );
    const lines = packages().map((name) => `${sha256(readFileSync(join(directory, name)))}  ${name}`);
    await writeAtomically({ path, text: `${[...others, ...lines].join('\n')}\n`, isPrivate: false }, true);
  }
  return path;
}

export function sha256(content: Uint8Array): string {
  return createHash('sha256').update(content).digest('hex');
}
