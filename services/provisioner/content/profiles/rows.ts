// Converts the data file's rows to template values, and repeats the lookups that templates have made in them.

import { hash } from 'node:crypto';
import { LRUCache } from 'lru-cache';
import type { Identity } from '../../../../shared/model/identity.ts';
import { typedValue } from './column-types.ts';
import { type DataTable, rowOf } from './data-table.ts';
import { applyChain } from './liquid/engine.ts';
import { ListCache } from './liquid/list-cache.ts';
import { RenderBudget } from './liquid/render-budget.ts';
import { type Chain, ListReader } from './liquid/shared-list.ts';
import { EmptyNumber, trusted, type Use } from './liquid/values.ts';

/** The work that all nodes share for one table. Liquid cannot change its values. */
interface SharedRows {
  readonly byUse: Partial<Record<Use, readonly object[]>>;
  readonly cache: ListCache;
  /** By lookup. */
  readonly digests: LRUCache<string, string>;
}

const sharedRows = new WeakMap<DataTable, SharedRows>();
const maxCachedCharacters = 2 ** 24;

/** Returns a reader of `rows` for one rendering. */
export function readRows(table: DataTable, use: Use): ListReader {
  const { byUse, cache } = sharedRowsOf(table);
  byUse[use] ??= typedRows(table, use);
  return new ListReader(byUse[use], cache);
}

/** Encodes a chain of filters on `rows` as a lookup, which can be stored. */
export function encodeLookup(use: Use, chain: Chain): string {
  return JSON.stringify([use, chain]);
}

/** The lookup whose result is the whole table. */
export const allRows: string = encodeLookup('text', []);

/** Returns a digest of the lookup's result. If the lookup is invalid or fails, the digest covers the whole table. */
export function digestOfLookup(table: DataTable, lookup: string): string {
  if (lookup === allRows) return table.digest;
  const { digests } = sharedRowsOf(table);
  const digest = digests.get(lookup) ?? computeDigest(table, lookup);
  digests.set(lookup, digest);
  return digest;
}

function computeDigest(table: DataTable, lookup: string): string {
  try {
    const [use, chain] = JSON.parse(lookup) as [Use, Chain];
    const { list } = readRows(table, use);
    const budget = new RenderBudget();
    return hash(
      'sha256',
      budget.measure(() => JSON.stringify({ result: applyChain(list, chain, budget) })),
      'base64url',
    );
  } catch {
    return table.digest;
  }
}

function sharedRowsOf(table: DataTable): SharedRows {
  return sharedRows.getOrInsertComputed(table, () => ({
    byUse: {},
    cache: new ListCache(),
    digests: new LRUCache({
      maxSize: maxCachedCharacters,
      sizeCalculation: (digest, lookup) => digest.length + lookup.length,
    }),
  }));
}

function typedRows(table: DataTable, use: Use): object[] {
  const emptyNumbers = new Map<string, EmptyNumber>();
  return [...table.rows.keys()].map((each) => typedRow(rowOf(table, each), table, use, emptyNumbers));
}

/** Gives each cell its column's type. */
export function typedRow(
  row: Readonly<Record<string, string>> | undefined,
  table: DataTable | undefined,
  use: Use,
  emptyNumbers = new Map<string, EmptyNumber>(),
): object {
  const emptyNumber = (column: string) => {
    const value = emptyNumbers.getOrInsertComputed(column, () => new EmptyNumber(column, table?.name ?? ''));
    return value.at(table?.rows.get(row?.identity as Identity)?.line ?? 0);
  };
  return Object.fromEntries(
    Object.entries(row ?? {}).map(([column, cell]) => {
      const value = typedValue(cell, table?.types.get(column)) ?? emptyNumber(column);
      // A cell must not become shell syntax. Only vars may, because they are written in the same file as the command.
      return [column, use === 'command' ? value : trusted(value, use)];
    }),
  );
}
