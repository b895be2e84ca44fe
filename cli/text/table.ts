// Formats aligned tables. They are fitted to the width of a terminal, and never truncated for pipes or files.

import { colourise, plainText, type StyledText, withText } from './style.js';
import type { View } from './view.js';
import { truncate } from './wrap.js';

export interface Column {
  readonly title: string;
  readonly right?: true;
  readonly whole?: true;
  /** The column is dropped if too little of it would fit to be useful. */
  readonly spare?: true;
}

const gap = 2;

const narrowest = 8;

/** An optional column is dropped instead of being truncated below this width. */
const narrowestSpare = 16;

/**
 * Returns the header line and one line per row. Columns that are empty in every row are omitted.
 *
 * @param rows cells in column order
 */
export function table(
  columns: readonly Column[],
  rows: readonly (readonly StyledText[])[],
  view: View,
): string[] {
  const natural = columns.map(({ title }, index) => {
    const cells = rows.map((row) => plainText(row[index] ?? '').length);
    const widest = cells.reduce((most, each) => Math.max(most, each), 0);
    return widest === 0 ? 0 : Math.max(widest, title.length);
  });
  const widths = view.columns === undefined ? natural : fitted(columns, natural, view.columns);
  const titles = columns.map(({ title }): StyledText => ({ text: title, style: 'title' }));
  return [titles, ...rows].map((row) => line(row, columns, widths, view));
}

/** Shrinks the columns to fit `maxWidth`, starting with the last. */
function fitted(columns: readonly Column[], natural: readonly number[], room: number): number[] {
  const widths = [...natural];
  const shown = widths.filter((width) => width > 0);
  let over = shown.reduce((sum, width) => sum + width, 0) + gap * (shown.length - 1) - room;
  for (const [index, { title, whole, spare }] of [...columns.entries()].reverse()) {
    const width = widths[index] ?? 0;
    if (over <= 0 || whole === true || width === 0) continue;
    if (spare === true && width - over < Math.min(width, narrowestSpare)) {
      widths[index] = 0;
      over -= width + gap;
      continue;
    }
    const least = Math.min(width, Math.max(narrowest, title.length));
    widths[index] = Math.max(width - over, least);
    over -= width - widths[index];
  }
  return widths;
}

function line(
  row: readonly StyledText[],
  columns: readonly Column[],
  widths: readonly number[],
  view: View,
): string {
  const cells = columns.flatMap(({ right }, index) => {
    const width = widths[index] ?? 0;
    if (width === 0) return [];
    const cell = row[index] ?? '';
    const text = truncate(plainText(cell), width);
    const padding = ' '.repeat(width - text.length);
    const painted = colourise(withText(cell, text), view);
    return [right === true ? padding + painted : painted + padding];
  });
  return cells.join(' '.repeat(gap)).trimEnd();
}
