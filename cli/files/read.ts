// Reads a command's input from a file, or from standard input for "-".

import { readFile } from 'node:fs/promises';
import { UsageError } from '../command-error.js';
import type { Terminal } from '../terminal.js';

/** In characters. Far more than any key, token or certificate needs. */
const defaultMaxLength = 1024 * 1024;

/**
 * Returns the text without surrounding white space.
 *
 * @param description names the input in error messages, such as "the token"
 * @throws UsageError if the input is unreadable, empty or longer than `maxLength` characters
 */
export async function readText(
  path: string,
  description: string,
  terminal: Terminal,
  maxLength = defaultMaxLength,
): Promise<string> {
  const text = path === '-' ? await terminal.readInput() : await readNamed(path, description);
  const source = path === '-' ? 'standard input' : path;
  if (text.length > maxLength) throw new UsageError(`${source} is too large to be ${description}`);
  if (text.trim() === '') throw new UsageError(`${source} is empty; expected ${description}`);
  return text.trim();
}

async function readNamed(path: string, description: string): Promise<string> {
  try {
    return await readFile(path, 'utf8');
  } catch (error) {
    throw new UsageError(`cannot read ${description}: ${error instanceof Error ? error.message : error}`, {
      cause: error,
    });
  }
}
