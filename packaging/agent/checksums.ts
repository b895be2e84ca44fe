// Maintains the checksum file of a directory of agent packages.

import { createHash } from 'node:crypto';
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { parseChecksums } from '../../cli/files/checksum-list.ts';
import { writeAtomically } from '../../cli/files/write.ts';
import { checksumFile, parsePackageName } from '../../shared/agent/package-name.ts';
import { readOrEmpty } from '../../shared/files/text-file.ts';

/**
 * Lists every agent package in the directory, whichever build wrote it, and keeps the lines about other files.
 *
 * @returns the file's path
 */
export async function writeChecksums(directory: string): Promise<string> {
  const path = resolve(directory, checksumFile);
  let listed: string;
  // A concurrent build may add a package after the listing, and write the file before this build does.
  do {
    listed = packageTimes(directory);
    const lines = [...otherLines(readOrEmpty(path)), ...packageLines(directory)];
    await writeAtomically({ path, text: `${lines.join('\n')}\n`, isPrivate: false }, true);
  } while (packageTimes(directory) !== listed);
  return path;
}

/** Returns the hash in lower-case hexadecimal. */
export function sha256(content: Uint8Array): string {
  return createHash('sha256').update(content).digest('hex');
}

/** Returns text that changes whenever a package is added, replaced or removed. */
function packageTimes(directory: string): string {
  const times = packagesIn(directory).map((name) => [name, statSync(join(directory, name)).mtimeMs]);
  return JSON.stringify(times);
}

function packageLines(directory: string): string[] {
  return packagesIn(directory).map((name) => {
    const content = readFileSync(join(directory, name));
    return `${sha256(content)}  ${name}`;
  });
}

function otherLines(text: string): string[] {
  const lines = text.split(/[\r\n]/).filter((line) => line !== '');
  return lines.filter((line) => !listsAgentPackage(line));
}

function listsAgentPackage(line: string): boolean {
  return parseChecksums(line).some(({ path }) => isAgentPackage(path));
}

function packagesIn(directory: string): string[] {
  return readdirSync(directory).filter(isAgentPackage).toSorted();
}

function isAgentPackage(fileName: string): boolean {
  return parsePackageName(fileName) !== undefined;
}
