// Stores the webhook cursors in one file in data_dir.

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import * as z from 'zod';
import { Semaphore } from '../../../../../shared/async/semaphore.ts';
import { errorCode, messageOf } from '../../../../../shared/errors.ts';
import { replaceFile } from '../../../../../shared/files/replace-file.ts';
import { StartError } from '../../../../../shared/process/start-error.ts';
import type { WebhookCursor } from '../../../model/webhook.ts';
import { StoreError } from '../log-store.ts';
import type { ClaimedCursor, WebhookStore } from '../webhook-store.ts';
import { parseCheckedJson, toCheckedJson } from './checked-json.ts';
import { changedInUse, type FileMark, noMark } from './high-water-mark.ts';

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
const fileSchema = z.object({
  format: z.literal(1),
  /** The number of writes so far. Files of 0.7.0 and earlier lack it. */
  position: count.default(0),
  cursors: z.record(z.string(), cursorSchema),
});

export const webhookFileName = 'webhooks.json';

/**
 * The file is read on first use, which throws StartError if it is unreadable. If it has lost cursors, their webhooks
 * start again at the beginning of the log, because a receiver can ignore a repeated event but cannot notice a missing one.
 */
export class WebhookFile implements WebhookStore {
  readonly #path: string;
  readonly #mark: FileMark;
  /** Epochs are not stored, because only one process can use a data_dir. */
  readonly #epochs = new Map<string, number>();
  /** Serialises the writes and the repairs. */
  readonly #lock = new Semaphore(1);
  #cursors: Promise<Map<string, WebhookCursor>> | undefined;
  #position = 0;
  #hasLostCursors = false;
  #needsRepair = false;
  /** The file's content. Undefined before the first write, and after one that failed. */
  #written: string | undefined;
  /** The write that has not started yet, which all further changes share. */
  #queued: Promise<void> | undefined;

  constructor(dataDir: string, mark: FileMark = noMark) {
    this.#path = join(dataDir, webhookFileName);
    this.#mark = mark;
  }

  async list(): Promise<ReadonlyMap<string, WebhookCursor>> {
    return new Map(await this.#load());
  }

  async create(names: readonly string[], initial: WebhookCursor): Promise<void> {
    const cursors = await this.#load();
    const start = this.#hasLostCursors ? { ...initial, sequence: 0 } : initial;
    for (const name of names) if (!cursors.has(name)) cursors.set(name, start);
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

  /** Writes the file again if it differs from the last write. Rejects if that fails. */
  async repair(): Promise<void> {
    const isIntact = await this.#lock.use(
      async () => this.#written === undefined || this.#written === (await this.#readText()),
    );
    if (!isIntact) this.#mark.report(changedInUse);
    this.#needsRepair ||= !isIntact;
    if (this.#needsRepair) await this.#write(await this.#load());
    this.#needsRepair = false;
  }

  #load(): Promise<Map<string, WebhookCursor>> {
    this.#cursors ??= this.#read();
    return this.#cursors;
  }

  async #read(): Promise<Map<string, WebhookCursor>> {
    const text = await this.#readText();
    const file =
      text === undefined ? { position: 0, cursors: {} } : fileSchema.safeParse(parseCheckedJson(text)).data;
    const { reached = 0 } = this.#mark;
    this.#position = Math.max(file?.position ?? 0, reached);
    this.#hasLostCursors = file === undefined || file.position < reached;
    if (this.#hasLostCursors)
      this.#mark.report('was damaged or had lost writes, so the webhooks deliver earlier events again');
    return new Map(Object.entries(file?.cursors ?? {}));
  }

  /** Returns undefined if the file is missing. */
  async #readText(): Promise<string | undefined> {
    try {
      return await readFile(this.#path, 'utf8');
    } catch (cause) {
      if (errorCode(cause) === 'ENOENT') return undefined;
      throw new StartError(`cannot read the webhook cursors in ${this.#path}: ${messageOf(cause)}`, {
        cause,
      });
    }
  }

  #write(cursors: ReadonlyMap<string, WebhookCursor>): Promise<void> {
    this.#queued ??= this.#lock.use(async () => {
      this.#queued = undefined;
      this.#written = undefined;
      this.#position += 1;
      const file = { format: 1, position: this.#position, cursors: Object.fromEntries(cursors) };
      const text = `${toCheckedJson(file)}\n`;
      await replaceFile(this.#path, text, { mode: 0o644, createsFolder: true }).catch((cause: unknown) => {
        throw new StoreError(`cannot write ${this.#path}: ${messageOf(cause)}`, { cause });
      });
      this.#written = text;
      await this.#mark.set(file.position);
    });
    return this.#queued;
  }
}
