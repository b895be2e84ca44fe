// A doubly linked list with constant-time push, shift and removal.

/** A handle for removing a value from the list that returned it. */
export interface ListNode<T> {
  readonly value: T;
}

interface Link<T> extends ListNode<T> {
  previous: Link<T> | undefined;
  next: Link<T> | undefined;
  owner: LinkedList<T> | undefined;
}

export class LinkedList<T> {
  #first: Link<T> | undefined;
  #last: Link<T> | undefined;
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get first(): T | undefined {
    return this.#first?.value;
  }

  /** Appends a value. */
  push(value: T): ListNode<T> {
    const link: Link<T> = { value, previous: this.#last, next: undefined, owner: this };
    if (this.#last === undefined) this.#first = link;
    else this.#last.next = link;
    this.#last = link;
    this.#size += 1;
    return link;
  }

  /** Removes and returns the first value; undefined if the list is empty. */
  shift(): T | undefined {
    const first = this.#first;
    if (first !== undefined) this.remove(first);
    return first?.value;
  }

  /** Removes a node. Does nothing if it was already removed or belongs to another list. */
  remove(node: ListNode<T>): void {
    const link = node as Link<T>;
    if (link.owner !== this) return;
    if (link.previous === undefined) this.#first = link.next;
    else link.previous.next = link.next;
    if (link.next === undefined) this.#last = link.previous;
    else link.next.previous = link.previous;
    link.owner = undefined;
    link.previous = undefined;
    link.next = undefined;
    this.#size -= 1;
  }

  *[Symbol.iterator](): IterableIterator<T> {
    for (let link = this.#first; link !== undefined; link = link.next) yield link.value;
  }
}
