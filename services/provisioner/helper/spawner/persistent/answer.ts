// Finds the end of an answer, which is the first newline, in a persistent helper's output.

const lineEnd = 0x0a;

/** Tracks one answer as it arrives, without buffering it. */
export class Answer {
  readonly #limit: number;
  #bytes = 0;
  #isComplete = false;
  #isAlone = true;
  #isAmbiguous = false;

  /** @param limit the maximum line length in bytes */
  constructor(limit: number) {
    this.#limit = limit;
  }

  /** True once any byte has arrived. */
  get hasBegun(): boolean {
    return this.#bytes > 0 || this.#isComplete;
  }

  /** True once the newline has arrived. */
  get isComplete(): boolean {
    return this.#isComplete;
  }

  get isTooLarge(): boolean {
    return this.#bytes > this.#limit;
  }

  /** True if no bytes followed the newline. */
  get isAlone(): boolean {
    return this.#isAlone;
  }

  /** True if anything other than whitespace followed the newline, which makes the answer ambiguous. */
  get isAmbiguous(): boolean {
    return this.#isAmbiguous;
  }

  /** Consumes a chunk of output and returns the part that belongs to the line. */
  push(chunk: Buffer): Buffer {
    if (this.#isComplete) {
      this.#pushExcess(chunk);
      return chunk.subarray(0, 0);
    }
    const end = chunk.indexOf(lineEnd);
    const part = end === -1 ? chunk : chunk.subarray(0, end);
    this.#bytes += part.length;
    if (end !== -1) {
      this.#isComplete = true;
      this.#pushExcess(chunk.subarray(end + 1));
    }
    return part;
  }

  #pushExcess(chunk: Buffer): void {
    if (chunk.length === 0) return;
    this.#isAlone = false;
    this.#isAmbiguous ||= !chunk.every(isWhiteSpace);
  }
}

/** Whitespace as defined by JSON. */
function isWhiteSpace(byte: number): boolean {
  return byte === 0x20 || byte === 0x09 || byte === lineEnd || byte === 0x0d;
}
