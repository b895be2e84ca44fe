// Reads text files as editors and shells save them, up to a size limit.

import { closeSync, constants, fstatSync, openSync, readFileSync, readSync, type Stats } from 'node:fs';
import { open } from 'node:fs/promises';
import { ignoreErrors } from '../errors.ts';

/** A configuration file. @limit all The start fails. */
const maxConfigurationBytes = 4 * 2 ** 20;
/** A targets file. @limit discovery The start fails. A later read logs a warning. */
const maxTargetsBytes = 16 * 2 ** 20;
/**
 * A file with a token, a secret, a signing key, a verification key or age keys, or an access file.
 * @limit all The start or the command fails. A reload keeps the previous file.
 */
const maxCredentialBytes = 2 ** 20;
/**
 * A TLS certificate, key or CA file, or a file in `expiry_files`.
 * @limit all The start fails. A reload keeps the previous file. In `expiry_files`, it is the problem `FILE_INVALID`.
 */
const maxTlsBytes = 4 * 2 ** 20;

/** The size limit for each kind of file, in bytes. */
export const maxFileBytes = {
  configuration: maxConfigurationBytes,
  targets: maxTargetsBytes,
  credential: maxCredentialBytes,
  tls: maxTlsBytes,
} as const;

export interface TextOptions {
  /** Rejects pipes and devices without blocking. Otherwise they are read to their end, as `/dev/stdin` needs. */
  readonly regularOnly?: boolean;
  /** Rejects invalid bytes, which otherwise become U+FFFD. */
  readonly strictEncoding?: boolean;
  /** The content may be random bytes. Unless it decodes to printable text, it is read as UTF-8 with nothing removed. */
  readonly secret?: boolean;
}

/** The file exists but cannot be used as text. The message completes a sentence that starts with its path. */
export class TextFileError extends Error {
  override readonly name = 'TextFileError';
  readonly reason = 'TEXT_FILE_INVALID';
}

/** The bytes are invalid, and `strictEncoding` is set. */
export class TextEncodingError extends TextFileError {}

const chunkBytes = 16 * 1024;

/**
 * Reads a file in UTF-8 or UTF-16, without its byte order mark.
 *
 * @throws TextFileError if it is larger than `maxBytes` or violates `options`; file system errors
 */
export function readTextFile(path: string, maxBytes: number, options: TextOptions = {}): string {
  const descriptor = openSync(path, openFlags(options));
  try {
    checkStats(fstatSync(descriptor), maxBytes, options);
    const content = new BoundedContent(maxBytes);
    const chunk = Buffer.allocUnsafe(chunkBytes);
    for (;;) {
      const length = readSync(descriptor, chunk);
      if (length === 0) return decodeText(content.bytes, options);
      content.append(chunk.subarray(0, length));
    }
  } finally {
    closeSync(descriptor);
  }
}

/** The asynchronous form of `readTextFile`, for files that a running service polls. */
export async function readTextFileAsync(
  path: string,
  maxBytes: number,
  options: TextOptions = {},
): Promise<string> {
  const file = await open(path, openFlags(options));
  try {
    checkStats(await file.stat(), maxBytes, options);
    const stream = file.createReadStream({ autoClose: false, highWaterMark: chunkBytes });
    return await readTextStream(stream, maxBytes, options);
  } finally {
    await file.close();
  }
}

/** Reads a stream, such as standard input, in the same way as `readTextFile`. */
export async function readTextStream(
  stream: AsyncIterable<Uint8Array>,
  maxBytes: number,
  options: TextOptions = {},
): Promise<string> {
  const content = new BoundedContent(maxBytes);
  for await (const chunk of stream) content.append(chunk);
  return decodeText(content.bytes, options);
}

/** Reads a small system file, such as one in /proc, as plain UTF-8. Returns an empty string on any error. */
export function readOrEmpty(path: string): string {
  return ignoreErrors(() => readFileSync(path, 'utf8')) ?? '';
}

function openFlags({ regularOnly }: TextOptions): number {
  // Without O_NONBLOCK, opening a named pipe blocks until something writes to it.
  return constants.O_RDONLY | (regularOnly ? constants.O_NONBLOCK : 0);
}

function checkStats(stats: Stats, maxBytes: number, { regularOnly }: TextOptions): void {
  if (regularOnly && !stats.isFile()) throw new TextFileError('is not a regular file');
  if (stats.isFile() && stats.size > maxBytes)
    throw new TextFileError(`has ${stats.size} bytes; the limit is ${maxBytes}`);
}

/** Enforces the limit while reading, because pipes, devices and growing files have no reliable size. */
class BoundedContent {
  readonly #chunks: Buffer[] = [];
  readonly #maxBytes: number;
  #length = 0;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  /** Copies the chunk, so that the caller can reuse its buffer. */
  append(chunk: Uint8Array): void {
    this.#length += chunk.length;
    if (this.#length > this.#maxBytes)
      throw new TextFileError(`is too large; the limit is ${this.#maxBytes} bytes`);
    this.#chunks.push(Buffer.from(chunk));
  }

  get bytes(): Buffer {
    return Buffer.concat(this.#chunks);
  }
}

/** Matches control characters other than tab, CR and LF, invalid bytes, and private or unassigned code points. */
const unprintable = /[^\P{Cc}\t\r\n]|[\p{Co}\p{Cn}\ufffd]/u;

/**
 * Decodes UTF-8 or UTF-16. UTF-16 is recognised by its byte order mark, or by an ASCII first character.
 * In a file without LF, CR is the line ending and becomes LF, because the YAML parser does not recognise it.
 * Stored revisions and keys are decoded each time that they are read, so the result for any bytes must not change.
 *
 * @throws TextEncodingError
 */
export function decodeText(bytes: Uint8Array, options: TextOptions = {}): string {
  const [first, second] = bytes;
  const hasMark = (first === 0xff && second === 0xfe) || (first === 0xfe && second === 0xff);
  const isLittleEndian = hasMark ? first === 0xff : first !== 0 && second === 0;
  const isBigEndian = hasMark ? first === 0xfe : first === 0 && second !== 0;
  const encoding = isLittleEndian ? 'utf-16le' : isBigEndian ? 'utf-16be' : 'utf-8';
  const decoded = new TextDecoder(encoding).decode(bytes);
  if (options.secret) {
    // Random bytes often form printable UTF-16, but not Latin text.
    const isGuess = encoding !== 'utf-8' && !hasMark && /[\u0100-\uffff]{2}/.test(decoded);
    if (isGuess || unprintable.test(decoded)) return Buffer.from(bytes).toString('utf8');
  }
  if (options.strictEncoding && decoded.includes('\ufffd'))
    throw new TextEncodingError('is not valid UTF-8 or UTF-16; save it as UTF-8');
  // Concatenating files, as for a CA bundle, leaves their byte order marks at the start of lines.
  const text = decoded.replaceAll(/^\ufeff+/gm, '');
  if (text.includes('\n') || !text.includes('\r')) return text;
  // The lines end with CR. `replaceAll` exhausts the heap on millions of them.
  const withLineFeeds = Buffer.from(text).map((byte) => (byte === 0x0d ? 0x0a : byte));
  return new TextDecoder().decode(withLineFeeds);
}
