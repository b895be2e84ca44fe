// Wraps a secret string so that it cannot leak into logs, events, errors or JSON by accident.

import { createHash, timingSafeEqual } from 'node:crypto';
import { inspect } from 'node:util';

const mask = '[secret]';

/** Only {@link Secret.reveal} returns the value. Printing or serialising it produces `[secret]`. */
export class Secret {
  readonly #value: string;

  constructor(value: string) {
    this.#value = value;
  }

  /** Returns the plaintext. Do not store the result. */
  reveal(): string {
    return this.#value;
  }

  /** Compares in constant time. */
  equals(other: Secret): boolean {
    return timingSafeEqual(digest(this.#value), digest(other.#value));
  }

  toString(): string {
    return mask;
  }

  toJSON(): string {
    return mask;
  }

  [inspect.custom](): string {
    return mask;
  }
}

/** Hashing gives timingSafeEqual inputs of equal length. */
function digest(text: string): Buffer {
  return createHash('sha256').update(text, 'utf8').digest();
}
