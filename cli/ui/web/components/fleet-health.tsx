// The fleet's health, in all and by profile, and the expiry of its credentials. Each number links to its nodes.

import type { JSX } from 'preact';
import type { FleetHealth } from '../../protocol.ts';
import { href } from '../route.ts';
import { count, formatNumber } from '../text.ts';
import { Card } from './basics.tsx';

interface HealthProps {
  readonly health: FleetHealth;
}

export function HealthSummary({ health: { total, counts } }: HealthProps): JSX.Element {
  return (
    <section class="card fleet" aria-label="Health">
      <div class="fleet-head">
        <a class="fleet-size" href={href('nodes')}>
          <span class="percent">{formatNumber(total)}</span> {total === 1 ? 'node' : 'nodes'}
        </a>
      </div>
      <div class="progress" aria-hidden="true">
        {counts.map(
          ({ key, count }) => count > 0 && <span key={key} data-health={key} style={{ flexGrow: count }} />,
        )}
      </div>
      <div class="totals">
        {counts.map(({ key, label, count }) => (
          <a
            key={key}
            href={href('nodes', { health: key })}
            data-health={key}
            class={count === 0 ? 'zero' : undefined}
          >
            <span>
              <span class="dot" />
              {label}
            </span>{' '}
            <b>{formatNumber(count)}</b>
          </a>
        ))}
      </div>
    </section>
  );
}

export function HealthByProfile({ health: { counts, profiles } }: HealthProps): JSX.Element {
  return (
    <Card title="Health by profile">
      <table class="by-profile">
        <thead>
          <tr>
            <th>Profile</th>
            <th>Nodes</th>
            {counts.map(({ key, label }) => (
              <th key={key}>{label}</th>
            ))}
          </tr>
        </thead>
        <tbody>
          {profiles.map((profile) => (
            <ProfileRow key={profile.filter} profile={profile} />
          ))}
        </tbody>
      </table>
    </Card>
  );
}

function ProfileRow({ profile }: { readonly profile: FleetHealth['profiles'][number] }): JSX.Element {
  const { label, filter, total, counts } = profile;
  return (
    <tr>
      <th scope="row">{label}</th>
      <td data-label="Nodes">
        <a href={href('nodes', { profile: filter })} aria-label={`${label}: ${count(total, 'node')}`}>
          {formatNumber(total)}
        </a>
      </td>
      {counts.map(({ key, label: health, count: nodes }) => (
        <td key={key} data-health={key} data-label={health} class={nodes === 0 ? 'none' : undefined}>
          {nodes === 0 ? (
            0
          ) : (
            <a
              class="badge"
              href={href('nodes', { profile: filter, health: key })}
              aria-label={`${label}: ${nodes} ${key}`}
            >
              {formatNumber(nodes)}
            </a>
          )}
        </td>
      ))}
    </tr>
  );
}

export function Expiries({ health: { expiries, nextExpiry } }: HealthProps): JSX.Element {
  return (
    <Card title="Credential expiry" aside={<span class="muted">{nextExpiry && `Next: ${nextExpiry}`}</span>}>
      <div class="totals expiries">
        {expiries.map(({ label, within, count }) => (
          <a
            key={within}
            href={href('nodes', { 'expires-within': within, sort: 'expires' })}
            class={count === 0 ? 'zero' : undefined}
          >
            <span>{label}</span> <b>{formatNumber(count)}</b>
          </a>
        ))}
      </div>
    </Card>
  );
}
