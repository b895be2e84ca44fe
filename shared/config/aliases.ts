// Resolves YAML aliases in one pass, limits what they expand to, and finds values that were mistaken for YAML syntax. The
// library's own resolution takes quadratic time, and rejects an anchor that is used a hundred times.

import { type Document, isAlias, isCollection, isNode, isPair, isScalar, type Node } from 'yaml';

export interface YamlFinding {
  readonly offset: number;
  /** Never quotes the file. */
  readonly message: string;
}

export const quotingHint = 'quote values that contain special characters';

/** The values in a YAML file with its aliases expanded. @limit all The file is rejected. */
const maxValues = 1_000_000;
/** The characters in a YAML file with its aliases expanded. @limit all The file is rejected. */
const maxCharacters = 32 * 2 ** 20;
// The library converts a merged map again at each level.
/** The levels of nested aliases in a YAML file. @limit all The file is rejected. */
const maxDepth = 32;

interface Anchored {
  readonly node: Node;
  /** Undefined while the node's own children are being resolved. */
  size?: { readonly values: number; readonly characters: number; readonly depth: number };
}

/** Replaces each alias with the node that it refers to. The document must not be used if there are problems. */
export function resolveAliases(
  document: Document,
  text: string,
): Record<'problems' | 'warnings', YamlFinding[]> {
  const problems: YamlFinding[] = [];
  const suspects = new Map<Node, string>();
  const anchors = new Map<string, Anchored>();
  const total = { values: 0, characters: 0 };
  /** The longest chain of aliases within the node that is being resolved. */
  let depth = 0;
  const at = (node: Node, message: string) => ({ offset: node.range?.[0] ?? 0, message });
  const follow = (alias: Node, name: string): unknown => {
    const { node, size } = anchors.get(name) ?? {};
    if (node === undefined)
      problems.push(at(alias, `undefined YAML alias (a value that starts with *); ${quotingHint}`));
    else if (size === undefined) problems.push(at(alias, 'the YAML alias is inside its own anchor'));
    else suspects.delete(node);
    total.values += size?.values ?? 0;
    total.characters += size?.characters ?? 0;
    if (problems.length === 0 && (total.values > maxValues || total.characters > maxCharacters))
      problems.push(at(alias, `the YAML aliases expand beyond the limit of ${maxValues} values or 32 MiB`));
    depth = Math.max(depth, (size?.depth ?? 0) + 1);
    if (problems.length === 0 && depth > maxDepth)
      problems.push(at(alias, `the YAML aliases are nested beyond the limit of ${maxDepth} levels`));
    // A wrong value is reported at its use, because an anchor can have many.
    return node && Object.create(node, { range: { value: alias.range } });
  };
  const resolve = (node: unknown): unknown => {
    if (isAlias(node)) return follow(node, node.source);
    if (isPair(node)) return Object.assign(node, { key: resolve(node.key), value: resolve(node.value) });
    if (!isNode(node)) return node;
    const { values, characters } = total;
    const outerDepth = depth;
    depth = 0;
    const anchored: Anchored = { node };
    if (node.anchor) anchors.set(node.anchor, anchored);
    if (isCollection(node)) node.items = node.items.map(resolve);
    if (isScalar(node) && node.type === 'PLAIN' && node.anchor)
      suspects.set(
        node,
        `unused YAML anchor: a first word that starts with & is not part of the value; ${quotingHint}`,
      );
    if (
      isScalar(node) &&
      node.source === '' &&
      text[node.range?.[0] ?? -1] === '#' &&
      /^\S+$/.test(node.comment ?? '')
    )
      suspects.set(node, `the value is empty, because # starts a comment; ${quotingHint}`);
    total.values += 1;
    total.characters += isScalar(node) ? (node.source?.length ?? 0) : 0;
    anchored.size = { values: total.values - values, characters: total.characters - characters, depth };
    depth = Math.max(depth, outerDepth);
    return node;
  };
  resolve(document.contents);
  return { problems, warnings: [...suspects].map(([node, message]) => at(node, message)) };
}
