// Resolves YAML aliases in one pass, limits what they expand to, and finds values that were mistaken for YAML syntax. The
// library's own resolution takes quadratic time, and rejects an anchor that is used a hundred times.

import { type Document, isAlias, isCollection, isNode, isPair, isScalar, type Node } from 'yaml';

export interface YamlFinding {
  readonly offset: number;
  /** Never quotes the file. */
  readonly message: string;
}

export const quotingHint = 'quote values that contain special characters';

const maxValues = 1_000_000;
const maxCharacters = 32 * 2 ** 20;

interface Anchored {
  readonly node: Node;
  /** Undefined while the node's own children are being resolved. */
  size?: { readonly values: number; readonly characters: number };
}

/** Replaces each alias with the node that it refers to. The document must not be used if there are problems. */
export function resolveAliases(document: Document): Record<'problems' | 'warnings', YamlFinding[]> {
  const problems: YamlFinding[] = [];
  const suspects = new Map<Node, string>();
  const anchors = new Map<string, Anchored>();
  const total = { values: 0, characters: 0 };
  const at = (node: Node, message: string) => ({ offset: node.range?.[0] ?? 0, message });
  const follow = (alias: Node, name: string) => {
    const { node, size } = anchors.get(name) ?? {};
    if (node === undefined)
      problems.push(at(alias, `undefined YAML alias (a value that starts with *); ${quotingHint}`));
    else if (size === undefined) problems.push(at(alias, 'the YAML alias is inside its own anchor'));
    else suspects.delete(node);
    total.values += size?.values ?? 0;
    total.characters += size?.characters ?? 0;
    if (problems.length === 0 && (total.values > maxValues || total.characters > maxCharacters))
      problems.push(at(alias, `the YAML aliases expand beyond the limit of ${maxValues} values or 32 MiB`));
    return node;
  };
  const resolve = (node: unknown): unknown => {
    if (isAlias(node)) return follow(node, node.source);
    if (isPair(node)) return Object.assign(node, { key: resolve(node.key), value: resolve(node.value) });
    if (!isNode(node)) return node;
    const { values, characters } = total;
    const anchored: Anchored = { node };
    if (node.anchor) anchors.set(node.anchor, anchored);
    if (isCollection(node)) node.items = node.items.map(resolve);
    if (isScalar(node) && node.type === 'PLAIN' && node.anchor)
      suspects.set(
        node,
        `unused YAML anchor: a first word that starts with & is not part of the value; ${quotingHint}`,
      );
    if (isScalar(node) && node.type === 'PLAIN' && node.source === '' && /^\S+$/.test(node.comment ?? ''))
      suspects.set(node, `the value is empty, because # starts a comment; ${quotingHint}`);
    total.values += 1;
    total.characters += isScalar(node) ? (node.source?.length ?? 0) : 0;
    anchored.size = { values: total.values - values, characters: total.characters - characters };
    return node;
  };
  resolve(document.contents);
  return { problems, warnings: [...suspects].map(([node, message]) => at(node, message)) };
}
