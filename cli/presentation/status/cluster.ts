// Formats the members of a cluster for `slipway cluster` and `slipway status`.

import {
  type ClusterStatus,
  type Member,
  MemberState,
} from '../../../shared/gen/slipway/provisioner/v1/cluster.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { count } from '../../../shared/text.ts';
import { colourise, type StyledText } from '../text/style.ts';
import { type Column, table } from '../text/table.ts';
import { formatTime } from '../text/time.ts';
import type { View } from '../text/view.ts';

const states: Readonly<Partial<Record<MemberState, string>>> = {
  [MemberState.ACTIVE]: 'active',
  [MemberState.STANDBY]: 'standby',
  [MemberState.LEAVING]: 'leaving',
  [MemberState.DOWN]: 'down',
};

const columns: readonly Column[] = [
  { title: 'NAME', noTruncate: true },
  { title: 'STATE', noTruncate: true },
  { title: 'PARTITIONS', alignRight: true, noTruncate: true },
  { title: 'QUEUED', alignRight: true, noTruncate: true },
  { title: 'BUSY', alignRight: true, noTruncate: true },
  { title: 'RUNS/S', alignRight: true, noTruncate: true },
  { title: 'VERSION' },
  { title: 'ADDRESS', optional: true },
];

/** Other members' heartbeats are several times as frequent, so an older list means that the database is unreachable. */
const outdatedMs = 10_000;

/** Returns a table of the members, followed by their problems. */
export function memberTable(cluster: ClusterStatus, view: View): string[] {
  const rows = cluster.members.map((member): StyledText[] => {
    const { name, state, partitions, status, version, address } = member;
    return [
      printable(name),
      { text: states[state] ?? 'unknown', style: problemOf(member) === undefined ? undefined : 'bad' },
      `${partitions} (${share(member, cluster)})`,
      String(status?.queued ?? '-'),
      status === undefined ? '-' : `${status.busyWorkers}/${status.workers}`,
      status?.runsPerSecond.toFixed(1) ?? '-',
      printable(version),
      printable(address),
    ];
  });
  const notes = cluster.members.flatMap((member) => {
    const { state, lastHeartbeatAt: at } = member;
    const problem = problemOf(member);
    const since = state === MemberState.DOWN && at ? `; last heartbeat ${formatTime(at, view)}` : '';
    return problem === undefined ? [] : [`${printable(member.name)}: ${problem}${since}`];
  });
  notes.push(...unownedNote(cluster));
  if (cluster.asOf !== undefined && view.now - cluster.asOf.getTime() > outdatedMs) {
    notes.push(`${printable(cluster.answeredBy)} last read this list ${formatTime(cluster.asOf, view)}`);
  }
  const styled = notes.map((text) => colourise({ text, style: 'bad' }, view));
  return [...table(columns, rows, view), ...(notes.length === 0 ? [] : ['', ...styled])];
}

/** Returns one line for each member. Empty if there is no cluster. */
export function clusterLines(cluster: ClusterStatus | undefined): StyledText[] {
  if (cluster === undefined) return [];
  const members = cluster.members.map((member): StyledText => {
    const own = member.name === cluster.answeredBy ? ' (this one)' : '';
    const problem = problemOf(member);
    const text = `${printable(member.name)}${own}: ${count(member.partitions, 'partition')} (${share(member, cluster)})`;
    if (problem !== undefined) return { text: `${text}; ${problem}`, style: 'bad' };
    return member.state === MemberState.ACTIVE ? text : `${text}; ${states[member.state] ?? 'unknown'}`;
  });
  return [...members, ...unownedNote(cluster).map((text): StyledText => ({ text, style: 'bad' }))];
}

function share({ partitions }: Member, cluster: ClusterStatus): string {
  return `${Math.round((100 * partitions) / Math.max(cluster.partitions, 1))}%`;
}

/** Returns undefined if the member is healthy. */
export function problemOf({ state, status, error, differingSettings }: Member): string | undefined {
  if (state === MemberState.DOWN) return 'down';
  if (error !== '') return `left out of the totals: ${printable(error)}`;
  const problems = [
    ...(status?.ready === false ? [`not ready: ${status.notReadyBecause}`] : []),
    ...(status?.breakerOpen ? ['its helper is failing'] : []),
    ...(differingSettings.length > 0
      ? [`its settings differ from the answering member's: ${differingSettings.join(', ')}`]
      : []),
  ];
  return problems.length === 0 ? undefined : printable(problems.join('; '));
}

/** Returns one line if any partition has no owner. */
export function unownedNote({ unownedPartitions: unowned }: ClusterStatus): string[] {
  return unowned === 0 ? [] : [`${count(unowned, 'partition')} without an owner; their nodes wait`];
}
