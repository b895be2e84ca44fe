// The stored form of the keyed store's entries and counters, and the limits that every implementation enforces.

import { randomUUID } from 'node:crypto';
import type { KeyedEntry, PutOptions } from './keyed-store.ts';

export interface KeyedRow {
  readonly space: string;
  readonly key: string;
  readonly version: string;
  /** JSON text, in which NUL and lone surrogates are escaped. */
  readonly value: string;
}

export interface CounterRow {
  readonly key: string;
  readonly used: number;
}

export interface KeyedContents {
  readonly rows: readonly KeyedRow[];
  readonly counters: readonly CounterRow[];
}

/** A space and a key together must fit in a PostgreSQL index entry. */
const maxNameBytes = 1_024;
export const maxValueBytes = 256 * 1_024;

/** Returns true if the text can be a space, a key or a counter. PostgreSQL stores neither NUL nor lone surrogates. */
export function isStorableName(name: string): boolean {
  return name !== '' && Buffer.byteLength(name) <= maxNameBytes && !/[\0\p{Surrogate}]/u.test(name);
}

/**
 * Validates the arguments of a put, and returns its row with a new version.
 *
 * @throws RangeError
 */
export function newRow(space: string, key: string, value: unknown, { spend }: PutOptions): KeyedRow {
  const refuse = (why: string) =>
    new RangeError(`cannot store ${JSON.stringify(`${space}/${key}`.slice(0, 300))}: ${why}`);
  if (![space, key, spend?.counter ?? key].every(isStorableName))
    throw refuse(`a space, key or counter must be 1 to ${maxNameBytes} bytes of UTF-8 without NUL`);
  if (spend !== undefined && !Number.isSafeInteger(spend.limit))
    throw refuse(`the counter's limit ${spend.limit} is not an integer`);
  const json: string | undefined = JSON.stringify(value);
  if (json === undefined || Buffer.byteLength(json) > maxValueBytes)
    throw refuse(`the value must be JSON of at most ${maxValueBytes} bytes`);
  return { space, key, version: randomUUID(), value: json };
}

/** Parses a row. The caller gets its own copy of the value. */
export function toEntry({ key, value, version }: KeyedRow): KeyedEntry {
  return { key, value: JSON.parse(value), version };
}
