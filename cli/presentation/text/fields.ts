// Formats a two-column list of names and values, wrapped to the terminal width.

import { colourise, plainText, type StyledText, withText } from './style.ts';
import type { View } from './view.ts';
import { indented } from './wrap.ts';

/** A name and one or more lines. A field whose lines are all empty is omitted. */
export type Field = readonly [name: string, lines: StyledText | readonly StyledText[]];

/** Long values wrap within the value column, and keep their indentation. */
export function formatFields(all: readonly Field[], view: View): string[] {
  const shown = all
    .map(([name, lines]) => [name, (isList(lines) ? lines : [lines]).filter(isNonEmpty)] as const)
    .filter(([, lines]) => lines.length > 0);
  const margin = shown.reduce((max, [name]) => Math.max(max, name.length), 0) + 2;
  const width = view.columns === undefined ? undefined : Math.max(view.columns - margin, 20);
  return shown.flatMap(([name, lines]) =>
    lines
      .flatMap((each) =>
        wrapValue(plainText(each), width).map((text) => colourise(withText(each, text), view)),
      )
      .map((text, index) => (index === 0 ? name : '').padEnd(margin) + text),
  );
}

function wrapValue(value: string, width: number | undefined): string[] {
  const text = value.replace(/^ +/, '');
  return indented(text, value.length - text.length, width);
}

function isList(lines: StyledText | readonly StyledText[]): lines is readonly StyledText[] {
  return Array.isArray(lines);
}

function isNonEmpty(line: StyledText): boolean {
  return plainText(line) !== '';
}
