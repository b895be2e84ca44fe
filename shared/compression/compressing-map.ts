// A map in the order in which its entries were set, for what is kept of a whole fleet for hours and seldom asked for.
// Entries that were set one after the other are a block, which is compressed when nobody has used it for a while.

import type { Clock } from '../clock.js';
import { OldestFirst } from '../oldest-first.js';
import { blockSize, Compressed, inSpareTime } from './compressed.js';

/** A block is compressed so long after its last use, and so never more often than that: milliseconds. */
const idleMs = 30_000;

interface Block<K, V> {
  entries: Map<K, V> | Compressed<Map<K, V>>;
}

/**
 * Values are plain data, as `structuredClone` takes it. One that was given out may be changed in place until the next
 * {@link compressIdle}; after that the map may have a copy of it.
 */
export class CompressingMap<K extends string, V> {
  readonly #clock: Clock;
  readonly #blockOf = new Map<K, Block<K, V>>();
  /** None of them is empty. */
  readonly #blocks = new OldestFirst<Block<K, V>, true>();
  /** Those that are not compressed, and when each was last used: monotonic milliseconds. */
  readonly #expanded = new OldestFirst<Block<K, V>, number>();
  /** The newest, while it has room. */
  #filling: Block<K, V> | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get size(): number {
    return this.#blockOf.size;
  }

  /** The one that was set before all others; undefined where there is none. */
  get oldest(): { readonly key: K; readonly value: V } | undefined {
    const block = this.#blocks.oldest?.key;
    const entry = block && this.#use(block).entries().next().value;
    return entry && { key: entry[0], value: entry[1] };
  }

  get(key: K): V | undefined {
    const block = this.#blockOf.get(key);
    return block && this.#use(block).get(key);
  }

  /** It is the newest then, also where there was one with this key. */
  set(key: K, value: V): void {
    this.delete(key);
    const block = this.#filling ?? this.#newBlock();
    const { size } = this.#use(block).set(key, value);
    this.#blockOf.set(key, block);
    this.#filling = size < blockSize ? block : undefined;
  }

  /** A key that is not there changes nothing. */
  delete(key: K): void {
    const block = this.#blockOf.get(key);
    if (block === undefined) return;
    this.#blockOf.delete(key);
    const entries = this.#use(block);
    entries.delete(key);
    if (entries.size > 0) return;
    this.#blocks.delete(block);
    this.#expanded.delete(block);
    if (block === this.#filling) this.#filling = undefined;
  }

  /**
   * Compresses some of what was not used of late. To be called about once a second.
   *
   * @param isWanted whether an entry is to be at hand all the same
   */
  compressIdle(isWanted: (key: K) => boolean = () => false): void {
    const until = this.#clock.monotonic() - idleMs;
    inSpareTime(this.#clock, () => {
      const { oldest } = this.#expanded;
      if (oldest === undefined || oldest.value > until) return false;
      const block = oldest.key;
      const entries = this.#use(block);
      if ([...entries.keys()].some(isWanted)) return true;
      block.entries = new Compressed(entries);
      this.#expanded.delete(block);
      return true;
    });
  }

  #newBlock(): Block<K, V> {
    const block = { entries: new Map<K, V>() };
    this.#blocks.set(block, true);
    return block;
  }

  #use(block: Block<K, V>): Map<K, V> {
    if (block.entries instanceof Compressed) block.entries = block.entries.expand();
    this.#expanded.set(block, this.#clock.monotonic());
    return block.entries;
  }
}
