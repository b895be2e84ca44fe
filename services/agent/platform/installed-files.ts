// Reads the files that the agent has installed, which anything on the machine may have replaced since.

import { hash } from 'node:crypto';
import { constants, open } from 'node:fs/promises';
import { buffer } from 'node:stream/consumers';
import { isMissing } from '../../../shared/agent/state/missing.ts';
import { versionOf } from '../../../shared/files/file-version.ts';

/** No configuration has more content. */
const maxBytes = 20 * 2 ** 20;

/** Implements `Platform.hashFile`. It reads a file again only if its metadata has changed. */
export class FileHashes {
  readonly #cache = new Map<string, { readonly version: string; readonly sha256: string }>();

  async of(path: string): Promise<string | undefined> {
    const version = await versionOf(path);
    const cached = this.#cache.get(path);
    if (cached?.version === version) return cached.sha256;
    const content = await read(path);
    if (content === 'UNREADABLE') return undefined;
    const sha256 = content === 'MISSING' ? '' : hash('sha256', content);
    if (version !== '') this.#cache.set(path, { version, sha256 });
    return sha256;
  }

  clear(): void {
    this.#cache.clear();
  }
}

/** Implements `Platform.readCredentialFile`. */
export async function readCredentialFile(path: string): Promise<string | undefined> {
  const content = await read(path);
  if (content === 'UNREADABLE') return undefined;
  return content === 'MISSING' ? '' : content.toString();
}

/** Anything but a regular file of a possible size counts as missing. A pipe must not block the agent. */
async function read(path: string): Promise<Buffer | 'MISSING' | 'UNREADABLE'> {
  try {
    await using file = await open(path, constants.O_RDONLY | constants.O_NONBLOCK);
    const stats = await file.stat();
    if (!stats.isFile() || stats.size > maxBytes) return 'MISSING';
    return await buffer(file.createReadStream({ autoClose: false, end: stats.size }));
  } catch (error) {
    return isMissing(error) ? 'MISSING' : 'UNREADABLE';
  }
}
