// Escapes untrusted text, such as node and helper output, so that it cannot move a terminal's cursor, change
// colours or reverse the text direction.

/** Replaces control and format characters, including line breaks, with escapes such as `\u{1b}`. */
export function printable(text: string): string {
  return text.replaceAll(
    /[\p{Cc}\p{Cf}\u2028\u2029]/gu,
    (character) => `\\u{${character.codePointAt(0)?.toString(16)}}`,
  );
}

/**
 * Escapes the control and format characters that JSON allows unescaped. The parsed value and the whitespace
 * between tokens are unchanged.
 */
export function printableJson(json: string): string {
  return json.replaceAll(/[\u007f-\u009f\p{Cf}\u2028\u2029]/gu, (character) =>
    character.replaceAll(/./gs, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`),
  );
}

/**
 * Rewrites a JSON line so that its strings are still printable after parsing. Line breaks and tabs are preserved.
 *
 * @param line output of {@link printableJson}
 */
export function doubleEscapeJson(line: string): string {
  return line.replaceAll(/\\(?:u([0-9a-f]{4})|[^u])/g, (found, unit: string | undefined) => {
    const number = unit === undefined ? letterEscapes[found] : unit.replace(/^0+(?=.)/, '');
    return number === undefined ? found : `\\\\u{${number}}`;
  });
}

/** The hex code points of JSON's single-letter escapes. */
const letterEscapes: Readonly<Record<string, string>> = { '\\b': '8', '\\f': 'c', '\\r': 'd' };
