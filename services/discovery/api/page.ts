// Keyset pagination over an unordered collection. Items may be added or removed between pages.

interface Identified {
  readonly identity: string;
}

export interface Page<T> {
  /** Ordered by identity. */
  readonly items: readonly T[];
  /** True if another page follows. */
  readonly more: boolean;
}

/**
 * Returns the first `size` items whose identity sorts after `after`, in one pass over all items.
 *
 * @param after need not exist in `items`; empty for the first page
 */
export function pageOf<T extends Identified>(items: Iterable<T>, after: string, size: number): Page<T> {
  const wanted = size + 1;
  let candidates: T[] = [];
  let bound: string | undefined;
  for (const item of items) {
    if (item.identity <= after || (bound !== undefined && item.identity >= bound)) continue;
    candidates.push(item);
    if (candidates.length < 2 * wanted) continue;
    candidates = smallest(candidates, wanted);
    bound = candidates.at(-1)?.identity;
  }
  candidates = smallest(candidates, wanted);
  return { items: candidates.slice(0, size), more: candidates.length > size };
}

function smallest<T extends Identified>(items: T[], count: number): T[] {
  items.sort((left, right) => (left.identity < right.identity ? -1 : left.identity > right.identity ? 1 : 0));
  return items.slice(0, count);
}
