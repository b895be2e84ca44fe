// A rollout's progress bar, and a list of rollouts and changes.

import type { JSX } from 'preact';
import type { ChangeRow, RolloutListItem, RolloutRow } from '../../protocol.js';
import { href } from '../route.js';
import { Badge } from './basics.js';
import { ChangeBadges, ChangeSummary } from './change.js';

export function RolloutBar({ rollout }: { readonly rollout: RolloutRow }): JSX.Element {
  return (
    <div class="progress" role="progressbar" aria-label={rollout.title} aria-valuenow={rollout.percent}>
      {rollout.parts.map(({ tone, count }) => (
        <span key={tone} class={tone === 'empty' ? 'remaining' : tone} style={{ flexGrow: count }} />
      ))}
    </div>
  );
}

export function RolloutList({ items }: { readonly items: readonly RolloutListItem[] }): JSX.Element {
  return (
    <ul class="items">
      {items.map((item) => (
        <Item key={subjectOf(item).id} item={item} />
      ))}
    </ul>
  );
}

function subjectOf(item: RolloutListItem): ChangeRow | RolloutRow {
  return item.rollout === null ? item.change : (item.change ?? item.rollout);
}

function Item({ item }: { readonly item: RolloutListItem }): JSX.Element {
  const { rollout, change } = item;
  const { id, title, started, by } = subjectOf(item);
  return (
    <li class="rollout">
      <div>
        <a href={rollout ? href('rollout', { id: rollout.id }) : href('change', { id })}>{title}</a>
        <p class="muted">
          Started {started} by {by}
          {change?.commit && `, commit ${change.commit}`}
        </p>
        {change && <ChangeSummary change={change} />}
      </div>
      {change ? <ChangeBadges change={change} /> : rollout && <Badge {...rollout.state} />}
      {rollout && (
        <div class="rollout-progress">
          <RolloutBar rollout={rollout} />
          <p class="muted">{rollout.totals}</p>
          {rollout.waiting !== '' && <p class="muted">{rollout.waiting}</p>}
        </div>
      )}
    </li>
  );
}
