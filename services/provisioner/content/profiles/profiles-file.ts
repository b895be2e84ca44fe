// Parses the YAML of a profiles file, and validates it against the schema.

import { basename } from 'node:path';
import type { ScalarTag } from 'yaml';
import * as z from 'zod';
import { type ConfigFile, parseConfig } from '../../../../shared/config/config-file.ts';
import { describeKind, expectedButGot } from '../../../../shared/config/describe.ts';
import { defaultIssueMessage, dotted, typeName } from '../../../../shared/config/issues.ts';
import { ConfigError } from '../../../../shared/config-error.ts';
import { ProfileError } from '../../model/profile.ts';
import type { ProfileFiles } from './files.ts';
import { type KeyPath, type PartSettings, type ProfilesFile, profilesSchema } from './schema.ts';

export interface ParsedProfiles {
  readonly settings: ProfilesFile;
  readonly warnings: readonly string[];
  readonly locate: (path: KeyPath, row?: number) => string;
}

interface KeyProblem {
  readonly path: KeyPath;
  readonly message: string;
  /** True if the last key is unknown or has no value, as after a missing quote. */
  readonly mayBeContent: boolean;
}

const maxProblems = 20;

/**
 * @param isLogged omits unknown keys from the messages, because a missing quote turns content into keys
 * @throws ConfigError, ProfileError
 */
export async function readProfilesFile(files: ProfileFiles, isLogged: boolean): Promise<ParsedProfiles> {
  const text = await files.readText(files.path, 'profiles');
  const file = parseYaml(text, files);
  const locate = locator(file, text);
  const { data: settings, error } = profilesSchema.safeParse(file.settings, {
    error: issueMessage,
    reportInput: true,
  });
  if (settings === undefined) {
    const problems = error.issues
      .flatMap((issue) => flatten(issue, []))
      .map(({ path, message, mayBeContent }, index) => {
        const isHidden = isLogged && mayBeContent;
        if (index >= maxProblems) return '';
        return [locate(path), dotted(isHidden ? path.slice(0, -1) : path), message]
          .filter(Boolean)
          .join(': ');
      });
    throw invalid(files, [
      ...file.whitespaceHints.map((hint) => `${basename(files.path)}, ${hint}`),
      ...problems,
    ]);
  }
  if (ownersOf(settings).some(([, { vars }]) => vars))
    addTypesToVars(settings, parseYaml(text, files, varTags), locate);
  return { settings, warnings: file.warnings, locate };
}

/** An unquoted variable is a boolean or a number if that renders as it was typed, unlike `no`, 0640 or 1.10. */
const varTags: ScalarTag[] = [
  {
    tag: 'tag:yaml.org,2002:bool',
    default: true,
    test: /^(?:true|false)$/,
    resolve: (text) => text === 'true',
  },
  {
    tag: 'tag:yaml.org,2002:float',
    default: true,
    test: /^-?[\d.]+$/,
    resolve: (text) => (String(Number(text)) === text ? Number(text) : text),
  },
];
const varsOwner = z.object({ vars: z.record(z.string(), z.unknown()).optional() });
const varsSchema = z.object({
  parts: z.record(z.string(), varsOwner).optional(),
  profiles: z.array(varsOwner),
});

function ownersOf({ parts = {}, profiles }: z.output<typeof varsSchema>): [KeyPath, PartSettings][] {
  return [
    ...Object.entries(parts).map(([name, part]): [KeyPath, PartSettings] => [['parts', name], part]),
    ...profiles.map((profile, index): [KeyPath, PartSettings] => [['profiles', index], profile]),
  ];
}

/** @param typed the same file, parsed with `varTags` */
function addTypesToVars(settings: ProfilesFile, typed: ConfigFile, locate: ParsedProfiles['locate']): void {
  const typedOwners = ownersOf(varsSchema.parse(typed.settings));
  for (const [index, [path, owner]] of ownersOf(settings).entries()) {
    for (const [name, value] of Object.entries(owner.vars ?? {}))
      if (/\{[{%]/.test(JSON.stringify(value)))
        throw new ProfileError(
          `${locate([...path, 'vars', name])}: vars.${name} is not rendered; write the Liquid in the template`,
        );
    Object.assign(owner, typedOwners[index]?.[1]);
  }
}

function parseYaml(text: string, files: ProfileFiles, customTags: ScalarTag[] = []): ConfigFile {
  const name = basename(files.path);
  try {
    return parseConfig(text, name, { schema: 'failsafe', merge: true, customTags });
  } catch (cause) {
    if (!(cause instanceof ConfigError)) throw cause;
    throw invalid(
      files,
      cause.problems.map(({ message }) => `${name}, ${message}`),
      cause,
    );
  }
}

/** Returns the error for a set that cannot be loaded. */
export function invalid({ path }: ProfileFiles, messages: readonly string[], cause?: unknown): ConfigError {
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
  if (issue.code !== 'invalid_type') return defaultIssueMessage(issue);
  return expectedButGot(typeName(issue.expected), issue.input, describeKind(issue.input));
}

/** Returns one problem for each unknown key, and the problems of the alternative that has the value's type. */
function flatten(issue: z.core.$ZodIssue, prefix: KeyPath): KeyProblem[] {
  const path = [...prefix, ...(issue.path as KeyPath)];
  if (issue.code === 'unrecognized_keys')
    return issue.message
      .split('\n')
      .map((message, index) => ({ path: [...path, issue.keys[index] ?? ''], message, mayBeContent: true }));
  const alternatives = issue.code === 'invalid_union' ? issue.errors : [];
  const inner = alternatives.find(([first]) => first?.code !== 'invalid_type' || first.path.length > 0);
  return (
    inner?.flatMap((each) => flatten(each, path)) ?? [
      { path, message: issue.message, mayBeContent: issue.input === null },
    ]
  );
}
