// Applies a filter's conditions on the data file.

import type { Identity } from '../../../../shared/model/identity.ts';
import { matchesNamePattern } from '../../../../shared/model/name-pattern.ts';
import { columnName, type DataTable } from '../../content/profiles/data-table.ts';
import type { NodeSelection } from '../../model/node-selection.ts';

/** A node without a row matches no condition. */
export function rowMatcherOf(
  conditions: NonNullable<NodeSelection['data']>,
  table: DataTable | undefined,
): (identity: Identity) => boolean {
  const indexed = conditions.map(({ column, pattern }) => ({
    index: table?.columns.indexOf(columnName(column)) ?? -1,
    pattern,
  }));
  return (identity) =>
    indexed.every(({ index, pattern }) => {
      const cells = index < 0 ? undefined : table?.rows.get(identity)?.cells;
      return cells !== undefined && matchesNamePattern(pattern, cells[index] ?? '');
    });
}
