// Reads text files as editors and shells save them.

import { closeSync, constants, fstatSync, openSync, readFileSync } from 'node:fs';

/** The file exists but cannot be used as text. The message completes a sentence that starts with its path. */
export class TextFileError extends Error {
  override readonly name = 'TextFileError';
  readonly reason = 'TEXT_FILE_INVALID';
}

/**
 * Reads a regular file in UTF-8 or UTF-16, without its byte order mark.
 *
 * @throws TextFileError if it is not a regular file, is larger than `maxBytes` or has another encoding; file system errors
 */
export function readTextFile(path: string, maxBytes: number): string {
  // Without O_NONBLOCK, opening a named pipe would block until something writes to it.
  const descriptor = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
  try {
    const stats = fstatSync(descriptor);
    if (!stats.isFile()) throw new TextFileError('is not a regular file');
    if (stats.size > maxBytes) throw new TextFileError(`has ${stats.size} bytes; the limit is ${maxBytes}`);
    const text = decodeText(readFileSync(descriptor));
    // The decoder substitutes U+FFFD for invalid bytes, which would silently change a value.
    if (text.includes('\ufffd')) throw new TextFileError('is not valid UTF-8 or UTF-16; save it as UTF-8');
    return text;
  } finally {
    closeSync(descriptor);
  }
}

/**
 * Decodes UTF-8 or UTF-16. UTF-16 is recognised by its byte order mark, or by an ASCII first character.
 * In a file without LF, CR is the line ending and becomes LF, because the YAML parser does not recognise it.
 */
export function decodeText(bytes: Uint8Array): string {
  const [first, second] = bytes;
  const isLittleEndian = (first === 0xff && second === 0xfe) || (first !== 0 && second === 0);
  const isBigEndian = (first === 0xfe && second === 0xff) || (first === 0 && second !== 0);
  const encoding = isLittleEndian ? 'utf-16le' : isBigEndian ? 'utf-16be' : 'utf-8';
  const text = new TextDecoder(encoding).decode(bytes);
  return text.includes('\n') ? text : text.replaceAll('\r', '\n');
}
