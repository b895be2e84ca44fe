// Prepares untrusted text for a node record.

/** Truncates text to `maxLength` characters, and replaces NUL and lone surrogates, which databases reject. */
export function storableText(text: string, maxLength: number): string {
  if (text === '') return text;
  const short = text.length <= maxLength ? text : `${text.slice(0, maxLength - 3)}...`;
  // The round trip through UTF-8 also copies a slice, which would otherwise keep the long original in memory.
  return Buffer.from(short).toString().replaceAll('\0', '\uFFFD');
}
