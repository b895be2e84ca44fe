// Loads and validates a profiles file, with its data file, templates and sources.

import { basename } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import type { z } from 'zod';
import { type ConfigFile, parseConfig } from '../../../../shared/config/config-file.js';
import { describeKind } from '../../../../shared/config/describe.js';
import { defaultIssueMessage, dotted } from '../../../../shared/config/issues.js';
import { ConfigError } from '../../../../shared/config-error.js';
import { ProfileError } from '../../model/profile.js';
import { compileProfile, type KeyPath } from './compile.js';
import { parseDataTable } from './data-table.js';
import type { ProfileFiles } from './files.js';
import type { Profile, ProfileSet } from './profile-set.js';
import { profilesSchema } from './schema.js';
import { profileWarnings, type SiteFeatures } from './warnings.js';

export interface LoadedProfiles {
  readonly set: ProfileSet;
  /** Each starts with a file. */
  readonly warnings: readonly string[];
}

const maxProblems = 20;

/**
 * Loads a set. It yields to the event loop between profiles and within the data file.
 *
 * @param features the provisioner's, if they are known
 * @throws ConfigError whose problems each start with a file and, if possible, a line
 */
export async function loadProfiles(files: ProfileFiles, features?: SiteFeatures): Promise<LoadedProfiles> {
  try {
    return await load(files, features);
  } catch (cause) {
    throw cause instanceof ProfileError ? invalid(files, [cause.message], cause) : cause;
  } finally {
    files.release();
  }
}

async function load(files: ProfileFiles, features: SiteFeatures | undefined): Promise<LoadedProfiles> {
  const text = await files.readText(files.path, 'profiles');
  const file = parseYaml(text, files);
  const locate = locator(file, text);
  const parsed = profilesSchema.safeParse(file.settings, { error: issueMessage });
  if (!parsed.success) {
    const problems = parsed.error.issues.flatMap((issue) => flatten(issue, []));
    const hints = file.whitespaceHints.map((hint) => `${basename(files.path)}, ${hint}`);
    throw invalid(files, [
      ...hints,
      ...problems.map(({ path, message }) => `${locate(path)}: ${dotted(path)}: ${message}`),
    ]);
  }
  const warnings = [...file.warnings];
  const { data: name } = parsed.data;
  const data =
    name === undefined
      ? undefined
      : await parseDataTable(name, await files.read(name, 'data'), (warning) => warnings.push(warning));
  const context = { files, columns: data?.columns, cache: new Map() };
  const profiles: Profile[] = [];
  const problems = new Set<string>();
  for (const [index, settings] of parsed.data.profiles.entries()) {
    await setImmediate();
    const within = (path: KeyPath, row?: number) => locate(['profiles', index, ...path], row);
    if (profiles.some((earlier) => earlier.settings.name === settings.name))
      problems.add(`${within(['name'])}: an earlier profile is also named ${settings.name}`);
    try {
      profiles.push(await compileProfile(settings, { ...context, locate: within }));
    } catch (error) {
      if (!(error instanceof ProfileError)) throw error;
      problems.add(error.message);
    }
  }
  if (problems.size > 0) throw invalid(files, [...problems]);
  return {
    set: { revision: files.revision, profiles, data },
    warnings: [...warnings, ...profileWarnings(profiles, features)],
  };
}

function parseYaml(text: string, files: ProfileFiles): ConfigFile {
  const name = basename(files.path);
  try {
    return parseConfig(text, name, { schema: 'failsafe', merge: true });
  } catch (cause) {
    if (!(cause instanceof ConfigError)) throw cause;
    throw invalid(
      files,
      cause.problems.map(({ message }) => `${name}, ${message}`),
      cause,
    );
  }
}

function invalid({ path }: ProfileFiles, messages: readonly string[], cause?: unknown): ConfigError {
  const notes = messages.length > maxProblems ? [`${messages.length - maxProblems} more are not shown`] : [];
  const problems = messages.slice(0, maxProblems).map((message) => ({ path: '', message }));
  return new ConfigError(`the profiles (${path})`, problems, { cause, notes });
}

/** Returns a function that names the file and line of a key path, or of a row of the text at that path. */
function locator(file: ConfigFile, text: string): (path: KeyPath, row?: number) => string {
  const lines = text.split('\n');
  return (path, row) => {
    let line: number | undefined;
    // A key that is missing, or that comes from an alias, has the line of its nearest parent.
    for (let length = path.length; line === undefined && length > 0; length--)
      line = file.keyLineOf(path.slice(0, length));
    if (line === undefined) return file.source;
    const isBlock = /:\s+(?:&\S+\s+)?\|[-+\d]*\s*(?:#.*)?$/.test(lines[line - 1] ?? '');
    return `${file.source}, line ${line + (isBlock ? (row ?? 0) : 0)}`;
  };
}

/** Never quotes a value of the wrong type, because file content may be secret. */
function issueMessage(issue: z.core.$ZodRawIssue): string | undefined {
  const message = defaultIssueMessage(issue);
  if (issue.code !== 'invalid_type') return message;
  return message?.replace(/, got .*/s, `, got ${describeKind(issue.input)}`);
}

/** Returns one problem for each unknown key, and the problems of the alternative that has the value's type. */
function flatten(issue: z.core.$ZodIssue, prefix: KeyPath): { path: KeyPath; message: string }[] {
  const path = [...prefix, ...(issue.path as KeyPath)];
  if (issue.code === 'unrecognized_keys')
    return issue.message
      .split('\n')
      .map((message, index) => ({ path: [...path, issue.keys[index] ?? ''], message }));
  const alternatives = issue.code === 'invalid_union' ? issue.errors : [];
  const inner = alternatives.find(([first]) => first?.code !== 'invalid_type' || first.path.length > 0);
  return inner?.flatMap((each) => flatten(each, path)) ?? [{ path, message: issue.message }];
}
