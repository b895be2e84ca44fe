// Filters nodes by component and labels.

import { defaultComponent, type Labels, type Node } from '../model/node.ts';

export interface NodeFilter {
  /** The node's component must be one of these. An empty set matches all. */
  readonly components: ReadonlySet<string>;
  /** The node must have all of these labels with these values. */
  readonly labels: readonly (readonly [name: string, value: string])[];
}

/** Matches every node. */
export const everyNode: NodeFilter = { components: new Set(), labels: [] };

/** @param components an empty string means the default component */
export function newFilter(components: readonly string[], labels: Labels): NodeFilter {
  return {
    components: new Set(components.map((component) => (component === '' ? defaultComponent : component))),
    labels: Object.entries(labels),
  };
}

/** Returns true if the node matches the filter. */
export function matches(filter: NodeFilter, node: Pick<Node, 'component' | 'labels'>): boolean {
  if (filter.components.size > 0 && !filter.components.has(node.component)) return false;
  return filter.labels.every(
    ([name, value]) => Object.hasOwn(node.labels, name) && node.labels[name] === value,
  );
}
