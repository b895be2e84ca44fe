// Reads a command's input from a file, or from standard input for "-".

import { readFile } from 'node:fs/promises';
import { UsageError } from '../command-error.js';
import type { Terminal } from '../terminal.js';

/** In characters. Far more than any key, token or certificate needs. */
const usualMost = 1024 * 1024;

/**
 * Returns the text without surrounding white space.
 *
 * @param description names the input in error messages, such as "the token"
 * @throws UsageError if the input is unreadable, empty or longer than `maxLength` characters
 */
export async function readText(
  path: string,
  what: string,
  terminal: Terminal,
  most = usualMost,
): Promise<string> {
  const text = path === '-' ? await terminal.readInput() : await readNamed(path, what);
  const where = path === '-' ? 'standard input' : path;
  if (text.length > most) throw new UsageError(`${where} is too large to be ${what}`);
  if (text.trim() === '') throw new UsageError(`${where} is empty; it should hold ${what}`);
  return text.trim();
}

async function readNamed(path: string, what: string): Promise<string> {
  try {
    return await readFile(path, 'utf8');
  } catch (error) {
    throw new UsageError(`cannot read ${what}: ${error instanceof Error ? error.message : error}`, {
      cause: error,
    });
  }
}
