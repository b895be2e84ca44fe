// Finds the tags that leave an empty line after a backslash, which ends a continued command early. Ansible's templates
// are written that way, because Ansible removes the line break after a tag and Liquid keeps it.

import { CaptureTag, CaseTag, IfTag, type Template as Node, Output, TypeGuards, UnlessTag } from 'liquidjs';
import { childrenOf } from './engine.ts';

/** How the output so far can end: in a backslash, in a continued line that is still empty, or otherwise. */
type Ending = 'BACKSLASH' | 'CONTINUED' | 'OTHER';
type Endings = ReadonlySet<Ending>;

const textOfEnding = { BACKSLASH: '\\', CONTINUED: '\\\n', OTHER: '' } as const;
const printingTags = ['echo', 'cycle', 'increment', 'decrement', 'raw', 'liquid', 'tablerow'];

/** Returns the rows of such tags, in ascending order. It follows every branch, whatever its condition is. */
export function findCutLines(nodes: readonly Node[]): number[] {
  const rows = new Set<number>();
  follow(nodes, new Set(['OTHER']), rows);
  return [...rows].sort((a, b) => a - b);
}

function follow(nodes: readonly Node[], before: Endings, rows: Set<number>): Endings {
  return nodes.reduce((endings, node) => after(node, endings, rows), before);
}

function after(node: Node, before: Endings, rows: Set<number>): Endings {
  const { token } = node;
  if (TypeGuards.isHTMLToken(token)) {
    const text = token.getContent();
    if (before.has('CONTINUED') && /^[ \t]*\n/.test(text)) rows.add(token.getPosition()[0] ?? 1);
    return new Set([...before].map((ending) => endingOf(textOfEnding[ending] + text)));
  }
  if (node instanceof Output || (TypeGuards.isTagToken(token) && printingTags.includes(token.name)))
    return new Set(['OTHER']);
  if (node instanceof CaptureTag) {
    follow(childrenOf(node), new Set(['OTHER']), rows);
    return before;
  }
  return new Set(alternativesOf(node).flatMap((branch) => [...follow(branch, before, rows)]));
}

/** A loop is followed once, or not at all. */
function alternativesOf(node: Node): (readonly Node[])[] {
  if (node instanceof IfTag || node instanceof UnlessTag || node instanceof CaseTag)
    return [...node.branches.map(({ templates }) => templates), node.elseTemplates ?? []];
  return [childrenOf(node), []];
}

function endingOf(text: string): Ending {
  if (endsInBackslash(text)) return 'BACKSLASH';
  const lineBreak = text.lastIndexOf('\n');
  const isLineEmpty = lineBreak >= 0 && text.slice(lineBreak).trim() === '';
  return isLineEmpty && endsInBackslash(text.slice(0, lineBreak)) ? 'CONTINUED' : 'OTHER';
}

/** Two backslashes are an escaped one. */
function endsInBackslash(text: string): boolean {
  let start = text.length;
  while (text[start - 1] === '\\') start -= 1;
  return (text.length - start) % 2 === 1;
}
