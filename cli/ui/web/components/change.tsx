// A change's summary in a list, and its card.

import type { JSX } from 'preact';
import type { ChangeDetails, ChangeRow, Link } from '../../protocol.js';
import { href } from '../route.js';
import { Badge, Card, Facts } from './basics.js';

export function ChangeBadges({ change }: { readonly change: ChangeRow }): JSX.Element {
  return (
    <span class="labels">
      <Badge {...change.result} />
      {change.isUndone && <Badge text="Undone" tone="warning" />}
    </span>
  );
}

export function ChangeSummary({ change }: { readonly change: ChangeRow }): JSX.Element {
  return (
    <>
      {[...change.edits, ...change.notes].map((text) => (
        <p key={text} class="muted">
          {text}
        </p>
      ))}
      {change.needsUndo && (
        <p>
          To undo it, run <code class="command">{change.undoCommand}</code>
        </p>
      )}
    </>
  );
}

interface CardProps {
  readonly change: ChangeDetails;
  readonly links: readonly Link[];
}

export function ChangeCard({ change, links }: CardProps): JSX.Element {
  return (
    <Card title={change.title} aside={<ChangeBadges change={change} />}>
      <Facts facts={change.facts} />
      <div class="card-body change-notes">
        {change.notes.map((note) => (
          <p key={note}>{note}</p>
        ))}
        {change.undoCommand !== '' && (
          <p>
            To undo it and any later change, an admin runs <code class="command">{change.undoCommand}</code>
          </p>
        )}
        {links.map(({ label, page, query }) => (
          <a key={label} href={href(page, query)}>
            {label}
          </a>
        ))}
      </div>
    </Card>
  );
}
