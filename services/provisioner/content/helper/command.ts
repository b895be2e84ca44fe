// Parses the `helper` setting, finds the files of its code, and diagnoses why its program cannot be started.

import { access, constants, open, stat } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { expandHome } from '../../../../shared/files/home.ts';
import { processUser } from '../../../../shared/files/process-user.ts';
import { splitWords, WordsError } from '../../../../shared/process/shell-words.ts';

export type HelperCommand = readonly [program: string, ...args: string[]];

/** The `helper` setting is not a valid command. */
export class CommandError extends Error {
  override readonly name = 'CommandError';
}

/**
 * Splits the setting into a program and its arguments.
 *
 * @throws CommandError if the setting is empty, has invalid quoting or contains NUL
 */
export function parseHelperCommand(text: string): HelperCommand {
  const [program, ...args] = split(text);
  if (program === undefined || program === '') throw new CommandError('the command is empty');
  if (text.includes('\0')) throw new CommandError('the command contains a NUL character');
  return [expandHome(program), ...args];
}

function split(text: string): string[] {
  try {
    return splitWords(text);
  } catch (error) {
    if (error instanceof WordsError) throw new CommandError(error.message, { cause: error });
    throw error;
  }
}

const interpreters = /^(?:(?:ba|da|k|z)?sh|python[\d.]*|ruby|perl|node)$/;
const scriptName = /\.(?:(?:ba)?sh|pyz?|rb|pl|php|lua|jar|[cm]?[jt]s)$/;

/**
 * Returns the paths that can hold the helper's code: the program, in each folder of PATH if it has no slash, and its
 * scripts. A word is a script if it follows an interpreter, `exec` or `env` and their options, or has a script's extension. Other words are
 * left out, because they can name a log or a database that the helper writes with every request. The command of
 * `sh -c` counts as further words.
 *
 * @param path the value of PATH
 */
export function codeFilesOf(command: HelperCommand, path: string | undefined): string[] {
  const [program] = command;
  const words = command
    .flatMap((word, index) => (/^-[a-z]*c$/.test(command[index - 1] ?? '') ? word.split(/[\s'";|&]+/) : word))
    .filter((word) => word !== '' && !word.startsWith('-') && !/^\w+=/.test(word));
  const scripts = words
    .slice(1)
    .filter((word, previous) => runsNextWord(basename(words[previous] ?? '')) || scriptName.test(word));
  return [...(program.includes('/') ? [program] : searchPath(program, path)), ...scripts];
}

function runsNextWord(name: string): boolean {
  return interpreters.test(name) || name === 'exec' || name === 'env';
}

function searchPath(program: string, path: string | undefined): string[] {
  return (path ?? '').split(':').map((folder) => join(folder === '' ? '.' : folder, program));
}

/**
 * Checks the program and, if it is an interpreter, its script.
 *
 * @param path the value of PATH
 * @returns a description of the problem, or undefined if none was found
 */
export async function findCommandProblem(
  command: HelperCommand,
  path: string | undefined,
): Promise<string | undefined> {
  const [program, script, ...rest] = command;
  const problem = await findStartProblem(program, path);
  if (problem !== undefined)
    return (await exists(program)) ? problem : problem + (await quotingHint(command));
  // Interpreters find some scripts without an extension or through PATH, so only an unmistakable path is checked.
  if (!interpreters.test(basename(program)) || script === undefined || !/^[./]/.test(script))
    return undefined;
  if (await exists(script)) return undefined;
  const hint = await quotingHint([script, ...rest]);
  return hint === '' && !/\.\w+$/.test(script) ? undefined : `helper script ${script} ${missing}${hint}`;
}

/** Returns a hint if the first words are probably one path that contains spaces. */
async function quotingHint(words: HelperCommand): Promise<string> {
  const hint = (file: string) =>
    `; if the path contains spaces, quote it inside the setting: helper: '"${file}"'`;
  for (let count = 2; count <= words.length; count++) {
    const file = words.slice(0, count).join(' ');
    if (await exists(file)) return hint(file);
  }
  const continuesPath = words[0].includes('/') && /^[^-./][^=]*\//.test(words[1] ?? '');
  return continuesPath ? hint(words.slice(0, 2).join(' ')) : '';
}

function exists(file: string): Promise<boolean> {
  return access(file).then(
    () => true,
    () => false,
  );
}

/**
 * Checks whether the program can be started, searching PATH as the operating system does.
 *
 * @param path the value of PATH
 * @returns a description of the problem, or undefined if none was found
 */
export async function findStartProblem(
  program: string,
  path: string | undefined,
): Promise<string | undefined> {
  if (program.includes('/')) return fileProblem(program);
  let problem: string | undefined;
  for (const file of searchPath(program, path)) {
    const candidateProblem = await fileProblem(file);
    if (candidateProblem === undefined) return undefined;
    // The operating system also continues the search. If that fails, report the first file that exists.
    if (!candidateProblem.endsWith(missing)) problem ??= candidateProblem;
  }
  return problem ?? `helper ${program} was not found in PATH (${path ?? 'not set'})`;
}

const missing = 'does not exist';

async function fileProblem(file: string): Promise<string | undefined> {
  try {
    const stats = await stat(file);
    if (!stats.isFile()) return `helper ${file} is not a regular file`;
    await access(file, constants.X_OK);
  } catch (error) {
    switch (errorCode(error)) {
      case 'ENOENT':
      case 'ENOTDIR':
        return `helper ${file} ${missing}`;
      case 'EACCES':
        return `helper ${file} is not executable for ${processUser()}`;
      default:
        return `helper ${file} cannot be used (${errorCode(error)})`;
    }
  }
  return interpreterProblem(file);
}

/** Checks a script's shebang line, because a missing interpreter causes a misleading ENOENT. */
async function interpreterProblem(file: string): Promise<string | undefined> {
  const [, interpreter, argument = ''] =
    /^#![ \t]*([^ \t\n\0]+)[ \t]*([^\n\0]*)/.exec(await readHead(file)) ?? [];
  if (interpreter === undefined) return undefined;
  if (interpreter.endsWith('\r') || (basename(interpreter) === 'env' && /^[^-].*\r$/.test(argument)))
    return `helper ${file} has Windows line endings, so its interpreter is not found`;
  try {
    await access(interpreter, constants.X_OK);
    return undefined;
  } catch {
    return `helper ${file} names the interpreter ${interpreter}, which cannot be run`;
  }
}

async function readHead(file: string): Promise<string> {
  try {
    await using handle = await open(file);
    const { buffer, bytesRead } = await handle.read(Buffer.alloc(256), 0, 256, 0);
    return buffer.toString('latin1', 0, bytesRead);
  } catch {
    return ''; // An executable does not have to be readable.
  }
}

function errorCode(error: unknown): string {
  return error instanceof Error && 'code' in error ? String(error.code) : String(error);
}
