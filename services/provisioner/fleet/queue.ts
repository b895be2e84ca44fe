// Who is next. First in, first out, and over half full in turns of the source addresses, so that one
// source cannot starve the rest (design, section 5). Every operation takes constant time.

import { LinkedList, type ListNode } from './linked-list.js';

interface Source<T> {
  readonly name: string;
  readonly entries: LinkedList<Entry<T>>;
  /** Its place in the ring of turns. */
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

/** A queue in which each value stands at most once. */
export class Queue<T> {
  readonly #limit: number;
  readonly #fifo = new LinkedList<Entry<T>>();
  /** Names of the sources that have entries; whose turn is next stands first. */
  readonly #rotation = new LinkedList<string>();
  readonly #sources = new Map<string, Source<T>>();
  readonly #nodes = new Map<T, EntryNodes<T>>();

  /** @param limit how many values it is meant for: over half of that it is over half full */
  constructor(limit: number) {
    this.#limit = limit;
  }

  get size(): number {
    return this.#fifo.size;
  }

  /** The value that stands first in line. */
  get oldest(): T | undefined {
    return this.#fifo.first?.value;
  }

  /** Adds at the tail, also beyond the limit: who calls knows what has to fit. */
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

  /** Takes the next value out; undefined where none waits. */
  take(): T | undefined {
    const next = this.#next();
    if (next === undefined) return undefined;
    const { source, value } = next;
    // Every value taken costs its source its turn, also under half full: turns then are fair from the
    // first one that counts.
    this.#rotation.remove(source.rotationNode);
    source.rotationNode = this.#rotation.push(source.name);
    this.remove(value);
    return value;
  }

  /** The values in the order in which they would be taken if none came or went. Not to be used across changes. */
  *inOrder(): IterableIterator<T> {
    const yielded = new Set<Entry<T>>();
    for (const entry of this.#roundRobinEntries()) {
      yielded.add(entry);
      yield entry.value;
    }
    for (const entry of this.#fifo) if (!yielded.has(entry)) yield entry.value;
  }

  /** Takes a value out wherever it stands. A value that is not there changes nothing. */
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

  /** What goes before the line, while it is over half full. */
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
    for (let round = others; round.length > 0; ) {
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
    const known = this.#sources.get(name);
    if (known !== undefined) return known;
    const source: Source<T> = { name, entries: new LinkedList(), rotationNode: this.#rotation.push(name) };
    this.#sources.set(name, source);
    return source;
  }
}
