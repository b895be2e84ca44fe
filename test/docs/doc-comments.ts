// Reads the members of a TypeScript declaration, with their doc comments. TypeScript 7 has no stable parser API, so this
// relies on the formatter: each member starts on a line that is indented by two spaces.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { projectRoot } from '../../cli/files/project-root.ts';

export interface Member {
  /** The name of a property or a method, or the first string literal of an array's item or a union's alternative. */
  readonly name: string;
  /** Its source on one line, without comments. */
  readonly code: string;
  /** Its doc comment as one line of Markdown. */
  readonly doc: string;
}

/** An optional doc comment, the member's first line, and the lines that are indented further or close a bracket. */
const memberPattern = /^(?: {2}\/\*\*([\s\S]*?)\*\/\n)?( {2}[\w|'].*\n(?: {2}[ )}\]>].*\n)*)/gm;

/**
 * Returns the members of an exported interface, constant or union.
 *
 * @param path relative to the project root
 * @throws Error if the declaration is missing, or a member has no doc comment
 */
export function membersOf(path: string, declaration: string): Member[] {
  return parseMembers(readFileSync(join(projectRoot(), path), 'utf8'), declaration);
}

/** Like {@link membersOf}, for the text of a file. */
export function parseMembers(source: string, declaration: string): Member[] {
  const pattern = new RegExp(`^export (?:interface|const|type) ${declaration}\\b.*\\n((?: .*\\n|\\n)+)`, 'm');
  const body = pattern.exec(source)?.[1];
  if (body === undefined) throw new Error(`no declaration of ${declaration} with members was found`);
  return [...body.matchAll(memberPattern)].flatMap(([, comment, lines = '']) => {
    const code = onOneLine(lines.replaceAll(/\/\*\*[\s\S]*?\*\//g, '')).replace(/[;,]$/, '');
    const name = /^(?:readonly )?(\w+)/.exec(code)?.[1] ?? /'([^']+)'/.exec(code)?.[1];
    // The protobuf generator adds this value to every enum.
    if (name === undefined || name === 'UNRECOGNIZED') return [];
    if (comment === undefined) throw new Error(`${declaration}.${name} has no doc comment`);
    return { name, code, doc: withCodeSpans(onOneLine(comment.replaceAll(/^ *\*/gm, ''))) };
  });
}

/** Returns the doc comment of the named member. @throws Error if there is no such member */
export function docOf(members: readonly Member[], name: string): string {
  const member = members.find((each) => each.name === name);
  if (member === undefined) throw new Error(`${name} is not among the documented members`);
  return member.doc;
}

function onOneLine(text: string): string {
  return text.replaceAll(/\s+/g, ' ').trim();
}

/** Formats flags, and names with an underscore, unless they are in a code span already. */
function withCodeSpans(text: string): string {
  return text.replaceAll(/`[^`]*`|(--[a-z][a-z-]*|\b[A-Za-z]+(?:_[A-Za-z]+)+\b)/g, (match, name?: string) =>
    name === undefined ? match : `\`${name}\``,
  );
}
