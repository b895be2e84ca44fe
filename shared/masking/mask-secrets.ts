// Replaces the known values of secrets in a program's output with `[secret]`.
//
// The text is searched as it is and in each of its decodings, ignoring case. These parts are masked:
//
//   - any 8 consecutive bytes of a value
//   - a whole value, or a whole line of one, of 4 to 7 bytes
//   - the last 3 or more bytes of a value at the start of a line, and its first 3 or more at the end of one, because a size
//     limit may have cut the rest
//   - for a value or line of up to 3 bytes, every word of the same shape. If the value is `7`, "try 2 of 7" becomes
//     "try [secret] of [secret]", so that the position of a mask does not reveal the value.
//
// The time is linear in the sizes of the text and of the values.

import { bytesOf, type Decoding, decodingsOf } from './decodings.ts';

const mask = '[secret]';
const fragmentBytes = 8;
const minExactBytes = 4;
const minRemnantBytes = 3;

/** A cut can leave part of an escape sequence or of a base64 digit pair beside the rest of a value. */
const lineStart = /^(?:u?[\da-f]{1,4}|.)?/gim;
const lineEnd = /(?:[%\\][ux]?[\da-f]{0,3}|.)?$/gim;

/** Records that a decoding has a secret from byte `start` up to `end`. */
type Mark = (decoding: Decoding, start: number, end: number) => void;

/**
 * Returns the text with the values masked. The result can be longer than the text.
 *
 * @param keepsShapes true for a sentence that Slipway has written, in which words of up to 3 bytes are not masked
 */
export function maskSecrets(text: string, values: readonly string[], keepsShapes = false): string {
  if (values.length === 0) return text;
  const bytes = bytesOf(text);
  const decodings = decodingsOf(bytes).map((each) => ({ ...each, bytes: fold(each.bytes) }));
  const isSecret = new Uint8Array(bytes.length);
  const mark: Mark = ({ starts, ends }, start, end) => isSecret.fill(1, starts[start], ends[end - 1]);
  const plain = values.map(bytesOf);
  const decoded = values.flatMap(fromBase64);
  const lines = [...new Set([...plain, ...decoded.filter(isText)].flatMap(shortLinesOf))];
  const exact = lines.filter((line) => line.length >= minExactBytes);
  const tiny = keepsShapes ? [] : lines.filter((line) => line.length < minExactBytes);
  const folded = [...plain, ...decoded].map(fold);

  markFragments(decodings, folded, mark);
  markWords(decodings, new Set(exact.map(fold)), mark);
  markRemnants(bytes, decodings, folded, mark);
  markShapes(decodings, tiny, mark);
  markEncodedTiny(bytes, decodings, tiny, mark);
  // The text may have been masked before. Its masks merge with adjacent new ones.
  for (const { index } of bytes.matchAll(/\[secret\]/g)) isSecret.fill(1, index, index + mask.length);
  return replaceMarked(text, isSecret);
}

/** Ignores case, and the difference between a space and the `+` that stands for it in a URL. */
function fold(bytes: string): string {
  return bytes.toLowerCase().replaceAll('+', ' ');
}

/** A secret can be stored in base64, and decoded for its file. */
function fromBase64(value: string): string[] {
  const isBase64 = value.length >= fragmentBytes && !/[^\w+/=\n-]/.test(value);
  return isBase64 ? [Buffer.from(value, 'base64').toString('latin1')] : [];
}

/** Returns the lines that are too short to have a fragment. One such as `}` is only the syntax of a longer value. */
function shortLinesOf(form: string): string[] {
  const hasSeveral = form.includes('\n');
  return form
    .split('\n')
    .map((line) => line.replace(/^[ \t]+|(?<![ \t])[ \t]+$/g, ''))
    .filter((line) => line !== '' && line.length < fragmentBytes)
    .filter((line) => !hasSeveral || line.length >= minExactBytes || /[a-z\d]/i.test(line));
}

function isText(form: string): boolean {
  return !/[^\P{Cc}\t\n]|\uFFFD/u.test(Buffer.from(form, 'latin1').toString());
}

/** A Bloom filter of the text's fragments rejects most of a large value without creating a string. */
function markFragments(decodings: readonly Decoding[], forms: readonly string[], mark: Mark): void {
  const size = forms.reduce((sum, { length }) => sum + length, 0);
  // A larger filter has fewer false positives, but takes longer to allocate.
  const filterBits = size < 2 ** 16 ? 16 : 22;
  const inText = new Uint8Array(2 ** filterBits);
  const inBoth = new Uint8Array(2 ** filterBits);
  const candidates = new Set<string>();
  for (const { bytes } of decodings)
    forEachFragment(bytes, filterBits, (hash) => {
      inText[hash] = 1;
    });
  for (const form of forms)
    forEachFragment(form, filterBits, (hash, start) => {
      if (inText[hash] === 0) return;
      inBoth[hash] = 1;
      candidates.add(form.slice(start, start + fragmentBytes));
    });
  for (const decoding of decodings)
    forEachFragment(decoding.bytes, filterBits, (hash, start) => {
      const end = start + fragmentBytes;
      if (inBoth[hash] === 1 && candidates.has(decoding.bytes.slice(start, end))) mark(decoding, start, end);
    });
}

