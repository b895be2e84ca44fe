// Formats aligned tables. A pipe or a file gets one whole line for each row.
//
// On a terminal, a table is fitted to the width without truncating a word, because a word may be a name, an ID or a
// fingerprint. Text loses its last words, and optional columns are dropped. If that cannot be enough, the widest
// columns other than the first move below each row:
//
//   NAME   ROLE    EXPIRES
//   alice  viewer  2031-01-01
//     KEY HASH  9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08

import { type Field, formatFields } from './fields.ts';
import { colourise, plainText, type StyledText, withText } from './style.ts';
import type { View } from './view.ts';
import { indented, truncateWords, wrap } from './wrap.ts';

export interface Column {
  readonly title: string;
  readonly alignRight?: true;
  /** The column keeps all its words. A column that is aligned to the right always does. */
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
  const { widths, moved } =
    view.columns === undefined
      ? { widths: natural, moved: [] }
      : layOut(columns, rows, natural, view.columns);
  const titles = columns.map(({ title }): StyledText => ({ text: title, style: 'title' }));
  const body = rows.map(({ cells, notes }) =>
    [
      ...wrapped(cells, columns, widths).map((each) => line(each, columns, widths, view)),
      ...fieldLines(
        moved.map((index) => [columns[index]?.title ?? '', cells[index] ?? '']),
        view,
      ),
      ...notes.flatMap((note) => indented(note, (widths[0] ?? 0) + gap, view.columns)),
    ].join('\n'),
  );
  return [line(titles, columns, widths, view), ...body];
}

interface Layout {
  /** Zero for a column that is not on the row's own line. */
  readonly widths: readonly number[];
  /** The indexes of the columns that are shown below each row. */
  readonly moved: readonly number[];
}

function layOut(
  columns: readonly Column[],
  rows: readonly Row[],
  natural: readonly number[],
  maxWidth: number,
): Layout {
  const minimal = columns.map((column, index) => {
    const cells = rows.map((row) => plainText(row.cells[index] ?? ''));
    return Math.min(natural[index] ?? 0, minWidthOf(column, cells));
  });
  const required = columns.map((column, index) => (isDroppable(column) ? 0 : (minimal[index] ?? 0)));
  const moved: number[] = [];
  while (totalWidth(required) > maxWidth && required.slice(1).some((width) => width > 0)) {
    const widest = required.lastIndexOf(Math.max(...required.slice(1)));
    moved.push(widest);
    required[widest] = 0;
  }
  const remaining = natural.map((width, index) => (moved.includes(index) ? 0 : width));
  return { widths: fitted(columns, remaining, minimal, maxWidth), moved: moved.sort((a, b) => a - b) };
}

function isDroppable({ optional, noTruncate }: Column): boolean {
  return optional === true && noTruncate !== true;
}

/** Returns the width below which a column is of no use, which may exceed that of its cells. */
function minWidthOf(column: Column, cells: readonly string[]): number {
  if (column.noTruncate || column.alignRight) return Number.POSITIVE_INFINITY;
  if (column.overflow) return sentenceWidth.min;
  if (column.wrapsTo !== undefined) return column.wrapsTo;
  const usual = Math.max(column.title.length, column.optional ? minOptionalWidth : minWidth);
  // Each cell keeps its first word, and an ellipsis in place of the space after it.
  return cells.reduce((max, cell) => Math.max(max, cell.indexOf(' ') + 1 || cell.length), usual);
}

function totalWidth(widths: readonly number[]): number {
  return widths.filter((width) => width > 0).reduce((sum, width) => sum + width + gap, -gap);
}

function fieldLines(fields: readonly Field[], view: View): string[] {
  if (view.columns === undefined) return [];
  const margin = ' '.repeat(gap);
  return formatFields(fields, { ...view, columns: view.columns - gap }).map((each) => margin + each);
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
    if (columns[index]?.wrapsTo === undefined || width === 0 || text.length <= width) return [cell];
    const withShortWords = text.replaceAll(new RegExp(`[^ ]{${width}}(?=[^ ])`, 'gu'), '$& ');
    return wrap(withShortWords, width).map((part) => withText(cell, part));
  });
  const height = Math.max(1, ...parts.map(({ length }) => length));
  return Array.from({ length: height }, (_, number) => parts.map((lines) => lines[number] ?? ''));
}

/** Shrinks the columns to fit `maxWidth`, starting with the last. */
function fitted(
  columns: readonly Column[],
  natural: readonly number[],
  minimal: readonly number[],
  maxWidth: number,
): number[] {
  const widths = [...natural];
  for (const [index, column] of [...columns.entries()].reverse()) {
    const excess = totalWidth(widths) - maxWidth;
    const width = widths[index] ?? 0;
    if (excess <= 0 || width === 0) continue;
    const min = column.overflow ? Math.min(width, sentenceWidth.preferred) : (minimal[index] ?? 0);
    const isDropped = isDroppable(column) && width - excess < min;
    widths[index] = isDropped ? 0 : Math.max(width - excess, min);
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
    const text = truncateWords(plainText(cell), width);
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
  const lines = overflow === 'wrap' ? wrap(plainText(cell), width) : [truncateWords(plainText(cell), width)];
  return colourise(withText(cell, lines.join(`\n${' '.repeat(margin)}`)), view);
}
