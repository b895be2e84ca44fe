// Reads and writes the activation journal, from which an interrupted activation or rollback is resumed.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { z } from 'zod';
import { errorCode, messageOf } from '../../../shared/errors.js';
import { StartError } from '../../../shared/process/start-error.js';
import { replaceFile } from './safe-fs.js';

const transactionSchema = z.object({
  run_id: z.string(),
  /**
   * PREPARING: backups and temporary files are being written, and no target has changed.
   * INSTALLING: the temporary files are being renamed over their targets.
   * ACTIVATED: the files are in place and hooks.activate may have been started.
   */
  phase: z.enum(['PREPARING', 'INSTALLING', 'ACTIVATED']),
  /** Why the activation failed. It may be missing after a failure if the disk was full. */
  failure: z.string().optional(),
  /** The configuration's files in order, then the files to remove. The index names the backup. */
  changes: z.array(z.object({ path: z.string(), action: z.enum(['CREATE', 'REPLACE', 'REMOVE']) })),
  /** The directories that the transaction creates, parents first. */
  directories: z.array(z.string()),
});

const journalSchema = z.object({
  format: z.literal(1),
  /** Installed files that did not exist before Slipway wrote them. Only these are ever removed. */
  created: z.array(z.string()),
  /** True once an activation has succeeded on this machine. */
  has_activated: z.boolean().default(false),
  transaction: transactionSchema.optional(),
});

export type Transaction = z.output<typeof transactionSchema>;
export type Journal = Omit<z.output<typeof journalSchema>, 'format'>;

function journalPath(stateDir: string): string {
  return join(stateDir, 'activation.json');
}

/** @throws StartError if the journal is damaged or unreadable */
export function readJournal(stateDir: string): Journal {
  const path = journalPath(stateDir);
  try {
    return journalSchema.parse(JSON.parse(readFileSync(path, 'utf8')));
  } catch (cause) {
    if (errorCode(cause) === 'ENOENT') return { created: [], has_activated: false };
    const reason = cause instanceof z.ZodError ? z.prettifyError(cause) : messageOf(cause);
    const advice = 'restore it, or delete it to keep the installed files as they are';
    throw new StartError(`${path} is damaged or from a newer version; ${advice}: ${reason}`, { cause });
  }
}

/** Replaces the journal atomically and durably. */
export function writeJournal(stateDir: string, journal: Journal): void {
  replaceFile(journalPath(stateDir), `${JSON.stringify({ format: 1, ...journal }, null, 1)}\n`);
}
