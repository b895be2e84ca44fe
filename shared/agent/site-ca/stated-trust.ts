// Stores the result of the CA statements that the node has accepted.

import { X509Certificate } from 'node:crypto';
import { join } from 'node:path';
import * as z from 'zod';
import { errorCode, messageOf } from '../../errors.ts';
import { replaceFileSync } from '../../files/replace-file.ts';
import { maxFileBytes, readTextFile } from '../../files/text-file.ts';
import { StartError } from '../../process/start-error.ts';

export interface StatedTrust {
  /** The number of the last accepted statement. */
  readonly number: number;
  readonly cas: readonly X509Certificate[];
  /** The certificate hashes and key hashes of every CA that the node has trusted, including dropped ones. */
  readonly history: readonly string[];
}

const fileName = 'site-trust.json';

const fileSchema = z.object({
  format: z.literal(1),
  number: z.int().min(1),
  cas: z.array(z.string().transform((pem) => new X509Certificate(pem))).min(1),
  history: z.array(z.string()),
});

/**
 * Returns undefined if the node has accepted no statement.
 *
 * @throws StartError if the file is unreadable or damaged, because ignoring it could restore a dropped CA
 */
export function readStatedTrust(stateDir: string): StatedTrust | undefined {
  const path = join(stateDir, fileName);
  try {
    return fileSchema.parse(JSON.parse(readTextFile(path, maxFileBytes.tls, { regularOnly: true })));
  } catch (cause) {
    if (errorCode(cause) === 'ENOENT') return undefined;
    const why = cause instanceof z.ZodError ? 'it is damaged or from a newer version' : messageOf(cause);
    throw new StartError(
      `cannot read ${path}: ${why}; restore it, or delete it and set ca to a file with the site's current CA`,
      { cause },
    );
  }
}

/** Replaces the file durably. @throws file system errors */
export function writeStatedTrust(stateDir: string, { number, cas, history }: StatedTrust): void {
  replaceFileSync(
    join(stateDir, fileName),
    `${JSON.stringify({ format: 1, number, cas: cas.map(String), history })}\n`,
  );
}
