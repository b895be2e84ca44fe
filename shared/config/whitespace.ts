// Finds invisible or pasted characters that break YAML, because the parser reports only their consequences.

import type { Problem } from '../config-error.js';

const maxProblems = 5;

/** Spaces that YAML does not treat as white space. Text copied from a web page often has them. */
const unusualSpace = /[\u00a0\u2000-\u200b\u202f\u205f\u2060\u3000]/;

/** Use the result only for a file that is invalid, because these characters are allowed inside values. */
export function whitespaceProblems(text: string): Problem[] {
  const problems: Problem[] = [];
  for (const [index, line] of text.split('\n').entries()) {
    const cause = causeIn(line.replace(/(?:^|[ \t])#.*/s, ''));
    if (cause !== undefined) problems.push({ path: '', message: `line ${index + 1}, ${cause}` });
    if (problems.length === maxProblems) break;
  }
  return problems;
}

function causeIn(line: string): string | undefined {
  if (line.startsWith('```')) return 'column 1: remove the Markdown code fence';
  const indent = /^[ \t]*/.exec(line)?.[0] ?? '';
  if (indent.includes('\t') && line.trim() !== '') return 'column 1: tabs cannot indent YAML; use spaces';
  const found = unusualSpace.exec(line);
  if (found === null) return undefined;
  const code = found[0].charCodeAt(0).toString(16).toUpperCase().padStart(4, '0');
  return `column ${found.index + 1}: a non-breaking or other special space (U+${code}) is not white space in YAML; use an ordinary space`;
}
