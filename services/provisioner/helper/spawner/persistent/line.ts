// Encodes a JSON input as a single line for persistent helpers.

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
