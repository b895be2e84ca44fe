// Formats aligned tables. They are fitted to the width of a terminal, and never truncated for pipes or files.

import { colourise, plainText, type StyledText, withText } from './style.js';
import type { View } from './view.js';
import { indented, truncate, wrap } from './wrap.js';

export interface Column {
  readonly title: string;
  readonly alignRight?: true;
  readonly noTruncate?: true;
  /** The column is dropped if too little of it would fit to be useful. */
  readonly optional?: true;
  /** The column continues on further lines instead of being truncated, and gives way down to this width. */
  readonly wrapsTo?: number;
  /** For a last column of sentences: it fills the rest of the line, and handles longer text in this way. */
  readonly overflow?: 'wrap' | 'truncate';
}

export interface Row {
  /** In column order. */
  readonly cells: readonly StyledText[];
  readonly notes: readonly string[];
}

const gap = 2;

const minWidth = 8;

/** An optional column is dropped instead of being truncated below this width. */
const minOptionalWidth = 16;

/** Other columns give way until the sentences have the preferred width. */
const sentenceWidth = { preferred: 40, min: 20 };

/**
 * Returns the header line and one string per row, with line breaks if it wraps. Columns that are empty in every row
 * are omitted.
 *
 * @param rows cells in column order
 */
export function table(
  columns: readonly Column[],
  rows: readonly (readonly StyledText[])[],
  view: View,
): string[] {
  return tableWithNotes(
    columns,
    rows.map((cells) => ({ cells, notes: [] })),
    view,
  );
}

/** Like {@link table}. A row's notes follow it on lines of their own, which start at the second column. */
export function tableWithNotes(columns: readonly Column[], rows: readonly Row[], view: View): string[] {
  const natural = columns.map(({ title }, index) => {
    const cells = rows.map((row) => plainText(row.cells[index] ?? '').length);
    const widest = cells.reduce((max, each) => Math.max(max, each), 0);
    return widest === 0 ? 0 : Math.max(widest, title.length);
  });
  const widths = view.columns === undefined ? natural : fitted(columns, natural, view.columns);
  const titles = columns.map(({ title }): StyledText => ({ text: title, style: 'title' }));
  return [{ cells: titles, notes: [] }, ...rows].map(({ cells, notes }) =>
    [
      ...wrapped(cells, columns, widths).map((each) => line(each, columns, widths, view)),
      ...notes.flatMap((note) => indented(note, (widths[0] ?? 0) + gap, view.columns)),
    ].join('\n'),
  );
}

/** Returns the cells of each line of a row. */
function wrapped(
  cells: readonly StyledText[],
  columns: readonly Column[],
  widths: readonly number[],
): StyledText[][] {
  const parts = cells.map((cell, index) => {
    const width = widths[index] ?? 0;
    const text = plainText(cell);
    if (columns[index]?.wrapsTo === undefined || text.length <= width) return [cell];
    const withShortWords = text.replaceAll(new RegExp(`[^ ]{${width}}(?=[^ ])`, 'gu'), '$& ');
    return wrap(withShortWords, width).map((part) => withText(cell, part));
  });
  const height = Math.max(1, ...parts.map(({ length }) => length));
  return Array.from({ length: height }, (_, number) => parts.map((lines) => lines[number] ?? ''));
}

/** Shrinks the columns to fit `maxWidth`, starting with the last. */
function fitted(columns: readonly Column[], natural: readonly number[], maxWidth: number): number[] {
  const widths = [...natural];
  const shown = widths.filter((width) => width > 0);
  let excess = shown.reduce((sum, width) => sum + width, 0) + gap * (shown.length - 1) - maxWidth;
  for (const [index, { title, noTruncate, optional, overflow, wrapsTo }] of [
    ...columns.entries(),
  ].reverse()) {
    const width = widths[index] ?? 0;
    if (excess <= 0 || noTruncate === true || width === 0) continue;
    if (optional === true && width - excess < Math.min(width, minOptionalWidth)) {
      widths[index] = 0;
      excess -= width + gap;
      continue;
    }
    const usualMin = overflow ? sentenceWidth.preferred : Math.max(minWidth, title.length);
    const min = Math.min(width, wrapsTo ?? usualMin);
    widths[index] = Math.max(width - excess, min);
    excess -= width - widths[index];
  }
  return widths;
}

function line(
  row: readonly StyledText[],
  columns: readonly Column[],
  widths: readonly number[],
  view: View,
): string {
  const cells = columns.flatMap(({ alignRight, overflow }, index) => {
    const width = widths[index] ?? 0;
    if (width === 0) return [];
    const cell = row[index] ?? '';
    if (overflow) return [fillLine(cell, widths.slice(0, index), overflow, view)];
    const text = truncate(plainText(cell), width);
    const padding = ' '.repeat(width - text.length);
    const painted = colourise(withText(cell, text), view);
    return [alignRight === true ? padding + painted : painted + padding];
  });
  return cells.join(' '.repeat(gap)).trimEnd();
}

/** @param before the widths of the columns to the left */
function fillLine(
  cell: StyledText,
  before: readonly number[],
  overflow: Column['overflow'],
  view: View,
): string {
  const margin = before.filter((width) => width > 0).reduce((sum, width) => sum + width + gap, 0);
  const width = Math.max((view.columns ?? Number.POSITIVE_INFINITY) - margin, sentenceWidth.min);
  const lines = overflow === 'wrap' ? wrap(plainText(cell), width) : [truncate(plainText(cell), width)];
  return colourise(withText(cell, lines.join(`\n${' '.repeat(margin)}`)), view);
}
