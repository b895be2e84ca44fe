// A list of changes, and the parts that it shares with the page of one.

import type { JSX } from 'preact';
import type { ChangeRow } from '../../protocol.ts';
import { href } from '../route.ts';
import { Badge } from './basics.tsx';

interface ChangeProps {
  readonly change: ChangeRow;
}

export function ChangeList({ changes }: { readonly changes: readonly ChangeRow[] }): JSX.Element {
  return (
    <ul class="items">
      {changes.map((change) => (
        <Item key={change.id} change={change} />
      ))}
    </ul>
  );
}

function Item({ change }: ChangeProps): JSX.Element {
  const { id, title, paths, neededUndo, totals, waiting } = change;
  return (
    <li class="change">
      <div>
        <ChangeLink id={id} title={title} />
        <Byline change={change} />
        {paths !== '' && <p class="muted code">{paths}</p>}
        {neededUndo !== '' && <UndoCommand command={neededUndo} />}
      </div>
      <ChangeBadges change={change} />
      {totals.length > 0 && (
        <div class="change-progress">
          <ChangeBar change={change} />
          {[...totals, waiting].filter(Boolean).map((text) => (
            <p key={text} class="muted">
              {text}
            </p>
          ))}
        </div>
      )}
    </li>
  );
}

export function ChangeLink({ id, title }: Pick<ChangeRow, 'id' | 'title'>): JSX.Element {
  return (
    <a href={href('change', { id })}>
      <bdi>{title}</bdi>
    </a>
  );
}

export function Byline({ change: { by, started } }: ChangeProps): JSX.Element {
  return (
    <p class="muted byline">
      By <bdi>{by}</bdi>, <span>{started}</span>
    </p>
  );
}

export function ChangeBadges({ change }: ChangeProps): JSX.Element {
  return (
    <span class="labels">
      <Badge {...change.result} />
      {change.isUndone && <Badge text="Undone" tone="neutral" />}
    </span>
  );
}

export function ChangeBar({ change: { percent, parts } }: ChangeProps): JSX.Element {
  return (
    <div class="progress" role="progressbar" aria-label="Nodes with a result" aria-valuenow={percent}>
      {parts.map(({ tone, count }) => (
        <span key={tone} class={tone === 'empty' ? 'remaining' : tone} style={{ flexGrow: count }} />
      ))}
    </div>
  );
}

export function UndoCommand({ command }: { readonly command: string }): JSX.Element {
  return (
    <p>
      To undo it and any later change, run <code class="command">{command}</code>
    </p>
  );
}
