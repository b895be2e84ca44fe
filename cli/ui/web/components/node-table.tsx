// The table of the nodes page, with sortable columns and a checkbox for each node.

import type { ComponentChildren, JSX } from 'preact';
import type { NodeRow } from '../../protocol.ts';
import { setFilters } from '../route.ts';
import { Checkbox, HealthBadge, Labels, NodeLink, StateBadge } from './basics.tsx';
import { Icon } from './icon.tsx';

interface Column {
  readonly title: string;
  /** The value of the URL parameter `sort`. */
  readonly sort?: string;
  readonly classes: string;
  /** The column is hidden if this is false for every row, unless the list is sorted by it. */
  readonly has?: (row: NodeRow) => boolean;
  readonly cell: (row: NodeRow) => ComponentChildren;
}

const maxRowLabels = 2;

export const columns: readonly Column[] = [
  {
    title: 'Node',
    sort: 'name',
    classes: 'identity',
    cell: ({ identity }) => <NodeLink identity={identity} />,
  },
  {
    title: 'Health',
    classes: 'state health',
    cell: ({ health }) => (health === null ? 'Unknown' : <HealthBadge health={health} />),
  },
  {
    title: 'Summary',
    sort: 'reason',
    classes: 'detail muted',
    cell: ({ returnedUnrequested, detail }) => (
      <span title={detail}>
        {returnedUnrequested && <span class="badge warning">Returned unrequested</span>} {detail}
      </span>
    ),
  },
  {
    title: 'Provisioning state',
    sort: 'state',
    classes: 'state medium',
    has: ({ health }) => health === null,
    cell: ({ state }) => <StateBadge state={state} />,
  },
  {
    title: 'Profile',
    sort: 'profile',
    classes: 'profile medium',
    has: (row) => row.profile !== '',
    cell: (row) => row.profile,
  },
  { title: 'Changed', sort: 'changed', classes: 'changed muted medium', cell: (row) => row.changed },
  {
    title: 'Expires',
    sort: 'expires',
    classes: 'expires muted medium',
    has: ({ expires }) => expires.text !== '',
    cell: ({ expires: { text, tone } }) => (
      <span class={tone === 'bad' ? 'toned bad' : undefined}>{text}</span>
    ),
  },
  {
    title: 'Address',
    sort: 'address',
    classes: 'address muted wide',
    cell: ({ address, callsHome }) => (
      <>
        {address} {callsHome && <span class="badge neutral">call-home</span>}
      </>
    ),
  },
  { title: 'Version', sort: 'version', classes: 'version muted wide', cell: (row) => row.version },
  {
    title: 'Labels',
    classes: 'label-list wide',
    has: ({ labels }) => labels.length > 0,
    cell: ({ labels }) => (
      <>
        <Labels labels={labels.slice(0, maxRowLabels)} />
        {labels.length > maxRowLabels && <span class="muted"> +{labels.length - maxRowLabels}</span>}
      </>
    ),
  },
];

interface NodeTableProps {
  readonly rows: readonly NodeRow[];
  readonly query: URLSearchParams;
  readonly isSelected: (identity: string) => boolean;
  /** Undefined while all matching nodes are selected. */
  readonly onSelect: ((identities: readonly string[], selected: boolean) => void) | undefined;
}

export function NodeTable({ rows, query, isSelected, onSelect }: NodeTableProps): JSX.Element {
  const [sorted, isDescending] = [query.get('sort') || 'name', query.get('dir') === 'desc'];
  const shown = columns.filter(({ has, sort }) => has === undefined || sort === sorted || rows.some(has));
  const identities = rows.map(({ identity }) => identity);
  const direction = isDescending ? 'descending' : 'ascending';
  // The latest change is the interesting one.
  const sortBy = (sort: string) =>
    setFilters({
      sort: sort === 'name' ? '' : sort,
      dir: (sort === sorted ? !isDescending : sort === 'changed') ? 'desc' : '',
    });
  return (
    <table class="nodes">
      <thead>
        <tr>
          <th class="select">
            <Checkbox
              label="Select all nodes on this page"
              checked={identities.every(isSelected)}
              onChange={onSelect && ((checked) => onSelect(identities, checked))}
            />
          </th>
          {shown.map(({ title, sort, classes }) => (
            <th key={title} class={classes} aria-sort={sort === sorted ? direction : undefined}>
              {sort === undefined ? (
                title
              ) : (
                <button type="button" class="sort" onClick={() => sortBy(sort)}>
                  {title}
                  <Icon name="arrow" />
                </button>
              )}
            </th>
          ))}
        </tr>
      </thead>
      <tbody>
        {rows.map((row) => (
          <tr key={row.identity} class={isSelected(row.identity) ? 'selected' : undefined}>
            <td class="select">
              <Checkbox
                label={`Select ${row.identity}`}
                checked={isSelected(row.identity)}
                onChange={onSelect && ((checked) => onSelect([row.identity], checked))}
              />
            </td>
            {shown.map(({ title, classes, cell }) => (
              <td key={title} class={classes}>
                <div>{cell(row)}</div>
              </td>
            ))}
          </tr>
        ))}
      </tbody>
    </table>
  );
}
