// The identities page: the machines that wait for approval, and the names that are bound or retired.

import type { JSX } from 'preact';
import type { BindingRow, Identities, PendingRow } from '../../protocol.ts';
import { apiUrl, useResource } from '../api.ts';
import { Badge, Card, Empty, NodeLink, Pending, Prose } from '../components/basics.tsx';
import { Pager, Search } from '../components/filters.tsx';
import {
  approvePrompt,
  nodePrompt,
  type OnAction,
  openEnrolmentPrompt,
  type Prompt,
  verifyPrompt,
} from '../prompts.tsx';
import { count } from '../text.ts';

interface IdentitiesPageProps {
  readonly query: URLSearchParams;
  readonly hasNodeKeys: boolean;
  readonly onAction: OnAction;
}

export function IdentitiesPage({ query, hasNodeKeys, onAction }: IdentitiesPageProps): JSX.Element {
  const { data, error } = useResource<Identities>(apiUrl('identities', query));
  const search = query.get('search')?.trim().toLowerCase() ?? '';
  return (
    <>
      <div class="title">
        <h1>Identities</h1>
      </div>
      <div class="toolbar">
        <Search name="search" label="Search by name or glob" query={query} />
      </div>
      {data === undefined ? (
        <div class="card">
          <Pending what="identities" error={error?.message} />
        </div>
      ) : (
        <>
          {data.enrolmentClosed && (
            <div class={`banner ${data.storeIsNew ? 'warning' : 'bad'}`}>
              <p>
                <strong>Enrolment is closed</strong>{' '}
                {data.storeIsNew
                  ? 'because the store is new, so no machine can take a name.'
                  : 'after a restore, a failover or damage to the store, so no new machine can take a name.'}
              </p>
              <div class="buttons">
                <Action prompt={openEnrolmentPrompt} onAction={onAction} />
              </div>
            </div>
          )}
          {hasNodeKeys && <PendingMachines data={data} isFiltered={search !== ''} onAction={onAction} />}
          <Card title="Bound and retired names">
            {data.bindings.rows.length > 0 ? (
              <Bindings rows={data.bindings.rows} onAction={onAction} />
            ) : (
              <Empty icon="key" title={search === '' ? 'No names yet' : 'No names match'}>
                {data.bindings.next !== '' && 'Select Next to search further.'}
                {!hasNodeKeys && <Prose text="Set `node_keys` to bind each name to its machine." />}
              </Empty>
            )}
            {(data.bindings.next !== '' || query.has('page')) && (
              <Pager page="identities" query={query} next={data.bindings.next} summary="Ordered by name" />
            )}
          </Card>
        </>
      )}
    </>
  );
}

interface ActionProps {
  readonly prompt: Prompt;
  readonly onAction: OnAction;
  readonly text?: string;
  /** Distinguishes the buttons of different rows for a screen reader. */
  readonly subject?: string;
  readonly isPrimary?: boolean;
}

function Action({
  prompt,
  onAction,
  text = prompt.label,
  subject,
  isPrimary,
}: ActionProps): JSX.Element | null {
  if (onAction === undefined) return null;
  return (
    <button
      type="button"
      class={isPrimary ? 'button small primary' : 'button small'}
      aria-label={subject && `${text} ${subject}`}
      onClick={() => onAction(prompt)}
    >
      {text}
    </button>
  );
}

function PendingMachines({
  data: { pending, pendingNote },
  isFiltered,
  onAction,
}: {
  readonly data: Identities;
  readonly isFiltered: boolean;
  readonly onAction: OnAction;
}): JSX.Element {
  const plain = pending.filter(({ needsFingerprint }) => needsFingerprint === '');
  const text = `Approve ${count(plain.length, 'machine')}`;
  return (
    <Card
      title="Waiting for approval"
      aside={plain.length > 1 && <Action prompt={approvePrompt(plain)} text={text} onAction={onAction} />}
    >
      {pending.length === 0 && (
        <Empty icon="check" title={isFiltered ? 'No waiting machine matches' : 'No machine is waiting'} />
      )}
      {pending.length > 0 && (
        <table class="identities">
          <thead>
            <tr>
              <th class="identity">Name</th>
              <th class="fingerprint">Fingerprint</th>
              <th>Source</th>
              <th class="changed">Last seen</th>
              {onAction && <ActionsHeader />}
            </tr>
          </thead>
          <tbody>
            {pending.map((row) => (
              <PendingMachine key={row.identity + row.nodeKey} row={row} onAction={onAction} />
            ))}
          </tbody>
        </table>
      )}
      {pendingNote !== '' && <p class="pager muted">{pendingNote}</p>}
    </Card>
  );
}

/** A contested name cannot be retired here, because that would also refuse the machine that is entitled to it. */
function PendingMachine({
  row,
  onAction,
}: {
  readonly row: PendingRow;
  readonly onAction: OnAction;
}): JSX.Element {
  const { identity, nodeKey, source, last, needsFingerprint } = row;
  return (
    <tr>
      <td class="identity">{identity}</td>
      <td class="fingerprint">
        <code>{nodeKey}</code>
        {needsFingerprint !== '' && <p class="toned warning">{needsFingerprint}</p>}
      </td>
      <td class="note muted">{source}</td>
      <td class="changed muted">{last}</td>
      {onAction && (
        <td class="actions">
          {needsFingerprint === '' ? (
            <>
              <Action prompt={nodePrompt('retire', identity)} subject={identity} onAction={onAction} />{' '}
              <Action prompt={approvePrompt([row])} subject={identity} isPrimary onAction={onAction} />
            </>
          ) : nodeKey === '' ? (
            <span class="muted">Upgrade its agent</span>
          ) : (
            <Action prompt={verifyPrompt(row)} text="Verify" subject={identity} onAction={onAction} />
          )}
        </td>
      )}
    </tr>
  );
}

function Bindings({
  rows,
  onAction,
}: {
  readonly rows: readonly BindingRow[];
  readonly onAction: OnAction;
}): JSX.Element {
  return (
    <table class="identities">
      <thead>
        <tr>
          <th class="identity">Name</th>
          <th class="fingerprint">Fingerprint</th>
          <th>State</th>
          <th class="changed">Since</th>
          {onAction && <ActionsHeader />}
        </tr>
      </thead>
      <tbody>
        {rows.map(({ identity, state, nodeKey, since, note, isRetired }) => (
          <tr key={identity}>
            <td class="identity">
              <NodeLink identity={identity} />
            </td>
            <td class="fingerprint">
              <code>{nodeKey}</code>
            </td>
            <td class="note muted">
              <Badge {...state} /> {note}
            </td>
            <td class="changed muted">{since}</td>
            {onAction && (
              <td class="actions">
                <Action
                  prompt={nodePrompt(isRetired ? 'forget' : 'retire', identity)}
                  subject={identity}
                  onAction={onAction}
                />
              </td>
            )}
          </tr>
        ))}
      </tbody>
    </table>
  );
}

function ActionsHeader(): JSX.Element {
  return (
    <th class="actions">
      <span class="visually-hidden">Actions</span>
    </th>
  );
}
