// Formats multi-line output from nodes and helpers, such as stack traces, with control characters escaped.

import { printable } from '../../../shared/telemetry/printable.ts';

/** Joins all non-empty lines with ` | `. */
export function joinLines(text: string): string {
  return linesOf(text).map(printable).join(' | ');
}

/** Returns the non-empty lines, escaped for terminals, with tabs replaced by spaces. */
export function printableLines(text: string): string[] {
  return linesOf(text.replaceAll('\t', ' ')).map(printable);
}

/** Joins the first line, which names the failure, and the last line, which usually gives the cause. */
export function summariseLines(text: string): string {
  const lines = linesOf(text);
  return [...lines.slice(0, 1), ...lines.slice(1).slice(-1)]
    .map(printable)
    .join(lines.length > 2 ? ' … ' : ' | ');
}

function linesOf(text: string): string[] {
  return text
    .split(/[\r\n]+/)
    .map((line) => line.trim())
    .filter((line) => line !== '');
}
