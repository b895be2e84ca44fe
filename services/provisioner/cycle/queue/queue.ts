// A fair queue: FIFO up to half full, and round-robin by source above that, so that one source cannot starve the
// others. Push, take and remove run in constant time.

import { LinkedList, type ListNode } from './linked-list.ts';

interface Source<T> {
  readonly name: string;
  readonly entries: LinkedList<Entry<T>>;
  /** The source's node in the round-robin rotation. */
  rotationNode: ListNode<string>;
}

interface Entry<T> {
  readonly value: T;
  readonly source: Source<T>;
}

interface EntryNodes<T> {
  readonly entry: Entry<T>;
  readonly inFifo: ListNode<Entry<T>>;
  readonly inSource: ListNode<Entry<T>>;
}

/** Holds each value at most once. */
export class Queue<T> {
  readonly #limit: number;
  readonly #fifo = new LinkedList<Entry<T>>();
  /** Names of the non-empty sources, in round-robin order. */
  readonly #rotation = new LinkedList<string>();
  readonly #sources = new Map<string, Source<T>>();
  readonly #nodes = new Map<T, EntryNodes<T>>();

  /** @param limit the nominal capacity; round-robin applies above half of it */
  constructor(limit: number) {
    this.#limit = limit;
  }

  get size(): number {
    return this.#fifo.size;
  }

  get oldest(): T | undefined {
    return this.#fifo.first?.value;
  }

  /** Appends a value. The caller enforces the limit. */
  pushTail(value: T, sourceName: string): void {
    if (this.#nodes.has(value)) return;
    const source = this.#source(sourceName);
    const entry = { value, source };
    this.#nodes.set(value, {
      entry,
      inFifo: this.#fifo.push(entry),
      inSource: source.entries.push(entry),
    });
  }

  /** Removes and returns the next value; undefined if the queue is empty. */
  take(): T | undefined {
    const next = this.#next();
    if (next === undefined) return undefined;
    const { source, value } = next;
    // Rotate the source in FIFO mode too, so that round-robin is fair as soon as it applies.
    this.#rotation.remove(source.rotationNode);
    source.rotationNode = this.#rotation.push(source.name);
    this.remove(value);
    return value;
  }

  /** Iterates in the order in which `take` would return the values. Invalid once the queue changes. */
  *inOrder(): IterableIterator<T> {
    const yielded = new Set<Entry<T>>();
    for (const entry of this.#roundRobinEntries()) {
      yielded.add(entry);
      yield entry.value;
    }
    for (const entry of this.#fifo) if (!yielded.has(entry)) yield entry.value;
  }

  /** Removes a value from any position. Does nothing if the value is not queued. */
  remove(value: T): void {
    const nodes = this.#nodes.get(value);
    if (nodes === undefined) return;
    const { source } = nodes.entry;
    this.#nodes.delete(value);
    this.#fifo.remove(nodes.inFifo);
    source.entries.remove(nodes.inSource);
    if (source.entries.size > 0) return;
    this.#rotation.remove(source.rotationNode);
    this.#sources.delete(source.name);
  }

  #next(): Entry<T> | undefined {
    if (this.#fifo.size * 2 <= this.#limit) return this.#fifo.first;
    const rotationNode = this.#rotation.first;
    return rotationNode === undefined ? undefined : this.#sources.get(rotationNode)?.entries.first;
  }

  /** Yields the entries that round-robin would take before the queue falls to half full. */
  *#roundRobinEntries(): IterableIterator<Entry<T>> {
    let left = this.#fifo.size;
    const others: IterableIterator<Entry<T>>[] = [];
    for (const name of this.#rotation) {
      if (left * 2 <= this.#limit) return;
      const { entries } = this.#source(name);
      if (entries.first === undefined) continue;
      left -= 1;
      yield entries.first;
      if (entries.size > 1) others.push(entries[Symbol.iterator]());
    }
    for (const source of others) source.next();
    for (let round = others; round.length > 0;) {
      const next: typeof round = [];
      for (const source of round) {
        if (left * 2 <= this.#limit) return;
        const { value, done } = source.next();
        if (done) continue;
        left -= 1;
        next.push(source);
        yield value;
      }
      round = next;
    }
  }

  #source(name: string): Source<T> {
    return this.#sources.getOrInsertComputed(name, () => ({
      name,
      entries: new LinkedList(),
      rotationNode: this.#rotation.push(name),
    }));
  }
}
