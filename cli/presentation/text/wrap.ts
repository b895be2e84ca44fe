// Wraps, indents and truncates text.

/** Keeps two words on one line, such as a number and its noun. {@link wrap} prints it as a normal space. */
export const nonBreakingSpace = '\u00a0';

/**
 * Wraps text between words to at most `width` characters per line. A longer word gets its own line.
 *
 * @param width undefined disables wrapping
 */
export function wrap(text: string, width: number | undefined): string[] {
  if (width === undefined) return [withNormalSpaces(text)];
  const lines: string[] = [];
  let line = '';
  // A command stays on one line if it fits, so that it can be copied.
  const kept = text.replaceAll(/"slipway [^"]*"/g, (command) =>
    command.length < width ? command.replaceAll(' ', nonBreakingSpace) : command,
  );
  for (const word of kept.split(' ')) {
    if (line !== '' && line.length + 1 + word.length > width) {
      lines.push(line);
      line = word;
    } else {
      line = line === '' ? word : `${line} ${word}`;
    }
  }
  return [...lines, line].map(withNormalSpaces);
}

function withNormalSpaces(text: string): string {
  return text.replaceAll(nonBreakingSpace, ' ');
}

/** Wraps text and indents each line by `margin` spaces. */
export function indented(text: string, margin: number, columns: number | undefined): string[] {
  const width = columns === undefined ? undefined : Math.max(columns - margin, 20);
  return wrap(text, width).map((line) => ' '.repeat(margin) + line);
}

/** Shortens text to `width` characters, ending with an ellipsis. */
export function truncate(text: string, width: number): string {
  return text.length <= width ? text : `${text.slice(0, Math.max(width - 1, 0)).trimEnd()}…`;
}

/** Like {@link truncate}, but drops only whole words. */
export function truncateWords(text: string, width: number): string {
  if (text.length <= width) return text;
  return `${text.slice(0, Math.max(text.lastIndexOf(' ', width - 1), 0)).trimEnd()}…`;
}
