// The page of one change, or of a rollout without a change: its paths, its failures, and then its other nodes.

import type { JSX } from 'preact';
import type { ChangeDetails, NodeGroup, ResultList } from '../../protocol.ts';
import { apiUrl, useResource } from '../api.ts';
import { Badge, Card, Facts, FactsCard, NodeLink, Pending } from '../components/basics.tsx';
import { Byline, ChangeBadges, ChangeBar, ChangeLink, UndoCommand } from '../components/change.tsx';
import { type OnAction, steerPrompt } from '../prompts.tsx';
import { href, useDocumentTitle } from '../route.ts';
import { formatNumber } from '../text.ts';

interface PageProps {
  readonly id: string;
  readonly site: string | undefined;
  readonly onAction: OnAction;
}

interface ChangeProps {
  readonly change: ChangeDetails;
}

export function ChangePage({ id, site, onAction }: PageProps): JSX.Element {
  const { data: change, error } = useResource<ChangeDetails>(apiUrl('change', { id }));
  const title = change?.title ?? 'Change';
  useDocumentTitle(title, site);
  return (
    <>
      <div>
        <div class="title">
          <h1>
            <a href={href('changes')}>Changes</a> <span class="muted">/</span> <bdi>{title}</bdi>
          </h1>
          {change && <ChangeBadges change={change} />}
          {change && onAction && <NextStep change={change} onAction={onAction} />}
        </div>
        {change && <Byline change={change} />}
      </div>
      {change === undefined ? (
        <div class="card">
          <Pending what="this change" error={error?.message} />
        </div>
      ) : (
        <>
          <Notes change={change} />
          <div class="columns uneven top-aligned">
            <div class="stack">
              <Progress change={change} />
              <Withdrawn change={change} />
              <FactsCard title="Paths" facts={change.edits} />
              <Results title="Failures" list={change.failures} />
              {change.groups.map((group) => (
                <Group key={group.title} group={group} />
              ))}
              <Results title="Skipped nodes" list={change.skipped} />
              <LeftOut change={change} />
            </div>
            <Card title="Details">
              <Facts facts={change.facts} />
              {change.undoCommand !== '' && change.neededUndo === '' && (
                <div class="card-body">
                  <UndoCommand command={change.undoCommand} />
                </div>
              )}
            </Card>
          </div>
        </>
      )}
    </>
  );
}

function NextStep({
  change: { next, rollout, result },
  onAction,
}: ChangeProps & { readonly onAction: NonNullable<OnAction> }): JSX.Element | null {
  if (next === 'none') return null;
  return (
    <div class="buttons">
      {next === 'plan' ? (
        <a class="button primary" href={href('plan')}>
          Plan again
        </a>
      ) : (
        <button
          type="button"
          class={next === 'resume' && result.tone !== 'bad' ? 'button primary' : 'button'}
          onClick={() => onAction(steerPrompt(next, rollout))}
        >
          {steerPrompt(next, rollout).label}
        </button>
      )}
    </div>
  );
}

function Notes({ change: { notes, neededUndo, undoneBy, result } }: ChangeProps): JSX.Element | null {
  if (notes.length === 0 && undoneBy === '') return null;
  return (
    <div class={`banner change-notes ${undoneBy === '' ? result.tone : 'neutral'}`}>
      {notes.map((note) => (
        <p key={note}>{note}</p>
      ))}
      {neededUndo !== '' && <UndoCommand command={neededUndo} />}
      {undoneBy !== '' && (
        <p>
          It was undone. <a href={href('change', { id: undoneBy })}>View its undo</a>
        </p>
      )}
    </div>
  );
}

function Progress({ change }: ChangeProps): JSX.Element | null {
  const { totals, waiting } = change;
  if (totals.length === 0) return null;
  return (
    <section class="card" aria-label="Progress">
      <div class="fleet-head">
        {totals.map((text) => (
          <strong key={text}>{text}</strong>
        ))}
      </div>
      <ChangeBar change={change} />
      {waiting !== '' && <p class="card-body muted">{waiting}</p>}
    </section>
  );
}

function Withdrawn({ change: { withdrawn } }: ChangeProps): JSX.Element | null {
  if (withdrawn.length === 0) return null;
  return (
    <Card title="Withdrawn changes">
      <ul class="items">
        {withdrawn.map((change) => (
          <li key={change.id}>
            <ChangeLink {...change} />
          </li>
        ))}
      </ul>
    </Card>
  );
}

function Results({ title, list }: { readonly title: string; readonly list: ResultList }): JSX.Element | null {
  if (list.rows.length === 0) return null;
  return (
    <Card title={title}>
      <ul class="items">
        {list.rows.map(({ identity, result, detail, output }, index) => (
          <li key={index}>
            <div class="item-head">
              <NodeLink identity={identity} />
              <Badge {...result} />
            </div>
            {detail !== '' && <p class="muted">{detail}</p>}
            {output.length > 0 && <pre class="output">{output.join('\n')}</pre>}
          </li>
        ))}
        {list.more > 0 && <li class="muted">and {formatNumber(list.more)} more</li>}
      </ul>
    </Card>
  );
}

function Group({ group: { title, note, names, more } }: { readonly group: NodeGroup }): JSX.Element {
  return (
    <Card title={title}>
      {note !== '' && <p class="card-body muted">{note}</p>}
      <p class="names">
        {names.map((identity) => (
          <NodeLink key={identity} identity={identity} />
        ))}
        {more > 0 && <span class="muted">and {formatNumber(more)} more</span>}
      </p>
    </Card>
  );
}

function LeftOut({ change: { leftOut } }: ChangeProps): JSX.Element | null {
  if (leftOut.length === 0) return null;
  return (
    <Card title="Left out">
      <ul class="items">
        {leftOut.map((text) => (
          <li key={text}>{text}</li>
        ))}
      </ul>
    </Card>
  );
}
