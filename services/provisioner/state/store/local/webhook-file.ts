// Stores the webhook cursors in one file in data_dir.

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import * as z from 'zod';
import { errorCode, messageOf } from '../../../../../shared/errors.ts';
import { replaceFile } from '../../../../../shared/files/replace-file.ts';
import { StartError } from '../../../../../shared/process/start-error.ts';
import type { WebhookCursor } from '../../../model/webhook.ts';
import { StoreError } from '../log-store.ts';
import type { ClaimedCursor, WebhookStore } from '../webhook-store.ts';

const count = z.int().min(0);
const cursorSchema = z.object({
  logId: z.string(),
  sequence: count,
  pendingThrough: count,
  pendingSince: z.number(),
  failures: count,
  nextAttemptAt: z.number(),
  lastError: z.string(),
  lastErrorAt: z.number(),
  lastDeliveredAt: z.number(),
});
const fileSchema = z.object({ format: z.literal(1), cursors: z.record(z.string(), cursorSchema) });

/** The file is read on first use, which throws StartError if it is unreadable or damaged. */
export class WebhookFile implements WebhookStore {
  readonly #path: string;
  /** Epochs are not stored, because only one process can use a data_dir. */
  readonly #epochs = new Map<string, number>();
  #cursors: Promise<Map<string, WebhookCursor>> | undefined;
  #writing: Promise<void> = Promise.resolve();
  /** The write that has not started yet, which all further changes share. */
  #queued: Promise<void> | undefined;

  constructor(dataDir: string) {
    this.#path = join(dataDir, 'webhooks.json');
  }

  async list(): Promise<ReadonlyMap<string, WebhookCursor>> {
    return new Map(await this.#load());
  }

  async create(names: readonly string[], initial: WebhookCursor): Promise<void> {
    const cursors = await this.#load();
    for (const name of names) if (!cursors.has(name)) cursors.set(name, initial);
    await this.#write(cursors);
  }

  async claim(name: string, initial: WebhookCursor): Promise<ClaimedCursor> {
    const epoch = (this.#epochs.get(name) ?? 0) + 1;
    this.#epochs.set(name, epoch);
    // This also writes a change whose own write failed.
    await this.create([name], initial);
    return { epoch, cursor: (await this.#load()).get(name) ?? initial };
  }

  async save(name: string, { epoch, cursor }: ClaimedCursor): Promise<boolean> {
    const cursors = await this.#load();
    if (this.#epochs.get(name) !== epoch) return false;
    await this.#write(cursors.set(name, cursor));
    return true;
  }

  #load(): Promise<Map<string, WebhookCursor>> {
    this.#cursors ??= readCursors(this.#path);
    return this.#cursors;
  }

  #write(cursors: ReadonlyMap<string, WebhookCursor>): Promise<void> {
    const write = async () => {
      this.#queued = undefined;
      const content = JSON.stringify({ format: 1, cursors: Object.fromEntries(cursors) });
      await replaceFile(this.#path, `${content}\n`, { mode: 0o644, createsFolder: true }).catch(
        (cause: unknown) => {
          throw new StoreError(`cannot write ${this.#path}: ${messageOf(cause)}`, { cause });
        },
      );
    };
    this.#queued ??= this.#writing.then(write, write);
    this.#writing = this.#queued;
    return this.#queued;
  }
}

async function readCursors(path: string): Promise<Map<string, WebhookCursor>> {
  try {
    return new Map(Object.entries(fileSchema.parse(JSON.parse(await readFile(path, 'utf8'))).cursors));
  } catch (cause) {
    if (errorCode(cause) === 'ENOENT') return new Map();
    const why = errorCode(cause) ?? 'the file is damaged or from a newer version';
    throw new StartError(
      `cannot read the webhook cursors in ${path}: ${why}; fix it, or remove it to start every webhook at the end of the log`,
      { cause },
    );
  }
}
