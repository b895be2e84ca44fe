// Truncates untrusted text so that it can be stored or forwarded.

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
