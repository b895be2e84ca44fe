// Keeps the last bytes of a stream in bounded memory.

export class Tail {
  readonly #limit: number;
  #kept: Buffer = Buffer.alloc(0);
  #total = 0;

  constructor(limit: number) {
    this.#limit = limit;
  }

  /** The number of bytes pushed, including discarded ones. */
  get total(): number {
    return this.#total;
  }

  push(chunk: Buffer): void {
    this.#total += chunk.length;
    const joined = chunk.length >= this.#limit ? chunk : Buffer.concat([this.#kept, chunk]);
    // Copy, because a slice would retain the whole chunk.
    this.#kept = Buffer.from(joined.subarray(Math.max(joined.length - this.#limit, 0)));
  }

  /** Returns the kept bytes as text, skipping a UTF-8 character that truncation split. */
  toString(): string {
    let start = 0;
    if (this.#total > this.#kept.length) {
      while (start < 3 && ((this.#kept[start] ?? 0) & 0xc0) === 0x80) start += 1;
    }
    return this.#kept.toString('utf8', start);
  }
}
