// Decides which paths a configuration may write to.

import { isWithin } from '../../../shared/model/file-rules.ts';
import { canonicalPath } from './paths.ts';

export interface Directories {
  readonly config_dir: string;
  readonly state_dir: string;
  readonly allowed_paths: readonly string[];
  readonly services?: Readonly<Record<string, { readonly paths: readonly string[] }>>;
}

/** Returns the directories that the agent may write, as the settings name them. */
export function allowedDirectories({ config_dir, allowed_paths, services = {} }: Directories): string[] {
  return [config_dir, ...allowed_paths, ...Object.values(services).flatMap(({ paths }) => paths)];
}

/** Resolves symbolic links. An entry that cannot be resolved is left out, and does not affect the others. */
export function resolvableDirectories(directories: readonly string[]): string[] {
  return directories.flatMap((directory) => {
    try {
      return [canonicalPath(directory)];
    } catch {
      return [];
    }
  });
}

/** Resolves the directories when it is constructed, so an instance should serve one operation. */
export class WritePolicy {
  readonly #allowed: readonly string[];
  readonly #stateDir: string;

  constructor(directories: Directories) {
    this.#stateDir = canonicalPath(directories.state_dir);
    this.#allowed = resolvableDirectories(allowedDirectories(directories));
  }

  /**
   * Resolves the symbolic links in an absolute path and returns the result.
   *
   * @throws Error if the result may not be written, with a message that explains why
   */
  resolve(path: string): string {
    const target = canonicalPath(path);
    const subject = target === path ? path : `${path} resolves to ${target}, which`;
    if (isWithin(target, this.#stateDir)) throw new Error(`${subject} is inside the agent's state_dir`);
    if (!this.#allowed.some((directory) => isWithin(target, directory))) {
      throw new Error(
        `${subject} is outside config_dir and allowed_paths in the agent's configuration, and belongs to no service`,
      );
    }
    return target;
  }

  /** Returns true if the path may be written and contains no symbolic links. */
  allows(path: string): boolean {
    try {
      return this.resolve(path) === path;
    } catch {
      return false;
    }
  }
}
