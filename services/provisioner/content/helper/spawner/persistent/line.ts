// The framing of a persistent helper's requests and answers, each of which is one line.

/** These are only whitespace in JSON. Some line readers treat a lone carriage return as a line ending. */
const lineBreaks = /\r\n|[\r\n]/g;
/** These may appear unescaped in JSON strings, but some readers, including Node's readline, split lines on them. */
const lineSeparators = /[\u0085\u2028\u2029]/g;

/** Returns JSON text as one newline-terminated line. The meaning is preserved only for valid JSON. */
export function asLine(json: string): string {
  const text = json.trimEnd().replace(lineBreaks, ' ');
  return `${text.replace(lineSeparators, escaped)}\n`;
}

function escaped(character: string): string {
  return `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
}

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
