// Decodes text in every way in which a program may have encoded a value in it, and maps the results back to the text.

/** One reading of a text. Byte `i` was decoded from the text's bytes `starts[i]` up to `ends[i]`. */
export interface Decoding {
  /** One character for each byte. */
  readonly bytes: string;
  readonly starts: readonly number[];
  readonly ends: readonly number[];
  /** True for base64 and hex. Any text can be read as those, so most of the result is noise. */
  readonly isNoisy: boolean;
}

type Escape = readonly [pattern: RegExp, decode: (sequence: string) => string];

const controlEscapes: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t' };
const entities: Readonly<Record<string, string>> = { amp: '&', lt: '<', gt: '>', quot: '"', apos: "'" };

const escapes: readonly Escape[] = [
  [/%[\da-f]{2}/gi, (sequence) => byteOf(sequence.slice(1), 16)],
  [/(?:\\u[\da-fA-F]{4})+|\\x[\da-fA-F]{2}|\\[0-3][0-7]{2}|\\./gs, decodeBackslash],
  // The quoting of shells, SQL, YAML, CSV and systemd.
  [/'\\''|'"'"'|''|""|\$\$|%%/g, (sequence) => sequence.charAt(0)],
  [/&(?:amp|lt|gt|quot|apos|#\d{1,5}|#x[\da-fA-F]{1,4});/g, decodeEntity],
];

const base64Digits = /[\w+/-]/g;
const hexDigits = /[\da-f]/gi;

/** Returns the UTF-8 of a text, with one character for each byte. */
export function bytesOf(text: string): string {
  return Buffer.from(text).toString('latin1');
}

/**
 * Returns the text itself, and its decodings from up to two encodings, of which at most one is base64 or hex.
 *
 * @param bytes as {@link bytesOf} returns them
 */
export function decodingsOf(bytes: string): Decoding[] {
  const starts = Array.from(bytes, (_, index) => index);
  const text = { bytes, starts, ends: starts.map((start) => start + 1), isNoisy: false };
  const unescaped = unescapings(text);
  const binary = binaryDecodings(text);
  return [
    text,
    ...unescaped,
    ...binary,
    ...[...unescaped, ...binary].flatMap(unescapings),
    ...unescaped.flatMap(binaryDecodings),
  ];
}

function unescapings(source: Decoding): Decoding[] {
  return escapes
    .filter(([pattern]) => source.bytes.search(pattern) !== -1)
    .map((each) => unescaping(source, each));
}

function unescaping(source: Decoding, [pattern, decode]: Escape): Decoding {
  const starts: number[] = [];
  const ends: number[] = [];
  let copied = 0;
  const add = (first: number, last: number) => {
    starts.push(source.starts[first] ?? 0);
    ends.push(source.ends[last] ?? 0);
  };
  const copyUpTo = (end: number) => {
    for (; copied < end; copied++) add(copied, copied);
  };
  const bytes = source.bytes.replace(pattern, (sequence: string, index: number) => {
    const decoded = decode(sequence);
    copyUpTo(index);
    copied += sequence.length;
    for (const _ of decoded) add(index, copied - 1);
    return decoded;
  });
  copyUpTo(source.bytes.length);
  return { ...source, bytes, starts, ends };
}

function binaryDecodings(source: Decoding): Decoding[] {
  return [
    ...alignments(source, base64Digits, 'base64', { digits: 4, bytes: 3 }),
    ...alignments(source, hexDigits, 'hex', { digits: 2, bytes: 1 }),
  ];
}

/** Joins all digits, so that line breaks and separators do not matter, and decodes them at each alignment. */
function alignments(
  source: Decoding,
  digit: RegExp,
  encoding: 'base64' | 'hex',
  group: { readonly digits: number; readonly bytes: number },
): Decoding[] {
  const positions = Array.from(source.bytes.matchAll(digit), ({ index }) => index);
  const digits = positions.map((position) => source.bytes[position]).join('');
  return Array.from({ length: group.digits }, (_, padding) => {
    // The text can start within a group. The bytes that depend on the padding are dropped.
    const dropped = Math.ceil((padding * group.bytes) / group.digits);
    const bytes = Buffer.from('A'.repeat(padding) + digits, encoding).toString('latin1', dropped);
    const starts: number[] = [];
    const ends: number[] = [];
    for (let index = 0; index < bytes.length; index++) {
      const first = Math.floor(((dropped + index) * group.digits) / group.bytes) - padding;
      // In both encodings, two digits hold the bits of one byte.
      starts.push(source.starts[positions[first] ?? 0] ?? 0);
      ends.push(source.ends[positions[first + 1] ?? 0] ?? 0);
    }
    return { bytes, starts, ends, isNoisy: true };
  });
}

function decodeBackslash(sequence: string): string {
  const letter = sequence.charAt(1);
  if (sequence.length === 2) return controlEscapes[letter] ?? letter;
  if (letter === 'u') return bytesOf(JSON.parse(`"${sequence}"`));
  return letter === 'x' ? byteOf(sequence.slice(2), 16) : byteOf(sequence.slice(1), 8);
}

function decodeEntity(sequence: string): string {
  const name = sequence.slice(1, -1);
  return entities[name] ?? bytesOf(String.fromCodePoint(Number(name.replace('#', '0'))));
}

function byteOf(digits: string, radix: number): string {
  return String.fromCharCode(Number.parseInt(digits, radix));
}
