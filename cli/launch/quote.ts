// Quotes arguments for command lines.

/** Quotes the text as one word for a POSIX shell or the `helper` setting. */
export function quoteWord(text: string): string {
  return `'${text.replaceAll("'", `'\\''`)}'`;
}
