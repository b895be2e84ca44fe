// Formats text from the code as Markdown.

/** A header row followed by the body rows. */
export type Table = readonly (readonly string[])[];

/** The Markdown of a page's generated regions, by name. */
export type Regions = Readonly<Record<string, string>>;

export function markdownTable([header = [], ...body]: Table): string {
  const line = (cells: readonly string[]) =>
    `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`;
  return [line(header), `|${'---|'.repeat(header.length)}`, ...body.map(line)].join('\n');
}

/** Leaves a leading setting name, such as helper_timeout, unchanged. */
export function capitalise(text: string): string {
  return text.replace(/^[a-z](?=[a-z-]*( |$))/, (letter) => letter.toUpperCase());
}
