// The error for an invalid configuration. It carries every problem that was found.

import { maskPasswords } from './mask-passwords.ts';

export interface Problem {
  /** Dotted path of the setting (`tls.mode`, `targets[1]`). Empty if the problem concerns the whole file. */
  readonly path: string;
  readonly message: string;
}

export interface ConfigErrorOptions extends ErrorOptions {
  /** Hints that may explain the problems, such as a misspelled environment variable. */
  readonly notes?: readonly string[];
}

/** The message lists one problem per line, followed by the notes. Passwords are masked. */
export class ConfigError extends Error {
  readonly reason = 'CONFIG_INVALID';
  readonly problems: readonly Problem[];
  readonly source: string;

  /** @param source describes the origin of the settings; used in the first line of the message */
  constructor(source: string, problems: readonly Problem[], options: ConfigErrorOptions = {}) {
    const lines = problems.map(({ path, message }) =>
      path === '' ? `  ${message}` : `  ${path}: ${message}`,
    );
    const count = problems.length === 1 ? '1 problem' : `${problems.length} problems`;
    const notes = (options.notes ?? []).map((note) => `  note: ${note}`);
    super(maskPasswords([`${count} in ${source}:`, ...lines, ...notes].join('\n')), options);
    this.name = 'ConfigError';
    this.problems = problems.map(({ path, message }) => ({
      path: maskPasswords(path),
      message: maskPasswords(message),
    }));
    this.source = source;
  }
}

/** Awaits `opening`. On a ConfigError, appends its problems to `problems` and returns undefined. */
export async function collectProblems<T>(problems: Problem[], opening: Promise<T>): Promise<T | undefined> {
  try {
    return await opening;
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    problems.push(...error.problems);
    return undefined;
  }
}
