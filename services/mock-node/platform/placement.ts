// Installs and removes the files of a configuration in a mock node's directory. A certificate is removed
// before its key is replaced, so a crash never leaves a certificate beside the wrong key.

import { basename, dirname, join } from 'node:path';
import type { Files } from '../../../shared/agent/state/files.ts';
import {
  certificateName,
  configurationEntries,
  csrFile,
  csrKeyFile,
  privateKeyName,
  sslFolder,
  stagedPath,
  stagingDirectory,
} from '../../../shared/agent/state/layout.ts';
import type {
  CommittedConfiguration,
  ManifestFile,
  PendingUpdate,
} from '../../../shared/agent/state/node-state.ts';
import { isHelperFile } from './helper-files.ts';

export class Placement {
  readonly #directory: string;
  readonly #files: Files;

  /** @param directory the node's directory */
  constructor(directory: string, files: Files) {
    this.#directory = directory;
    this.#files = files;
  }

  /** Returns true if an interrupted start has already moved one of the update's files or keys into place. */
  async hasBegun({ staging, files, keys }: PendingUpdate): Promise<boolean> {
    const staged = await this.#files.list(stagingDirectory(this.#directory, staging));
    return staged.length < files.length + keys.length;
  }

  /**
   * Moves a committed configuration's files into place. After a crash, the next start repeats this safely.
   */
  async install(
    { staging, files, directories = [], replaces }: CommittedConfiguration,
    keepsOthers = false,
  ): Promise<void> {
    // A file that is no longer staged was already moved by an interrupted start.
    const staged = new Set(await this.#files.list(stagingDirectory(this.#directory, staging)));
    // A new file may take the name of an old folder. Clear the old files unless a new one has been moved in.
    if (!keepsOthers && staged.has(String(files.findIndex(isHelperFile)))) {
      // Other folders stay, as on a real node.
      for (const path of new Set([...replaces, ...files.map((file) => file.path)]))
        if (isHelperFile({ path })) await this.#files.remove(join(this.#directory, path));
    }
    const folders = new Set([this.#directory]);
    for (const [index, { path }] of files.entries()) {
      const to = join(this.#directory, path);
      if (!folders.has(dirname(to))) await this.#files.makeDirectory(dirname(to));
      folders.add(dirname(to));
      if (!staged.has(String(index))) continue;
      if (isPrivateKey({ path })) {
        // The existing certificate belongs to the previous key.
        await this.#files.remove(join(dirname(to), certificateName));
      }
      await this.#files.rename(stagedPath(this.#directory, staging, index), to);
    }
    for (const { path } of directories) await this.#files.makeDirectory(join(this.#directory, path));
    for (const folder of folders) await this.#files.sync(folder);
  }

  /**
   * Removes the files of earlier and withdrawn configurations. Keeps the node's own CSR and its key, unless
   * the new configuration contains a key.
   *
   * @param configuration the installed or committed configuration; if it is withdrawn, its files are removed
   *   too
   * @param present the names in the node's directory
   */
  async removeAllBut(
    configuration: CommittedConfiguration | undefined,
    present: readonly string[],
  ): Promise<void> {
    const { status, files = [], directories = [], replaces = [] } = configuration ?? {};
    const kept = status === 'WITHDRAWN' ? [] : [...files, ...directories].map(({ path }) => path);
    if (!(status === 'COMMITTED' && containsKey(files)) && (await this.#hasCsr(present))) {
      kept.push(csrKeyFile, csrFile);
    }
    const keptNames = new Set(kept.flatMap((path) => [path, ...parentFolders(path)]));
    // Removes in reverse order of installation, so that a certificate is removed before its key.
    for (const path of [...replaces, ...files.map((file) => file.path)].reverse()) {
      if (!keptNames.has(path)) await this.#files.remove(join(this.#directory, path));
    }
    for (const entry of configurationEntries) {
      if (!present.includes(entry) || kept.includes(entry)) continue;
      const folder = join(this.#directory, entry);
      const names = await this.#files.list(folder);
      // Sorting also puts certificate.pem before private.pem.
      const extra = names.filter((name) => !keptNames.has(`${entry}/${name}`)).sort();
      if (extra.length === names.length) await this.#files.remove(folder);
      else for (const name of extra) await this.#files.remove(join(folder, name));
    }
  }

  async #hasCsr(present: readonly string[]): Promise<boolean> {
    if (!present.includes(sslFolder)) return false;
    return (await this.#files.list(join(this.#directory, sslFolder))).includes(basename(csrFile));
  }
}

function containsKey(files: readonly ManifestFile[]): boolean {
  return files.some(isPrivateKey);
}

function isPrivateKey(file: Pick<ManifestFile, 'path'>): boolean {
  return basename(file.path) === privateKeyName && !isHelperFile(file);
}

/** Returns the parent folders of a relative path. */
function parentFolders(path: string): string[] {
  const names = path.split('/').slice(0, -1);
  return names.map((_, depth) => names.slice(0, depth + 1).join('/'));
}