function forEachFragment(
  bytes: string,
  hashBits: number,
  visit: (hash: number, start: number) => void,
): void {
  let high = 0;
  let low = 0;
  for (let index = 0; index < bytes.length; index++) {
    high = (high << 8) | (low >>> 24);
    low = (low << 8) | bytes.charCodeAt(index);
    if (index < fragmentBytes - 1) continue;
    const hash = Math.imul(Math.imul(high, 0x85ebca6b) + low, 0x9e3779b1) >>> (32 - hashBits);
    visit(hash, index + 1 - fragmentBytes);
  }
}

/** Marks each occurrence of a word that `accepts` allows. */
function markWords(
  decodings: readonly Decoding[],
  words: ReadonlySet<string>,
  mark: Mark,
  accepts = (_decoding: Decoding, _start: number, _end: number) => true,
): void {
  const lengths = new Set(Array.from(words, ({ length }) => length));
  for (const decoding of decodings) {
    const { bytes } = decoding;
    for (const length of lengths)
      for (let start = 0, end = length; end <= bytes.length; start++, end++)
        if (accepts(decoding, start, end) && words.has(bytes.slice(start, end))) mark(decoding, start, end);
  }
}

function markRemnants(
  text: string,
  decodings: readonly Decoding[],
  forms: readonly string[],
  mark: Mark,
): void {
  const heads = new Set<string>();
  const tails = new Set<string>();
  for (const form of forms)
    for (let length = minRemnantBytes; length < Math.min(fragmentBytes, form.length); length++) {
      heads.add(form.slice(0, length));
      tails.add(form.slice(-length));
    }
  const atLineStart = offsetsIn(text, lineStart);
  const atLineEnd = offsetsIn(text, lineEnd);
  markWords(decodings, tails, mark, ({ starts }, start) => atLineStart[starts[start] ?? 0] === 1);
  markWords(decodings, heads, mark, ({ ends }, _start, end) => atLineEnd[ends[end - 1] ?? 0] === 1);
}

/** Flags the offsets within each match, including both of its ends. */
function offsetsIn(text: string, pattern: RegExp): Uint8Array {
  const flags = new Uint8Array(text.length + 1);
  for (const { index, 0: match } of text.matchAll(pattern)) flags.fill(1, index, index + match.length + 1);
  return flags;
}

const characterClasses = ['\\d', '[a-z]', '[^\\da-z \\t\\n]', '[ \\t]'];

function markShapes(decodings: readonly Decoding[], tiny: readonly string[], mark: Mark): void {
  for (const shape of new Set(tiny.map(shapeOf))) {
    // The lookahead finds words that overlap too.
    const pattern = new RegExp(`(?=(${shape}))`, 'g');
    for (const decoding of decodings.filter(({ isNoisy }) => !isNoisy))
      for (const { index, 1: word = '' } of decoding.bytes.matchAll(pattern))
        mark(decoding, index, index + word.length);
  }
}

const classPatterns = characterClasses.map((source) => new RegExp(source));

/** Returns a pattern for the words that have digits, letters and symbols in the same places. */
function shapeOf(word: string): string {
  const classes = Array.from(fold(word), (byte) => classPatterns.find((each) => each.test(byte))?.source);
  const before = /^[a-z\d]/i.test(word) ? `(?<!${classes[0]})` : '';
  const after = /[a-z\d]$/i.test(word) ? `(?!${classes.at(-1)})` : '';
  return before + classes.join('') + after;
}

/** Noise has every short value, so one counts only if it ends an encoded word, alone or as in `user:VALUE`. */
function markEncodedTiny(
  text: string,
  decodings: readonly Decoding[],
  tiny: readonly string[],
  mark: Mark,
): void {
  const isBoundary = (offset: number) => !/[a-z\d]/i.test(text.charAt(offset));
  const noisy = decodings.filter(({ isNoisy }) => isNoisy);
  markWords(noisy, new Set(tiny.map(fold)), mark, ({ bytes, starts, ends }, start, end) => {
    const last = bytes[end] === '\n' ? end : end - 1;
    if (!isBoundary(ends[last] ?? 0)) return false;
    return isBoundary((starts[start] ?? 0) - 1) || /[:=]/.test(bytes.charAt(start - 1));
  });
}

function replaceMarked(text: string, isSecret: Uint8Array): string {
  let result = '';
  let offset = 0;
  let wasSecret = false;
  for (const character of text) {
    const end = offset + Buffer.byteLength(character);
    const isMasked = isSecret.subarray(offset, end).includes(1);
    if (!isMasked) result += character;
    else if (!wasSecret) result += mask;
    wasSecret = isMasked;
    offset = end;
  }
  return result;
}
