// Canaries: secrets that can be detected in any output, whole or in part, verbatim or in a common encoding.

import { randomBytes } from 'node:crypto';

/** Secrets are searched in aligned pieces of this size. Any fragment twice as long contains a whole piece. */
const pieceBytes = 8;

/** Named output to search. */
export interface Source {
  readonly name: string;
  readonly content: string | Buffer;
}

export class Canary {
  readonly name: string;
  readonly bytes: Buffer;
  readonly #patterns: readonly Buffer[];

  /** @param secret must contain at least 16 random bytes */
  constructor(name: string, secret: string | Buffer) {
    this.name = name;
    this.bytes = Buffer.from(secret);
    if (this.bytes.length < 2 * pieceBytes) throw new Error(`${name} is too short to be recognised`);
    this.#patterns = piecesOf(this.bytes).flatMap(encodingsOf);
  }

  /** Creates a random text canary without characters that need escaping. */
  static text(name: string): Canary {
    return new Canary(
      name,
      randomBytes(24)
        .toString('hex')
        .replaceAll(/[0-9]/g, (digit) => letterOf(digit)),
    );
  }

  get text(): string {
    return this.bytes.toString();
  }

  isIn(content: Buffer): boolean {
    return this.#patterns.some((pattern) => content.includes(pattern));
  }
}

/** Returns one message for each canary found in each source. */
export function findLeaks(canaries: readonly Canary[], sources: readonly Source[]): string[] {
  return sources.flatMap(({ name, content }) => {
    const bytes = Buffer.from(content);
    return canaries.filter((canary) => canary.isIn(bytes)).map((canary) => `${canary.name} is in ${name}`);
  });
}

/** Maps a digit to a letter that is not a hex digit and needs no escaping in URLs, JSON or shells. */
function letterOf(digit: string): string {
  return 'GHJKLMNPQR'[Number(digit)] ?? '';
}

function piecesOf(bytes: Buffer): Buffer[] {
  const count = Math.floor(bytes.length / pieceBytes);
  return Array.from({ length: count }, (_, index) =>
    bytes.subarray(index * pieceBytes, (index + 1) * pieceBytes),
  );
}

/** Returns the piece verbatim, in hex, as a list of numbers, and in base64 at all three alignments. */
function encodingsOf(piece: Buffer): Buffer[] {
  const hex = piece.toString('hex');
  const base64 = [0, 1, 2].map((before) => base64Within(piece, before));
  const texts = [
    ...[hex, hex.toUpperCase(), spaced(hex, ' '), spaced(hex, ':'), [...piece].join(',')],
    ...base64,
    ...base64.map((text) => text.replaceAll('+', '-').replaceAll('/', '_')),
    ...base64.map(encodeURIComponent),
  ];
  return [piece, ...new Set(texts)].map((pattern) => Buffer.from(pattern));
}

/** Returns the base64 characters that depend only on the piece, if `before` bytes precede it in its 3-byte group. */
function base64Within(piece: Buffer, before: number): string {
  const text = Buffer.concat([Buffer.alloc(before), piece])
    .toString('base64')
    .replaceAll('=', '');
  const first = Math.ceil((before * 8) / 6);
  const last = Math.floor(((before + piece.length) * 8) / 6);
  return text.slice(first, last);
}

function spaced(hex: string, by: string): string {
  return (hex.match(/../g) ?? []).join(by);
}
