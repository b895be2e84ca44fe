// A rollout's progress bar, and a list of rollouts.

import type { JSX } from 'preact';
import type { RolloutRow } from '../../protocol.js';
import { href } from '../route.js';
import { Badge } from './basics.js';

export function RolloutBar({ rollout }: { readonly rollout: RolloutRow }): JSX.Element {
  return (
    <div class="progress" role="progressbar" aria-label={rollout.title} aria-valuenow={rollout.percent}>
      {rollout.parts.map(({ tone, count }) => (
        <span key={tone} class={tone === 'empty' ? 'remaining' : tone} style={{ flexGrow: count }} />
      ))}
    </div>
  );
}

export function RolloutList({ rollouts }: { readonly rollouts: readonly RolloutRow[] }): JSX.Element {
  return (
    <ul class="items">
      {rollouts.map((rollout) => (
        <li key={rollout.id} class="rollout">
          <div>
            <a href={href('rollout', { id: rollout.id })}>{rollout.title}</a>
            <p class="muted">
              Started {rollout.started} by {rollout.by}
            </p>
          </div>
          <Badge {...rollout.state} />
          <div class="rollout-progress">
            <RolloutBar rollout={rollout} />
            <p class="muted">{rollout.totals}</p>
            {rollout.waiting !== '' && <p class="muted">{rollout.waiting}</p>}
          </div>
        </li>
      ))}
    </ul>
  );
}
