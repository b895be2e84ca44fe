// Reads and edits the keyed store's entries through their schemas.
//
// Members of two releases can share a store, so an entry can have fields that this release does not know. The value
// that an edit receives still has them, at every depth. For example, `(it) => ({ ...it, phase: 'ENDED' })` ends a
// change and keeps a title that a later release has given it. `get` and the listings return only the known fields,
// and `set` replaces the whole entry.

import { setImmediate } from 'node:timers/promises';
import type * as z from 'zod';
import { type KeyedStore, type PutOptions, type SiteKey, type SpaceName, siteSpace } from './keyed-store.ts';

export interface Versioned<T> {
  readonly value: T;
  readonly version: string;
}

/** An entry of a listing. Its value is undefined if it is invalid. */
export interface Listed<T> extends Versioned<T | undefined> {
  readonly key: string;
}

export interface Range {
  readonly prefix?: string;
  /** The listing starts after this key. Default: the prefix. */
  readonly after?: string;
  readonly pageSize?: number;
}

/** Returns the next value. To leave the entry as it is, it returns `current` itself or undefined. */
type Edit<T> = (
  current: T | undefined,
  version: string | undefined,
) => T | undefined | Promise<T | undefined>;

interface Format<T> {
  readonly store: KeyedStore<string>;
  readonly space: string;
  readonly schema: z.ZodType<T>;
  readonly ifInvalid: T | undefined;
}

/** Methods reject with the store's error. */
export class Space<T> {
  readonly #format: Format<T>;

  /** @param ifInvalid takes the place of an invalid value. Without it, reading such an entry rejects. */
  constructor(
    store: KeyedStore,
    space: Exclude<SpaceName, typeof siteSpace>,
    schema: z.ZodType<T>,
    ifInvalid?: T,
  ) {
    this.#format = { store, space, schema, ifInvalid };
  }

  at(key: string): Entry<T> {
    return new Entry(this.#format, key);
  }

  /** Yields the entries in the order of their keys, and lets other work run between the pages. */
  async *pages({ prefix = '', after = prefix, pageSize = 1_000 }: Range = {}): AsyncGenerator<Listed<T>[]> {
    const { store, space, schema, ifInvalid } = this.#format;
    const parse = (value: unknown) => {
      const parsed = schema.safeParse(value);
      return parsed.success ? parsed.data : ifInvalid;
    };
    for (let last = after; ; await setImmediate()) {
      const page = (await store.list(space, last, pageSize)).filter(({ key }) => key.startsWith(prefix));
      if (page.length > 0) yield page.map((each) => ({ ...each, value: parse(each.value) }));
      if (page.length < pageSize) return;
      last = page.at(-1)?.key ?? last;
    }
  }

  async *entries(range?: Range): AsyncGenerator<Listed<T>> {
    for await (const page of this.pages(range)) yield* page;
  }

  /** Deletes the entries whose keys extend the prefix. The pages are small, because the values can be large. */
  async deleteAll(prefix: string): Promise<void> {
    for await (const page of this.pages({ prefix, pageSize: 16 }))
      await Promise.all(page.map(({ key, version }) => this.at(key).deleteIf(version)));
  }
}

/** Returns one of the entries that a site has once. `ifInvalid` is as for a {@link Space}. */
export function siteEntry<T>(store: KeyedStore, key: SiteKey, schema: z.ZodType<T>, ifInvalid?: T): Entry<T> {
  return new Entry({ store, space: siteSpace, schema, ifInvalid }, key);
}

/** Methods reject with the store's error. */
export class Entry<T> {
  readonly #format: Format<T>;
  readonly #key: string;

  constructor(format: Format<T>, key: string) {
    this.#format = format;
    this.#key = key;
  }

  /** Returns the known fields, or undefined if the entry is absent. */
  async get(): Promise<T | undefined> {
    const { store, space, schema } = this.#format;
    const entry = await store.get(space, this.#key);
    if (entry === undefined) return undefined;
    const parsed = schema.safeParse(entry.value);
    return parsed.success ? parsed.data : this.#invalid(parsed.error);
  }

  /** Edits the entry by compare-and-swap, and returns its value. After a conflict, it calls `edit` again. */
  async update(edit: Edit<T>): Promise<T | undefined> {
    for (;;) {
      const current = await this.read();
      const next = await edit(current?.value, current?.version);
      if (next === undefined || next === current?.value) return current?.value;
      if ((await this.write(next, current?.version)) !== undefined) return next;
    }
  }

  /** Replaces any value, and returns the new version. */
  async set(value: T, spend?: PutOptions['spend']): Promise<string> {
    const { store, space } = this.#format;
    for (;;) {
      const ifVersion = (await store.get(space, this.#key))?.version ?? null;
      const result = await store.put(space, this.#key, value, { ifVersion, spend });
      if (result.status === 'OK') return result.version;
    }
  }

  async delete(): Promise<void> {
    const { store, space } = this.#format;
    for (;;) {
      const entry = await store.get(space, this.#key);
      if (entry === undefined || (await this.deleteIf(entry.version))) return;
    }
  }

  /** The first half of {@link update}, for a caller that must handle a conflict itself. */
  async read(): Promise<Versioned<T> | undefined> {
    const { store, space, schema } = this.#format;
    const entry = await store.get(space, this.#key);
    if (entry === undefined) return undefined;
    const parsed = schema.safeParse(entry.value);
    const value = parsed.success ? withUnknownFields(parsed.data, entry.value) : this.#invalid(parsed.error);
    return { value, version: entry.version };
  }

  /**
   * The second half of {@link update}. Returns the new version, or undefined after a conflict.
   *
   * @param version the version that was read, or undefined if the entry must be absent
   */
  async write(value: T, version: string | undefined): Promise<string | undefined> {
    const { store, space } = this.#format;
    const result = await store.put(space, this.#key, value, { ifVersion: version ?? null });
    return result.status === 'OK' ? result.version : undefined;
  }

  /** Returns false, and changes nothing, if the entry exists. */
  async create(value: T): Promise<boolean> {
    return (await this.write(value, undefined)) !== undefined;
  }

  /** Returns false, and changes nothing, if the entry has another version. */
  async deleteIf(version: string): Promise<boolean> {
    const { store, space } = this.#format;
    return (await store.delete(space, this.#key, version)) === 'OK';
  }

  #invalid(error: z.ZodError): T {
    if (this.#format.ifInvalid === undefined) throw error;
    return this.#format.ifInvalid;
  }
}

/** Returns a parsed value with the fields that its schema has removed from the stored one. */
export function withUnknownFields<T>(parsed: T, stored: unknown): T {
  if (parsed === stored) return parsed;
  if (Array.isArray(parsed) && Array.isArray(stored))
    return parsed.map((item, index): unknown => withUnknownFields(item, stored[index])) as T;
  if (!isRecord(parsed) || !isRecord(stored)) return parsed;
  const known = Object.entries(parsed).map(([name, value]) => [name, withUnknownFields(value, stored[name])]);
  return { ...stored, ...Object.fromEntries(known) };
}

function isRecord(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}
