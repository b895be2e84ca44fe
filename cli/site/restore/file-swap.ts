// Moves staged files into a site's directory, keeps those that they replace, and can undo both. Existing directories
// stay in place, because they may be mount points.

import {
  chmodSync,
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  renameSync,
  rmdirSync,
  statSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { syncFolder } from '../../../shared/files/replace-file.ts';
import { copyOwner } from '../../files/write.ts';

/** A file system commits concurrent syncs together. */
const maxConcurrentSyncs = 64;

export class FileSwap {
  readonly #site: string;
  readonly #aside: string;
  readonly #undo: (() => void)[] = [];

  /** @param aside receives the replaced files, and is created on demand */
  constructor(site: string, aside: string) {
    this.#site = site;
    this.#aside = aside;
  }

  /** Creates a directory and its parents, unless it exists. */
  makeDirectory(path: string, mode: number): void {
    if (existsSync(path)) return;
    this.makeDirectory(dirname(path), mode);
    mkdirSync(path);
    this.#undo.push(() => readdirSync(path).length === 0 && rmdirSync(path));
    chmodSync(path, mode);
  }

  /** Moves an entry of the site aside, if it exists. */
  remove(name: string): void {
    if (lstatSync(join(this.#site, name), { throwIfNoEntry: false }) === undefined) return;
    const kept = join(this.#aside, name);
    this.makeDirectory(dirname(kept), 0o700);
    // The files of a directory may have been moved before it.
    this.#move(join(this.#site, name), existsSync(kept) ? `${kept}.rest` : kept);
  }

  /** Gives each staged entry the owner of the one that it replaces, or else of its directory. Call it before any move. */
  adoptOwners(staged: string, name = ''): void {
    const [entry, old] = [join(staged, name), join(this.#site, name)];
    copyOwner(existsSync(old) ? old : dirname(entry), entry);
    if (statSync(entry).isDirectory())
      for (const child of readdirSync(entry)) this.adoptOwners(staged, join(name, child));
  }

  /** Durably moves an entry of `staged` into the site. It never writes through a link. */
  async install(staged: string, name = ''): Promise<void> {
    const installed: string[] = [];
    this.#place(staged, name, installed);
    for (let start = 0; start < installed.length; start += maxConcurrentSyncs)
      await Promise.all(installed.slice(start, start + maxConcurrentSyncs).map(syncFolder));
  }

  undo(): void {
    for (const step of this.#undo.splice(0).reverse()) step();
  }

  /** @param installed receives the new path of each entry */
  #place(staged: string, name: string, installed: string[]): void {
    const [from, to] = [join(staged, name), join(this.#site, name)];
    const stats = statSync(from);
    if (stats.isDirectory()) {
      if (name !== '' && !lstatSync(to, { throwIfNoEntry: false })?.isDirectory()) this.remove(name);
      if (!existsSync(to)) {
        this.makeDirectory(to, stats.mode);
        copyOwner(from, to);
      }
      for (const child of readdirSync(from)) this.#place(staged, join(name, child), installed);
    } else {
      this.remove(name);
      this.#move(from, to);
    }
    installed.push(to);
  }

  #move(from: string, to: string): void {
    renameSync(from, to);
    this.#undo.push(() => renameSync(to, from));
  }
}
