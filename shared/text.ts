// Truncates untrusted text, and formats counts and names for messages.

const encoder = new TextEncoder();
const decoder = new TextDecoder();

/**
 * Truncates text to at most `maxBytes` bytes of UTF-8, at a character boundary. Replaces lone surrogates,
 * which gRPC cannot send, with U+FFFD.
 */
export function clip(text: string, maxBytes: number): string {
  const buffer = new Uint8Array(Math.min(maxBytes, text.length * 3));
  const { written } = encoder.encodeInto(text, buffer);
  return decoder.decode(buffer.subarray(0, written));
}

/** Returns the end of the text, with at most `maxBytes` of UTF-8 and no partial character. */
export function lastBytes(text: string, maxBytes: number): string {
  const bytes = encoder.encode(text);
  let start = Math.max(0, bytes.length - maxBytes);
  while (((bytes[start] ?? 0) & 0xc0) === 0x80) start += 1;
  return decoder.decode(bytes.subarray(start));
}

/** Shortens a failure to `maxBytes`. It keeps the summary in the first line, and the end of the output after it. */
export function keepEnds(text: string, maxBytes: number): string {
  const [firstLine = '', ...output] = text.split('\n');
  if (output.length === 0 || encoder.encode(text).length <= maxBytes) return clip(text, maxBytes);
  const summary = `${clip(firstLine, maxBytes / 2)}\n`;
  return summary + lastBytes(output.join('\n'), maxBytes - encoder.encode(summary).length);
}

/** Quotes, escapes and truncates untrusted text for use in a message. */
export function quote(text: string): string {
  return JSON.stringify(text.length > 100 ? `${text.slice(0, 100)}…` : text);
}

/** Returns `1 host` or `2500 hosts`. */
export function count(number: number | bigint, one: string, many = `${one}s`): string {
  return Number(number) === 1 ? `1 ${one}` : `${number} ${many}`;
}

/** Like `count`, with thousands separators: `2,500 hosts`. */
export function counted(amount: number, noun: string): string {
  return `${amount.toLocaleString('en')} ${noun}${amount === 1 ? '' : 's'}`;
}

/** Converts a generated field name to its proto spelling: `pageSize` becomes `page_size`. */
export function snakeCase(name: string): string {
  return name.replaceAll(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
}

/** Joins the non-empty sentences with full stops. The result has no final full stop. */
export function joinSentences(...sentences: readonly (string | undefined)[]): string {
  return sentences
    .filter((sentence) => sentence !== undefined && sentence !== '')
    .map((sentence) => sentence?.replace(/\.$/, ''))
    .join('. ');
}
