// Reads a command's input from a file, or from standard input for "-".

import { messageOf } from '../../shared/errors.ts';
import { expandHome } from '../../shared/files/home.ts';
import {
  maxFileBytes,
  readTextFileAsync,
  TextEncodingError,
  TextFileError,
  type TextOptions,
} from '../../shared/files/text-file.ts';
import { UsageError } from '../command-error.ts';
import type { Terminal } from '../terminal.ts';

export interface InputOptions extends Pick<TextOptions, 'secret' | 'strictEncoding'> {
  /** In characters. The default is far more than any key, token or certificate needs. */
  readonly maxLength?: number;
}

/** The most bytes that one UTF-16 code unit takes in a supported encoding. */
const maxBytesPerCharacter = 3;

/**
 * Returns the text without surrounding white space.
 *
 * @param description names the input in error messages, such as "the token"
 * @throws UsageError if the input is unreadable, empty or longer than `maxLength` characters
 */
export async function readText(
  path: string,
  description: string,
  terminal: Pick<Terminal, 'env' | 'readInput'>,
  { maxLength = maxFileBytes.credential, ...options }: InputOptions = {},
): Promise<string> {
  const source = path === '-' ? 'standard input' : path;
  const tooLarge = `${source} is too large to be ${description}; the limit is ${maxLength} characters`;
  const maxBytes = maxLength * maxBytesPerCharacter;
  const reading =
    path === '-'
      ? terminal.readInput(maxBytes, options)
      : readTextFileAsync(expandHome(path, terminal.env), maxBytes, options);
  const text = await reading.catch((cause: unknown) => {
    if (cause instanceof TextEncodingError) throw new UsageError(`${source} ${cause.message}`, { cause });
    const message =
      cause instanceof TextFileError ? tooLarge : `cannot read ${description}: ${messageOf(cause)}`;
    throw new UsageError(message, { cause });
  });
  if (text.length > maxLength) throw new UsageError(tooLarge);
  if (text.trim() === '') throw new UsageError(`${source} is empty; expected ${description}`);
  return text.trim();
}
