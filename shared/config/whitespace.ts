// Finds invisible or pasted characters that break YAML, because the parser reports only their consequences.

import type { Problem } from '../config-error.ts';

const maxProblems = 5;

/** Spaces that YAML does not treat as white space. Text copied from a web page often has them. */
const unusualSpace = /[\u00a0\u2000-\u200b\u202f\u205f\u2060\u3000]/;

/** Use the result only for a file that is invalid, because these characters are allowed inside values. */
export function whitespaceProblems(text: string): Problem[] {
  return findCauses(text, causeIn).map((message) => ({ path: '', message }));
}

/** For a valid file, in which a special space becomes part of a name, a path or a command. */
export function whitespaceWarnings(text: string): string[] {
  return findCauses(text, unusualSpaceIn);
}

function findCauses(text: string, find: (line: string) => string | undefined): string[] {
  const causes: string[] = [];
  for (const [index, line] of text.split('\n').entries()) {
    const cause = find(line.replace(/(?:^|[ \t])#.*/s, ''));
    if (cause !== undefined) causes.push(`line ${index + 1}, ${cause}`);
    if (causes.length === maxProblems) break;
  }
  return causes;
}

function causeIn(line: string): string | undefined {
  if (line.startsWith('```')) return 'column 1: remove the Markdown code fence';
  const indent = /^[ \t]*/.exec(line)?.[0] ?? '';
  if (indent.includes('\t') && line.trim() !== '')
    return `column ${indent.indexOf('\t') + 1}: tabs cannot indent YAML; use spaces`;
  const name = /^ *\w+(?=\t+[^\s:])/.exec(line)?.[0];
  if (name !== undefined)
    return `column ${name.length + 1}: a tab cannot separate a name from its value; use ": "`;
  return unusualSpaceIn(line);
}

function unusualSpaceIn(line: string): string | undefined {
  const found = unusualSpace.exec(line);
  if (found === null) return undefined;
  const code = found[0].charCodeAt(0).toString(16).toUpperCase().padStart(4, '0');
  return `column ${found.index + 1}: a non-breaking or other special space (U+${code}) is not white space in YAML; use an ordinary space`;
}
