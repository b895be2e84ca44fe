// The nodes page: one page of records at a time, searched and filtered by the provisioner.

import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import type { NodePage, NodeRow, Overview } from '../../protocol.js';
import { apiUrl, useResource } from '../api.js';
import { Empty, Labels, NodeLink, Pending, StateBadge } from '../components/basics.js';
import { Pager, RemovableChip, Search, Select } from '../components/filters.js';
import { href, setFilters } from '../route.js';
import { formatNumber } from '../text.js';

const maxRowLabels = 3;

interface NodesPageProps {
  readonly query: URLSearchParams;
  readonly overview: Overview | undefined;
}

export function NodesPage({ query, overview }: NodesPageProps): JSX.Element {
  const { data, error, loading } = useResource<NodePage>(apiUrl('nodes', query));
  const labels = query.getAll('label');
  const isFiltered = ['search', 'state', 'reason', 'label'].some((name) => query.has(name));
  const states = (overview?.totals ?? []).map(({ key, label }) => [key, label] as const);
  const reasons = (overview?.failures ?? []).map(({ reason }) => [reason, reason] as const);
  return (
    <>
      <h1>Nodes</h1>
      <div class="toolbar">
        <Search name="search" label="Search by name or glob" query={query} />
        <Select name="state" label="State" all="All states" options={states} query={query} />
        <Select name="reason" label="Reason" all="All reasons" options={reasons} query={query} />
        <LabelInput onAdd={(label) => setFilters({ label: [...new Set([...labels, label])] })} />
        {labels.map((label) => (
          <RemovableChip
            key={label}
            text={label}
            onRemove={() => setFilters({ label: labels.filter((each) => each !== label) })}
          />
        ))}
        {isFiltered && <a href={href('nodes')}>Clear filters</a>}
      </div>
      <div class="card" aria-busy={loading}>
        {data === undefined ? (
          <Pending what="nodes" error={error?.message} />
        ) : (
          <>
            {data.rows.length > 0 ? (
              <NodeTable rows={data.rows} />
            ) : (
              <NoNodes isFiltered={isFiltered || query.has('page')} />
            )}
            {data.total > 0 && (
              <Pager
                page="nodes"
                query={query}
                next={data.next}
                summary={`${data.rows.length} of ${formatNumber(data.total)} ${data.total === 1 ? 'node' : 'nodes'}`}
              />
            )}
          </>
        )}
      </div>
    </>
  );
}

function LabelInput({ onAdd }: { readonly onAdd: (label: string) => void }): JSX.Element {
  const [text, setText] = useState('');
  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        onAdd(text.trim());
        setText('');
      }}
    >
      <input
        aria-label="Label"
        placeholder="Label: name=value"
        title="Type name=value and press Enter"
        pattern="[^=]+=.*"
        required
        spellcheck={false}
        value={text}
        onInput={(event) => setText(event.currentTarget.value)}
      />
    </form>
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

function NodeTable({ rows }: { readonly rows: readonly NodeRow[] }): JSX.Element {
  const hasLabels = rows.some(({ labels }) => labels.length > 0);
  return (
    <table class="nodes">
      <thead>
        <tr>
          <th class="identity">Node</th>
          <th class="state">State</th>
          <th>Last result</th>
          <th class="changed">Changed</th>
          <th class="address wide">Address</th>
          <th class="version wide">Version</th>
          {hasLabels && <th class="label-list wide">Labels</th>}
        </tr>
      </thead>
      <tbody>
        {rows.map(
          ({
            identity,
            state,
            reason,
            detail,
            returnedUnrequested,
            changed,
            address,
            callsHome,
            version,
            labels,
          }) => (
            <tr key={identity}>
              <td class="identity">
                <NodeLink identity={identity} />
              </td>
              <td class="state">
                <StateBadge state={state} />
              </td>
              <td class="detail muted" title={detail}>
                {returnedUnrequested && <span class="badge warning">Returned unrequested</span>}{' '}
                {reason !== '' && <code class="toned bad">{reason}</code>} {detail}
              </td>
              <td class="changed muted">{changed}</td>
              <td class="muted wide">
                {address} {callsHome && <span class="badge neutral">call-home</span>}
              </td>
              <td class="muted wide">{version}</td>
              {hasLabels && (
                <td class="wide">
                  <Labels labels={labels.slice(0, maxRowLabels)} />
                  {labels.length > maxRowLabels && (
                    <span class="muted"> +{labels.length - maxRowLabels}</span>
                  )}
                </td>
              )}
            </tr>
          ),
        )}
      </tbody>
    </table>
  );
}
