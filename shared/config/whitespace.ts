// Finds the special spaces in YAML. The parser treats them as letters, so it either accepts them as part of a name, a
// path or a command, or reports only their consequences.

const maxWarnings = 5;

/** Text copied from a web page often has these. */
const specialSpace = /[\u00a0\u2000-\u200b\u202f\u205f\u2060\u3000]/;

/** Returns a message for each of the first few lines that have a special space outside a comment. */
export function whitespaceWarnings(text: string): string[] {
  const warnings: string[] = [];
  for (const [index, line] of text.split('\n').entries()) {
    const found = specialSpace.exec(line.replace(/(?:^|[ \t])#.*/s, ''));
    if (found === null) continue;
    const code = found[0].charCodeAt(0).toString(16).toUpperCase().padStart(4, '0');
    warnings.push(
      `line ${index + 1}, column ${found.index + 1}: a non-breaking or other special space (U+${code}) is not white space in YAML; use an ordinary space`,
    );
    if (warnings.length === maxWarnings) break;
  }
  return warnings;
}
