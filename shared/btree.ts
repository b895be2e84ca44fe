// Exports the B+ tree of sorted-btree, a sorted map.

import sortedBtree from 'sorted-btree';

/** Vitest resolves the default import of this CommonJS package to the class, and Node.js to the whole module. */
export const BTree: typeof sortedBtree.default = sortedBtree.default ?? sortedBtree;
export type BTree<K, V> = sortedBtree.default<K, V>;
