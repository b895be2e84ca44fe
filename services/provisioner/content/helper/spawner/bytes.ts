// Collects a program's output in one growing buffer. A list of chunks would use far more memory than the data itself if
// a program wrote one byte at a time.

const initialCapacity = 4_096;

export class Bytes {
  #buffer: Buffer = Buffer.alloc(0);
  #length = 0;

  push(chunk: Buffer): void {
    const needed = this.#length + chunk.length;
    if (needed > this.#buffer.length) {
      const grown = Buffer.allocUnsafe(Math.max(needed, this.#buffer.length * 2, initialCapacity));
      this.#buffer.copy(grown, 0, 0, this.#length);
      this.#buffer = grown;
    }
    chunk.copy(this.#buffer, this.#length);
    this.#length = needed;
  }

  get length(): number {
    return this.#length;
  }

  toString(): string {
    return this.#buffer.toString('utf8', 0, this.#length);
  }
}
