// Defines the filters with which operators select nodes.

import type { Health } from './finding.ts';
import type { NodeFilter } from './node-record.ts';

/** Adds the filters that a node's owner evaluates to those that the stores do. An empty list matches nothing. */
export interface NodeSelection extends NodeFilter {
  /** Empty text selects the nodes without a profile. */
  readonly profiles?: readonly string[] | undefined;
  readonly findings?: readonly string[] | undefined;
  readonly health?: readonly Health[] | undefined;
  readonly data?: readonly { readonly column: string; readonly pattern: string }[] | undefined;
  /** Globs like `match`. */
  readonly exclude?: readonly string[] | undefined;
}

const ownerFilters = ['profiles', 'findings', 'health', 'data', 'exclude'] as const;

/** Returns the names of the selection's filters that the stores cannot evaluate. */
export function ownerFiltersOf(selection: NodeSelection): string[] {
  return ownerFilters.filter((name) => selection[name] !== undefined);
}
