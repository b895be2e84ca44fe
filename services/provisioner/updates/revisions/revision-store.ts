// Stores the published revisions in the keyed store. A revision's chunks are written first, and one compare-and-swap of the
// history then makes it current, so an interrupted publication changes nothing.

import { randomUUID } from 'node:crypto';
import * as z from 'zod';
import type { Bundle } from '../../content/profiles/bundle.ts';
import { noLogId } from '../../model/restored.ts';
import type { KeyedStore } from '../../state/store/keyed-store.ts';
import { type Entry, Space, siteEntry } from '../../state/store/space.ts';
import { DamagedRevisionError, packBundle, unpackBundle } from './archive.ts';

const publicationSchema = z.object({
  id: z.string(),
  by: z.string(),
  /** Unix milliseconds. */
  at: z.number(),
  /** The latest commit that was applied with these files while they were current. */
  commit: z.string(),
  isUndo: z.boolean(),
  /** Counts the site's publications, from 1. */
  sequence: z.int(),
  /** `SEQUENCE/UUID`, in which the UUID is the ID of its change. The chunks have the keys `prefix/0`, `prefix/1` and so on. */
  prefix: z.string(),
  /** The size of the archive. */
  bytes: z.int(),
});

export const historySchema = z.object({
  format: z.literal(1),
  /** The event log's ID when an admin last published. */
  logId: z.string(),
  /** Newest first. */
  publications: z.array(publicationSchema),
});

/** Part of an archive, in base64. */
export const chunkSchema = z.string();

export type Publication = z.infer<typeof publicationSchema>;

export interface History extends Omit<StoredHistory, 'format'> {
  /** The entry's version. Empty if nothing was ever published. */
  readonly version: string;
}

type StoredHistory = z.infer<typeof historySchema>;

const chunkSpace = 'revision-chunks';
/** An invalid entry counts as empty, so that an admin can publish over it. */
const emptyHistory: StoredHistory = { format: 1, logId: noLogId, publications: [] };
/** In base64, this fits a value of the store. */
const chunkBytes = 180 * 1_024;
/** The current and the previous revision are kept whatever their size. */
const retention = {
  minCount: 2,
  /** The stored publications of revisions. @limit rollouts The oldest are deleted. */
  maxCount: 50,
  /**
   * All stored revisions, compressed.
   * @limit rollouts The oldest are deleted, but the current and the previous one are always kept.
   */
  maxBytes: 64 * 2 ** 20,
};

/** Methods reject with the store's error. */
export class RevisionStore {
  readonly #store: KeyedStore;
  readonly #history: Entry<StoredHistory>;
  readonly #chunks: Space<string | null>;

  constructor(store: KeyedStore) {
    this.#store = store;
    this.#history = siteEntry(store, 'revisions', historySchema, emptyHistory);
    this.#chunks = new Space<string | null>(store, chunkSpace, chunkSchema, null);
  }

  async history(): Promise<History> {
    const { value = emptyHistory, version = '' } = (await this.#history.read()) ?? {};
    return { version, logId: value.logId, publications: value.publications };
  }

  /** @throws DamagedRevisionError */
  async read({ prefix, bytes }: Publication): Promise<Bundle> {
    const chunks: Buffer[] = [];
    for (let index = 0; index * chunkBytes < bytes; index++) {
      const text = await this.#chunks.at(`${prefix}/${index}`).get();
      if (typeof text !== 'string') throw new DamagedRevisionError('a part of it is missing from the store');
      chunks.push(Buffer.from(text, 'base64'));
    }
    return await unpackBundle(Buffer.concat(chunks));
  }

  /**
   * Makes a revision current. Returns false, and changes nothing, if `base` is no longer the stored history.
   *
   * @throws the signal's reason if it is aborted while the chunks are written
   */
  async publish(
    base: History,
    bundle: Bundle,
    {
      change = randomUUID(),
      ...details
    }: Pick<Publication, 'id' | 'by' | 'at' | 'commit' | 'isUndo'> & { readonly change?: string | undefined },
    logId: string,
    signal?: AbortSignal,
  ): Promise<boolean> {
    const archive = await packBundle(bundle);
    const sequence = (base.publications[0]?.sequence ?? 0) + 1;
    const prefix = `${sequence}/${change}`;
    try {
      await this.#writeChunks(prefix, archive, signal);
    } catch (error) {
      // Repeated attempts must not fill the store. If this fails too, the next publication deletes the chunks.
      await this.#chunks.deleteAll(`${prefix}/`).catch(() => {});
      throw error;
    }
    const added = { ...details, sequence, prefix, bytes: archive.length };
    return await this.#write(base, retained([added, ...base.publications]), logId);
  }

  /** Records that the current revision is still wanted under this log. Returns false if `base` is outdated. */
  confirm(base: History, logId: string): Promise<boolean> {
    return this.#write(base, base.publications, logId);
  }

  /** Replaces the commit of the current revision. Returns false if `base` is outdated. */
  setCommit(base: History, commit: string): Promise<boolean> {
    const publications = base.publications.map((each, index) => (index === 0 ? { ...each, commit } : each));
    return this.#write(base, publications, base.logId);
  }

  /** Deletes the chunks of dropped revisions, and of publications that lost or were interrupted. */
  async deleteUnused(): Promise<void> {
    const { publications } = await this.history();
    const latest = publications[0]?.sequence ?? 0;
    let after = '';
    for (;;) {
      const [first] = await this.#store.list(chunkSpace, after, 1);
      if (first === undefined) return;
      const prefix = first.key.slice(0, first.key.lastIndexOf('/'));
      // A publication with a later number may still be in progress.
      const isSettled = Number.parseInt(prefix, 10) <= latest;
      if (isSettled && !publications.some((each) => each.prefix === prefix))
        await this.#chunks.deleteAll(`${prefix}/`);
      const end = `${prefix}/~`;
      after = end > first.key ? end : first.key;
    }
  }

  async #writeChunks(prefix: string, archive: Buffer, signal: AbortSignal | undefined): Promise<void> {
    for (let index = 0; index * chunkBytes < archive.length; index++) {
      const text = archive.toString('base64', index * chunkBytes, (index + 1) * chunkBytes);
      await this.#chunks.at(`${prefix}/${index}`).create(text);
      signal?.throwIfAborted();
    }
  }

  async #write(base: History, publications: Publication[], logId: string): Promise<boolean> {
    const value: StoredHistory = { ...(await this.#history.read())?.value, format: 1, logId, publications };
    return (await this.#history.write(value, base.version || undefined)) !== undefined;
  }
}

/** Returns the ID of the change that made a publication. */
export function changeIdOf({ prefix }: Publication): string {
  return prefix.slice(prefix.indexOf('/') + 1);
}

function retained(publications: readonly Publication[]): Publication[] {
  let bytes = 0;
  return publications.slice(0, retention.maxCount).filter((each, index) => {
    bytes += each.bytes;
    return index < retention.minCount || bytes <= retention.maxBytes;
  });
}
