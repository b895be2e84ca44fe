// The nodes page: one page of records at a time, which the provisioner filters and sorts, and actions on a selection.

import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import {
  anyFailure,
  type ExportRequest,
  maxNamedNodes,
  type NodePage,
  type Overview,
  rolloutOperations,
  type Selection,
} from '../../protocol.ts';
import { apiUrl, download, selectAll, useResource } from '../api.ts';
import { Empty, Pending } from '../components/basics.tsx';
import { Pager, Select } from '../components/filters.tsx';
import { Icon } from '../components/icon.tsx';
import { filtersIn, NodeFilters } from '../components/node-filters.tsx';
import { columns, NodeTable } from '../components/node-table.tsx';
import {
  type OnAction,
  operationLabels,
  type Prompt,
  retirePrompt,
  rolloutPrompt,
  sizeOf,
} from '../prompts.tsx';
import { count, formatNumber } from '../text.ts';

const sortOptions = columns
  .slice(1)
  .flatMap(({ sort, title }) => (sort ? [[sort, `Sort by ${title.toLowerCase()}`] as const] : []));

interface NodesPageProps {
  readonly query: URLSearchParams;
  readonly overview: Overview | undefined;
  readonly onAction: OnAction;
  readonly onNotice: (message: string) => void;
}

const nothing: Selection = { identities: [] };

export function NodesPage({ query, overview, onAction, onNotice }: NodesPageProps): JSX.Element {
  const { data, error, loading } = useResource<NodePage>(apiUrl('nodes', query));
  const filters = filtersIn(query);
  // A selection applies only while the filters stay the same.
  const [checked, setChecked] = useState({ filters, selection: nothing });
  const selection = checked.filters === filters ? checked.selection : nothing;
  const select = (changed: Selection) => setChecked({ filters, selection: changed });
  const names = 'identities' in selection ? selection.identities : undefined;
  const onSelect = (identities: readonly string[], isSelected: boolean) => {
    const others = (names ?? []).filter((each) => !identities.includes(each));
    const after = isSelected ? [...others, ...identities] : others;
    if (after.length <= maxNamedNodes) select({ identities: after });
    else
      onNotice(
        `You can check at most ${count(maxNamedNodes, 'node')}. Use a filter and select all that match.`,
      );
  };
  const onSelectAll = () =>
    selectAll(filters).then(select, ({ message }: Error) => onNotice(`Cannot select all: ${message}`));
  const total = data?.total ?? 0;
  const ask = onAction && ((prompt: Prompt) => onAction({ ...prompt, onDone: () => select(nothing) }));
  const states = (overview?.states ?? []).map(({ key, label }) => [key, label] as const);
  const reasons = (overview?.reasons ?? []).map((reason) => [reason, reason] as const);
  const size = sizeOf(selection);
  return (
    <>
      <div class="title">
        <h1>Nodes</h1>
        <div class="buttons">
          {total > 0 && size === 0 && <Export selection={{ query: filters }} onNotice={onNotice} />}
        </div>
      </div>
      <NodeFilters page="nodes" query={query} overview={overview}>
        <Select
          name="state"
          label="Provisioning state"
          all="Any provisioning state"
          options={states}
          query={query}
        />
        <Select
          name="reason"
          label="Reason"
          all="Any reason"
          options={[[anyFailure, 'Any failure'], ...reasons]}
          query={query}
        />
        <Select name="sort" label="Order" all="Sort by name" options={sortOptions} query={query} />
      </NodeFilters>
      {data?.note && <p class="banner warning">{data.note}</p>}
      <div class="card" aria-busy={loading}>
        {data === undefined ? (
          <Pending what="nodes" error={error?.message} />
        ) : (
          <>
            {data.rows.length > 0 ? (
              <NodeTable
                rows={data.rows}
                query={query}
                isSelected={(identity) => names?.includes(identity) ?? true}
                onSelect={names && onSelect}
              />
            ) : (
              <NoNodes isFiltered={filters !== '' || query.has('page')} />
            )}
            {data.total > 0 && (
              <Pager
                page="nodes"
                query={query}
                next={data.next}
                summary={`${data.rows.length} of ${count(data.total, 'node')}`}
              />
            )}
          </>
        )}
      </div>
      {size > 0 && (
        <section class="selection" aria-label="Selection">
          <strong>{count(size, 'node')} selected</strong>
          {names && size < total && (
            <button type="button" class="link" onClick={onSelectAll}>
              Select all {formatNumber(total)}
            </button>
          )}
          <button type="button" class="link" onClick={() => select(nothing)}>
            Clear
          </button>
          <div class="buttons">
            <Export selection={selection} onNotice={onNotice} />
            {ask &&
              rolloutOperations
                .filter((operation) => operation !== 'update' || overview?.hasNodeKeys)
                .map((operation) => (
                  <button
                    key={operation}
                    type="button"
                    class="button"
                    onClick={() => ask(rolloutPrompt(operation, selection))}
                  >
                    {operationLabels[operation]}
                  </button>
                ))}
            {ask && (
              <button type="button" class="button destructive" onClick={() => ask(retirePrompt(selection))}>
                Retire
              </button>
            )}
          </div>
        </section>
      )}
    </>
  );
}

function Export({
  selection,
  onNotice,
}: { readonly selection: ExportRequest } & Pick<NodesPageProps, 'onNotice'>): JSX.Element {
  const [busy, setBusy] = useState(false);
  const save = () => {
    setBusy(true);
    download(selection, 'slipway-nodes.csv')
      .catch((error: Error) => onNotice(`The export failed: ${error.message}`))
      .finally(() => setBusy(false));
  };
  return (
    <button type="button" class="button" disabled={busy} onClick={save}>
      <Icon name="download" />
      {busy ? 'Exporting…' : 'Export CSV'}
    </button>
  );
}

function NoNodes({ isFiltered }: { readonly isFiltered: boolean }): JSX.Element {
  return isFiltered ? (
    <Empty icon="search" title="No nodes match">
      Change or clear the filters.
    </Empty>
  ) : (
    <Empty icon="server" title="No nodes yet">
      A node appears here when it starts the agent and reports to discovery.
    </Empty>
  );
}
