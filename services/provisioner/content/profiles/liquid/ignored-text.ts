// Finds the parts of a tag that Liquid accepts and then ignores, such as a filter in a loop.

import { CaseTag, ForTag, type Template as Node, TablerowTag, type Token, TypeGuards, Value } from 'liquidjs';
import { childrenOf } from './engine.ts';
import type { Finding } from './errors.ts';

/** The text that can follow a value of `when`. */
const afterAlternative = /\s*(?:,|or\b|-?%\})|[ \t]*\n/y;

/** Returns a finding for each such tag or output, in the order of the template. */
export function findIgnoredText(nodes: readonly Node[]): Finding[] {
  return nodes.flatMap((node) => [...findingsOf(node), ...findIgnoredText(childrenOf(node))]);
}

function* findingsOf(node: Node): Generator<Finding> {
  const at = (token: Token, message: string): Finding => ({ row: token.getPosition()[0] ?? 1, message });
  if (node instanceof ForTag || node instanceof TablerowTag) {
    const [{ hash }, other] = node instanceof ForTag ? [node.hash, 'reversed'] : [node.args, 'cols'];
    const isUsed = ([name, value]: [string, unknown]) =>
      ['limit', 'offset', other].includes(name) && (value !== undefined || name === 'reversed');
    if (node.token.tokenizer.remaining().trim() !== '' || !Object.entries(hash).every(isUsed))
      yield at(
        node.token,
        `the "${node.name}" tag ignores text other than "limit: N", "offset: N" and ${other}; to filter a list, assign it first`,
      );
  }
  for (const token of node instanceof CaseTag ? node.branches.flatMap(({ values }) => values) : []) {
    afterAlternative.lastIndex = token.end;
    if (!afterAlternative.test(token.input))
      yield at(token, 'the "when" tag ignores the text after its value; separate alternatives with commas');
  }
  for (const argument of node.arguments?.() ?? []) {
    const { postfix = [] } = argument instanceof Value ? argument.initial : {};
    const values = postfix.filter((token) => !TypeGuards.isOperatorToken(token)).length;
    const binaryOperators = postfix.filter(
      (token) => TypeGuards.isOperatorToken(token) && token.operator !== 'not',
    ).length;
    if (postfix[0] === undefined || values === binaryOperators + 1) continue;
    yield at(
      postfix[0],
      values > binaryOperators
        ? 'a value is ignored, because no operator precedes it; calculate with filters such as plus and minus'
        : 'an operator lacks a value; the comparisons are ==, !=, <, <=, > and >=',
    );
  }
}
