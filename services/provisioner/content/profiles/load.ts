// Loads and validates a profiles file, with its data file, templates, sources and secrets.

import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { ProfileError } from '../../model/profile.ts';
import { compileProfile } from './compile.ts';
import { columnName, columnProblem, type DataTable, parseDataTable } from './data-table.ts';
import { expandDirectories } from './expand-directories.ts';
import type { ProfileFiles } from './files.ts';
import { mergeParts } from './parts.ts';
import type { Profile, ProfileSet } from './profile-set.ts';
import { invalid, type ParsedProfiles, readProfilesFile } from './profiles-file.ts';
import { hasAction, type ProfilesFile } from './schema.ts';
import type { ListedSecret } from './secret-values.ts';
import { hasSecretFile, hasSecretFiles, readSecret } from './secrets/read.ts';
import type { StoredSecrets } from './secrets/stored-secrets.ts';
import { TemplateLoader } from './template-loader.ts';
import { profileWarnings, type SiteFeatures, unusedParts } from './warnings.ts';

export interface LoadedProfiles {
  readonly set: ProfileSet;
  /** The absolute path of the directory that holds the set's secrets, if there is one. */
  readonly secretsDirectory: string | undefined;
  /** Set for the current revision of a site that publishes its profiles. */
  readonly storedSecrets?: StoredSecrets | undefined;
  /** Each starts with a file. */
  readonly warnings: readonly string[];
}

export interface LoadOptions {
  /** READ is the default. MASK reads no secret, and neither does READ_IF_PRESENT if secrets_dir has no files. */
  readonly secrets?: 'READ' | 'READ_IF_PRESENT' | 'MASK';
  /** True if the profiles are for a site that publishes. A secret without a file may then be in the store. */
  readonly mayBeStored?: boolean;
  /** True if the messages go to a log or to viewers, so that they must not quote an unknown word. */
  readonly isLogged?: boolean;
  /** Makes secrets without secrets_dir a problem. A site that publishes ignores that key. */
  readonly needsSecretsDir?: keyof typeof secretsDirAdvice | undefined;
  /** Receives the settings before any file that they name is read. */
  readonly onParsed?: (settings: ProfilesFile) => void;
}

const secretsDirAdvice = {
  ALWAYS: 'set secrets_dir in this file to the directory that holds the secrets',
  UNLESS_PUBLISHED:
    'the secrets have no directory. If you send the profiles with "slipway apply", they need none: check them with --publish. Otherwise, add secrets_dir to this file',
};

// Parts can multiply the work that a small file causes.
/**
 * The files, settings and other entries of all profiles, with their parts.
 * @limit profiles The profiles are rejected.
 */
const maxEntries = 200_000;

/**
 * Loads a set. It yields to the event loop between profiles and within the data file.
 *
 * @param features the provisioner's, if they are known
 * @throws ConfigError whose problems each start with a file and, if possible, a line
 */
export async function loadProfiles(
  files: ProfileFiles,
  features?: SiteFeatures,
  options: LoadOptions = {},
): Promise<LoadedProfiles> {
  try {
    const file = await readProfilesFile(files, options.isLogged ?? false);
    options.onParsed?.(file.settings);
    return await new Loader(files, file, options).load(features);
  } catch (cause) {
    throw cause instanceof ProfileError ? invalid(files, [cause.message], cause) : cause;
  } finally {
    files.release();
  }
}

class Loader {
  readonly #files: ProfileFiles;
  readonly #file: ParsedProfiles;
  readonly #options: LoadOptions;
  readonly #problems = new Set<string>();
  readonly #warnings: Set<string>;

  constructor(files: ProfileFiles, file: ParsedProfiles, options: LoadOptions) {
    this.#files = files;
    this.#file = file;
    this.#options = options;
    this.#warnings = new Set(file.warnings);
  }

