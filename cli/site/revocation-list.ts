// Reads and extends the file that the revoked_tokens setting names.

import { existsSync } from 'node:fs';
import { appendFile, readFile, writeFile } from 'node:fs/promises';
import { messageOf } from '../../shared/errors.ts';
import { decodeText } from '../../shared/files/text-file.ts';
import {
  maxRevocationListBytes,
  type RevocationList,
  RevocationListError,
  readRevocationList,
} from '../../shared/trust/revoked-tokens.ts';
import { CommandError, UsageError } from '../command-error.ts';

/** @throws UsageError if the list is unreadable or invalid */
export async function readList(path: string): Promise<RevocationList> {
  try {
    return await readRevocationList(path);
  } catch (error) {
    if (!(error instanceof RevocationListError)) throw error;
    throw new UsageError(`--revoked-tokens: ${error.message}`);
  }
}

/** Writes in place, which keeps the file's owner and bind mounts, and lets concurrent commands both append. */
export async function appendToList(path: string, lines: string): Promise<void> {
  try {
    const bytes = existsSync(path) ? await readFile(path) : Buffer.of();
    const text = decodeText(bytes);
    const added = text === '' || text.endsWith('\n') ? lines : `\n${lines}`;
    if (Buffer.byteLength(text + added) > maxRevocationListBytes) {
      throw new Error(
        `it would exceed ${maxRevocationListBytes} bytes; remove the entries of expired tokens`,
      );
    }
    // UTF-8 cannot be appended to another encoding.
    if (bytes.equals(Buffer.from(text))) await appendFile(path, added, { flush: true });
    else await writeFile(path, text + added, { flush: true });
  } catch (cause) {
    throw new CommandError(`cannot write ${path}: ${messageOf(cause)}`, { cause });
  }
}
