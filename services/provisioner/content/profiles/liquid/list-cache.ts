// Size-bounded cache of filter results and indexes, for lists that never change.

import { toValue } from 'liquidjs';
import { isMap } from '../../../../../shared/json.ts';
import type { Equality } from './filter-call.ts';

type List = readonly unknown[];

export interface FilterResult {
  readonly value: unknown;
  /** The characters and list items that the filter counted against its template's limit. */
  readonly allocated: number;
}

/** The positions of the items, by the text of one property. */
type Index = ReadonlyMap<string, readonly number[]>;

interface Entry {
  readonly results: Map<string, FilterResult>;
  /** An index is undefined if the property cannot have one. */
  readonly indexes: Map<string, Index | undefined>;
}

/** In list items, which take eight bytes each. */
const maxSize = 16_000_000;
const sizeOfEntry = 64;
/** Liquid reads such a name as a key of the item, and as nothing else. */
const plainProperty = /^(?!(?:nil|null|true|false|empty|blank)$)[\p{L}_][\p{L}\w]*$/u;

/** It is emptied when it is full. An interrupted template could leave the links of an LRU list inconsistent. */
export class ListCache {
  #entries = new WeakMap<List, Entry>();
  #size = 0;

  get(list: List, key: string): FilterResult | undefined {
    return this.#entries.get(list)?.results.get(key);
  }

  set(list: List, key: string, result: FilterResult): void {
    this.#reserve(sizeOfEntry + key.length + result.allocated);
    this.#entryOf(list).results.set(key, result);
  }

  /** Returns the ascending positions of the items that can have all these values, or undefined if no index applies. */
  candidates(list: List, equalities: readonly Equality[]): readonly number[] | undefined {
    let shortest: readonly number[] | undefined;
    for (const { property, value } of equalities) {
      const index = this.#indexOf(list, property);
      if (index === undefined) continue;
      const positions = index.get(String(value)) ?? [];
      if (shortest === undefined || positions.length < shortest.length) shortest = positions;
    }
    return shortest;
  }

  #indexOf(list: List, property: string): Index | undefined {
    const { indexes } = this.#entryOf(list);
    if (indexes.has(property)) return indexes.get(property);
    const index = buildIndex(list, property);
    this.#reserve(sizeOfEntry + list.length);
    this.#entryOf(list).indexes.set(property, index);
    return index;
  }

  #entryOf(list: List): Entry {
    return this.#entries.getOrInsertComputed(list, () => ({ results: new Map(), indexes: new Map() }));
  }

  #reserve(size: number): void {
    this.#size += size;
    if (this.#size <= maxSize) return;
    this.#entries = new WeakMap();
    this.#size = size;
  }
}

function buildIndex(list: List, property: string): Index | undefined {
  if (!plainProperty.test(property)) return undefined;
  const index = new Map<string, number[]>();
  for (const [position, item] of list.entries()) {
    if (!isMap(item) || !Object.hasOwn(item, property) || item[property] === undefined) return undefined;
    // An empty number cell equals "".
    const value: unknown = toValue(item[property]) ?? '';
    if (typeof value === 'object') return undefined;
    const positions = index.get(String(value));
    if (positions === undefined) index.set(String(value), [position]);
    else positions.push(position);
  }
  return index;
}
