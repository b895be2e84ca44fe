// Reads named contexts. Each context is a file of its own, so concurrent changes cannot overwrite one another.

import { readdirSync } from 'node:fs';
import { isAbsolute, join, resolve } from 'node:path';
import { suggestion } from '../shared/config/nearest.ts';
import { expandHome } from '../shared/files/home.ts';
import { readTextFile, TextFileError } from '../shared/files/text-file.ts';
import { SettingsError } from './settings-error.ts';

export type Environment = Readonly<Record<string, string | undefined>>;

/** The content of a context's file. */
export interface Context {
  /** One address, or several separated by commas. */
  readonly provisioner?: string;
  readonly discovery?: string;
  readonly tls_cert?: string;
  readonly tls_key?: string;
  readonly tls_ca?: string;
  readonly insecure?: boolean;
}

/** The restore that created a context. The context may change only a site that descends from it. */
export interface ContextRestore {
  readonly id: string;
  readonly context: string;
  readonly file: string;
}

const fieldTypes = new Map<string, string>([
  ['provisioner', 'string'],
  ['discovery', 'string'],
  ['tls_cert', 'string'],
  ['tls_key', 'string'],
  ['tls_ca', 'string'],
  ['insecure', 'boolean'],
] satisfies [keyof Context, string][]);

/** A context's file. @limit commands The context is rejected. */
const maxFileBytes = 64 * 1024;
/** The characters of a context's or an operator's name. @limit commands The name is rejected. */
const maxNameLength = 64;

export const contextNameRule: string = `1 to ${maxNameLength} letters, digits, '.', '_' or '-', starting with a letter or a digit`;

export function isContextName(name: string): boolean {
  return name.length <= maxNameLength && /^[a-z0-9][\w.-]*$/i.test(name);
}

/** The contexts in one configuration directory. Its methods throw SettingsError. */
export class Contexts {
  /** Holds the name of the current context. */
  readonly currentFile: string;
  readonly directory: string;
  readonly #env: Environment;

  private constructor(root: string, env: Environment) {
    this.currentFile = join(root, 'current-context');
    this.directory = join(root, 'contexts');
    this.#env = env;
  }

  /** Returns undefined if the environment has no home directory, as under some service managers. */
  static of(env: Environment): Contexts | undefined {
    const { XDG_CONFIG_HOME: configHome = '', HOME: home = '' } = env;
    // The XDG Base Directory Specification says to ignore a relative path.
    if (isAbsolute(configHome)) return new Contexts(join(configHome, 'slipway'), env);
    return home === '' ? undefined : new Contexts(resolve(home, '.config/slipway'), env);
  }

  static required(env: Environment): Contexts {
    const contexts = Contexts.of(env);
    if (contexts !== undefined) return contexts;
    throw new SettingsError('contexts need a home directory: set HOME or XDG_CONFIG_HOME');
  }

  fileOf(name: string): string {
    if (isContextName(name)) return join(this.directory, `${name}.json`);
    throw new SettingsError(`${JSON.stringify(name)} is not a context name: expected ${contextNameRule}`);
  }

  /** The file is separate from the context's, so that deleting it lifts the limit to the restored site. */
  restoreFileOf(name: string): string {
    return this.fileOf(name).replace(/json$/, 'restore');
  }

  /** Returns undefined unless `slipway restore` created the context. */
  restoreOf(name: string): ContextRestore | undefined {
    const file = this.restoreFileOf(name);
    const id = readIfExists(file)?.trim();
    return id === undefined ? undefined : { id, context: name, file };
  }

  names(): string[] {
    const files = ifExists(this.directory, () => readdirSync(this.directory)) ?? [];
    const names = files.filter((file) => file.endsWith('.json')).map((file) => file.slice(0, -5));
    return names.filter(isContextName).toSorted();
  }

  currentName(): string | undefined {
    return readIfExists(this.currentFile)?.trim() || undefined;
  }

  /** Returns the context with absolute paths. A relative path in the file refers to the file's directory. */
  read(name: string): Context {
    const file = this.fileOf(name);
    const text = readIfExists(file);
    if (text === undefined) throw this.notFound(name);
    const absolute = (path: string) => resolve(this.directory, expandHome(path, this.#env));
    const fields = Object.entries(parseContext(text, file)).filter(([, value]) => value !== '');
    return Object.fromEntries(
      fields.map(([key, value]) => [key, key.startsWith('tls_') ? absolute(value) : value]),
    );
  }

  notFound(name: string): SettingsError {
    return new SettingsError(
      `context ${name} does not exist in ${this.directory} (see "slipway context list")${suggestion(name, this.names())}`,
      { reason: 'CONTEXT_NOT_FOUND' },
    );
  }
}

function parseContext(text: string, file: string): Context {
  let parsed: unknown;
  try {
    parsed = JSON.parse(text);
  } catch (error) {
    throw new SettingsError(`${file} is not valid JSON: ${(error as Error).message}`, { cause: error });
  }
  if (typeof parsed !== 'object' || parsed === null || Array.isArray(parsed))
    throw new SettingsError(`${file} must contain a JSON object`);
  for (const [key, value] of Object.entries(parsed)) {
    const type = fieldTypes.get(key);
    if (type === undefined)
      throw new SettingsError(
        `${file}: unknown key ${JSON.stringify(key)}${suggestion(key, fieldTypes.keys())}`,
      );
    if (typeof value !== type) throw new SettingsError(`${file}: ${key} must be a ${type}`);
  }
  return parsed;
}

function readIfExists(file: string): string | undefined {
  return ifExists(file, () => readTextFile(file, maxFileBytes, { regularOnly: true }));
}

function ifExists<T>(path: string, read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (error instanceof TextFileError) throw new SettingsError(`${path} ${error.message}`, { cause: error });
    const { code, message } = error as NodeJS.ErrnoException;
    if (code === 'ENOENT' || code === 'ENOTDIR') return undefined;
    throw new SettingsError(`cannot read ${path}: ${message}`, { cause: error });
  }
}
