// The overview page: what needs attention, the fleet's health, progress, charts, refused nodes and the provisioner's status.

import type { JSX } from 'preact';
import type { Overview } from '../../protocol.ts';
import { Attention } from '../components/attention.tsx';
import { Card, Empty, Facts, Pending } from '../components/basics.tsx';
import { ChangeList } from '../components/change.tsx';
import { Chart, type Series } from '../components/chart.tsx';
import { Expiries, HealthByProfile, HealthSummary } from '../components/fleet-health.tsx';
import { Members } from '../components/members.tsx';
import type { Live } from '../live.ts';
import { href } from '../route.ts';
import { formatNumber } from '../text.ts';
import type { Theme } from '../theme.ts';

const throughput: readonly Series[] = [
  { key: 'confirmed', label: 'Confirmed/s', state: 'confirmed' },
  { key: 'failed', label: 'Failed/s', state: 'failed' },
];
const queue: readonly Series[] = [
  { key: 'queued', label: 'Queued', state: 'waiting' },
  { key: 'running', label: 'Running', state: 'running' },
];

export function OverviewPage({ live, theme }: { readonly live: Live; readonly theme: Theme }): JSX.Element {
  const { overview, samples, connection } = live;
  if (overview === undefined) {
    const error = connection.state === 'connecting' ? undefined : 'it appears when the provisioner responds';
    return (
      <div class="card">
        <Pending what="the overview" error={error} />
      </div>
    );
  }
  return (
    <>
      <h1 class="visually-hidden">Overview</h1>
      <Attention overview={overview} />
      <Fleet overview={overview} />
      {overview.inProgress.length > 0 && (
        <Card title="Changes in progress">
          <ChangeList changes={overview.inProgress} />
        </Card>
      )}
      <div class="columns">
        <Chart title="Throughput" series={throughput} samples={samples} theme={theme} />
        <Chart title="Queue" series={queue} samples={samples} theme={theme} />
      </div>
      <div class="columns top-aligned">
        <Refused refused={overview.refused} />
        <div class="stack">
          <Members members={overview.members} />
          <Card title="Provisioner" aside={<a href={href('services')}>All services</a>}>
            <Facts facts={overview.status} />
          </Card>
        </div>
      </div>
    </>
  );
}

function Fleet({ overview }: { readonly overview: Overview }): JSX.Element {
  const { progress, health } = overview;
  if (progress.total === 0) {
    return (
      <div class="card">
        <Empty icon="server" title="No nodes yet">
          A node appears here when it starts the agent and reports to discovery.
        </Empty>
      </div>
    );
  }
  if (health === null) return <FleetProgress progress={progress} />;
  const hasCredentials = health.nextExpiry !== '' || health.expiries.some(({ count }) => count > 0);
  return (
    <>
      {progress.isArriving && <FleetProgress progress={progress} />}
      <HealthSummary health={health} />
      <div class="breakdown">
        {health.profiles.length > 0 && <HealthByProfile health={health} />}
        {hasCredentials && <Expiries health={health} />}
      </div>
    </>
  );
}

function FleetProgress({ progress }: Pick<Overview, 'progress'>): JSX.Element {
  const { done, total, estimate } = progress;
  // Rounded down, so that 100% means every node.
  const percent = Math.floor((100 * done) / total);
  return (
    <section class="card fleet" aria-label="Progress">
      <div class="fleet-head">
        <p>
          <span class="percent">{percent}%</span> {formatNumber(done)} of {formatNumber(total)}{' '}
          {total === 1 ? 'node' : 'nodes'} done
        </p>
        <p class="muted">{estimate}</p>
      </div>
      <div class="progress" role="progressbar" aria-label="Nodes done" aria-valuenow={percent}>
        <span data-state="confirmed" style={{ flexGrow: done }} />
        {done < total && <span class="remaining" style={{ flexGrow: total - done }} />}
      </div>
    </section>
  );
}

function Refused({ refused: { nodes, note } }: Pick<Overview, 'refused'>): JSX.Element {
  return (
    <Card title="Refused access" aside={<span class="muted">By discovery or a key check, last hour</span>}>
      {nodes.length === 0 && note === '' && <Empty icon="check" title="No machine was refused access" />}
      <ul class="items">
        {nodes.map(({ identity, address, reason, message, count, last }, index) => (
          <li key={index}>
            <div class="item-head">
              <strong>
                {identity} <span class="muted">{address}</span>
              </strong>
              <span class="muted">
                {count === 1 ? 'once' : `${formatNumber(count)} times`}, {last}
              </span>
            </div>
            <p class="muted">
              <code class="toned warning">{reason}</code> {message}
            </p>
          </li>
        ))}
        {note !== '' && <li class="muted">{note}</li>}
      </ul>
    </Card>
  );
}
