// Reads the static targets from the configuration and from files. Files are reread for every cycle, and an
// unusable file or invalid line does not affect other targets.

import { messageOf } from '../../../shared/errors.ts';
import { maxFileBytes, readTextFileAsync } from '../../../shared/files/text-file.ts';
import { tryNormaliseAddress } from '../../../shared/net/typed-address.ts';
import { parseTargetList, type TargetList } from './target-list.ts';

export type ReadText = (path: string) => Promise<string>;

export const readTargetFile: ReadText = (path) => readTextFileAsync(path, maxFileBytes.targets);

/** Called once when a problem appears, and not again while it persists. */
export type WarningHandler = (problem: string) => void;

export class Targets {
  readonly #addresses: readonly string[];
  readonly #paths: readonly string[];
  readonly #readText: ReadText;
  readonly #onWarning: WarningHandler;
  /** The last usable content of each file. */
  readonly #files = new Map<string, TargetList & { readonly text: string }>();
  #warnings: ReadonlySet<string> = new Set();

  /** @param sources each is host:port or the path of a file */
  constructor(sources: readonly string[], readText: ReadText, onWarning: WarningHandler) {
    this.#addresses = sources.filter((source) => !isFile(source));
    this.#paths = sources.filter(isFile);
    this.#readText = readText;
    this.#onWarning = onWarning;
  }

  /** Returns all targets without duplicates. An unusable file keeps its previous targets. */
  async read(): Promise<readonly string[]> {
    const problems = new Set<string>();
    for (const path of this.#paths) {
      try {
        const text = await this.#readText(path);
        const previous = this.#files.get(path);
        const list = previous?.text === text ? previous : { text, ...parseTargetList(text) };
        this.#files.set(path, list);
        for (const warning of list.warnings) problems.add(`${path}, ${warning}`);
      } catch (error) {
        problems.add(`${path}: ${messageOf(error)}`);
      }
    }
    for (const problem of problems) if (!this.#warnings.has(problem)) this.#onWarning(problem);
    this.#warnings = problems;
    return [...new Set([...this.#addresses, ...[...this.#files.values()].flatMap(({ targets }) => targets)])];
  }
}

/** Any source that is not a valid host:port is treated as a file path. Loading the settings adds default ports. */
export function isFile(source: string): boolean {
  return tryNormaliseAddress(source) !== source;
}