  async load(features: SiteFeatures | undefined): Promise<LoadedProfiles> {
    const files = this.#files;
    const { secrets_dir: directory } = this.#file.settings;
    files.secretsDirectory = directory && files.pathOf(directory);
    const data = await this.#readData();
    const profiles = await this.#compile(data);
    const secrets = await this.#readSecrets(profiles);
    if (this.#problems.size > 0) throw invalid(files, [...this.#problems]);
    const set = { revision: files.revision, profiles, data, secrets };
    return {
      set,
      secretsDirectory: files.secretsDirectory,
      warnings: [...this.#warnings, ...unusedParts(this.#file), ...profileWarnings(set, features)],
    };
  }

  async #readData(): Promise<DataTable | undefined> {
    const { data: name, columns = {} } = this.#file.settings;
    const types = new Map(Object.entries(columns).map(([key, type]) => [columnName(key), type]));
    const table =
      name === undefined
        ? undefined
        : await parseDataTable(name, await this.#files.read(name, 'data'), this.#warn, types);
    for (const [key, type] of Object.entries(columns)) {
      const problem =
        types.get(columnName(key)) === type
          ? columnProblem(columnName(key), table?.columns)
          : 'the column has two types';
      if (problem !== undefined)
        throw new ProfileError(`${this.#file.locate(['columns', key])}: columns.${key}: ${problem}`);
    }
    return table;
  }

  async #compile(table: DataTable | undefined): Promise<Profile[]> {
    const { settings, locate } = this.#file;
    const context = { files: this.#files, table, templates: new TemplateLoader(table), sources: new Map() };
    const profiles = new Map<string, Profile>();
    let entries = 0;
    for (const [index, own] of settings.profiles.entries()) {
      await setImmediate();
      const at = ['profiles', index];
      if (profiles.has(own.name))
        this.#problems.add(`${locate([...at, 'name'])}: an earlier profile is also named ${own.name}`);
      await this.#attempt(async () => {
        const written = { profile: own, parts: settings.parts ?? {}, locate };
        const expanded = await expandDirectories(written, at, this.#files);
        const merged = mergeParts(expanded.profile, at, expanded.parts, expanded.locate);
        for (const value of Object.values(merged.settings))
          if (typeof value === 'object') entries += Object.keys(value).length;
        profiles.set(own.name, await compileProfile(merged.settings, { ...context, locate: merged.locate }));
      });
      if (entries > maxEntries)
        throw new ProfileError(
          `${locate(at)}: with their parts, the profiles exceed the limit of ${maxEntries} files, settings and other entries`,
        );
    }
    for (const warning of context.templates.warnings) this.#warn(this.#messageOf(warning));
    return [...profiles.values()];
  }

  async #readSecrets(profiles: readonly Profile[]): Promise<ProfileSet['secrets']> {
    const { secrets_dir: directory } = this.#file.settings;
    const { secrets: mode = 'READ', needsSecretsDir, mayBeStored } = this.#options;
    const reads =
      mode === 'READ' ||
      (mode === 'READ_IF_PRESENT' && (await hasSecretFiles(this.#files.secretsDirectory ?? '')));
    const secrets = new Map<string, ListedSecret>();
    for (const { settings, locate } of profiles.filter((each) => !hasAction(each.settings))) {
      for (const [index, name] of (settings.secrets ?? []).entries()) {
        if (secrets.has(name)) continue;
        secrets.set(name, undefined);
        await this.#attempt(
          async () => {
            if (directory === undefined && needsSecretsDir !== undefined)
              throw new ProfileError(secretsDirAdvice[needsSecretsDir]);
            if (directory === undefined || !reads) return;
            if (mayBeStored && !(await hasSecretFile(this.#files.secretsDirectory, name))) return;
            secrets.set(name, await readSecret(this.#files, join(directory, name), this.#warn));
          },
          `${locate(['secrets', index])}: `,
        );
      }
    }
    return secrets;
  }

  /** Records a failure and continues, so that one check reports all problems. */
  async #attempt(work: () => Promise<void>, prefix = ''): Promise<void> {
    await work().catch((error: unknown) => {
      if (!(error instanceof ProfileError)) throw error;
      this.#problems.add(prefix + this.#messageOf(error));
    });
  }

  #messageOf(error: ProfileError): string {
    return this.#options.isLogged ? error.message : error.detail;
  }

  readonly #warn = (warning: string): void => void this.#warnings.add(warning);
}
