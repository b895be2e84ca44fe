// Reads the static targets from the configuration and from files. Files are reread for every cycle, and an
// unreadable file or invalid line does not affect other targets.

import { maxFileBytes, readTextFileAsync } from '../../../shared/files/text-file.js';
import { AddressError, parseHostPort } from '../../../shared/net/addresses.js';

export type ReadText = (path: string) => Promise<string>;

export const readTargetFile: ReadText = (path) => readTextFileAsync(path, maxFileBytes.targets);

/** Called once when a problem appears, and not again while it persists. */
export type WarningHandler = (problem: string) => void;

export class Targets {
  readonly #addresses: readonly string[];
  readonly #paths: readonly string[];
  readonly #readText: ReadText;
  readonly #onWarning: WarningHandler;
  /** The targets from the last successful read of each file. */
  readonly #files = new Map<string, readonly string[]>();
  #warnings: ReadonlySet<string> = new Set();

  /** @param sources each is host:port or the path of a file */
  constructor(sources: readonly string[], readText: ReadText, onWarning: WarningHandler) {
    this.#addresses = sources.filter((source) => !isFile(source));
    this.#paths = sources.filter(isFile);
    this.#readText = readText;
    this.#onWarning = onWarning;
  }

  /** Returns all targets without duplicates. An unreadable file keeps its previous targets. */
  async read(): Promise<readonly string[]> {
    const problems = new Set<string>();
    for (const path of this.#paths) {
      try {
        this.#files.set(path, parseTargets(await this.#readText(path), path, problems));
      } catch (error) {
        problems.add(`${path}: ${error instanceof Error ? error.message : String(error)}`);
      }
    }
    for (const problem of problems) if (!this.#warnings.has(problem)) this.#onWarning(problem);
    this.#warnings = problems;
    return [...new Set([...this.#addresses, ...[...this.#files.values()].flat()])];
  }
}

/** Parses one target per line. Blank lines and `#` comments are ignored. */
function parseTargets(text: string, path: string, problems: Set<string>): readonly string[] {
  const targets: string[] = [];
  for (const [index, line] of text.split('\n').entries()) {
    const target = line.replace(/#.*/, '').trim();
    if (target === '') continue;
    const problem = targetProblem(target);
    if (problem === undefined) targets.push(target);
    else problems.add(`${path}, line ${index + 1}: ${problem}`);
  }
  return targets;
}

/** Any source that is not a valid host:port is treated as a file path. */
export function isFile(source: string): boolean {
  return targetProblem(source) !== undefined;
}

/** Returns a description of the problem, or undefined if the text is a valid target. */
function targetProblem(text: string): string | undefined {
  try {
    return parseHostPort(text).port === 0 ? `${JSON.stringify(text)} has port 0` : undefined;
  } catch (error) {
    if (error instanceof AddressError) return error.message;
    throw error;
  }
}
