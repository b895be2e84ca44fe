// The members of a cluster, with their states and their shares of the nodes.

import type { JSX } from 'preact';
import type { Member } from '../../protocol.ts';
import { Badge, Card } from './basics.tsx';

export function Members({ members }: { readonly members: readonly Member[] }): JSX.Element | null {
  if (members.length === 0) return null;
  return (
    <Card title="Cluster" aside={<span class="muted">Share of nodes</span>}>
      <ul class="items">
        {members.map(({ name, address, state, problem, share }) => (
          <li key={name} class="member">
            <strong>
              {name} <span class="muted">{address}</span>
            </strong>
            <Badge {...state} />
            <span class="track active">
              {share > 0 && <span class="bar" style={{ width: `${share * 100}%` }} />}
            </span>
            <span class="took">{Math.round(share * 100)}%</span>
            {problem !== '' && <p class="toned bad">{problem}</p>}
          </li>
        ))}
      </ul>
    </Card>
  );
}
