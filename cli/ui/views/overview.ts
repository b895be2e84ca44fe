// Builds the overview from the provisioner's status, the fleet's health and totals, and the recent refusals.

import type { ListRefusalsResponse } from '../../../shared/gen/slipway/discovery/v1/refusals.ts';
import { MemberState } from '../../../shared/gen/slipway/provisioner/v1/cluster.ts';
import { type GetFleetTotalsResponse, NodeState } from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import type { GetStatusResponse } from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { count } from '../../../shared/text.ts';
import { retired } from '../../presentation/describe/failures.ts';
import { problemOf } from '../../presentation/status/cluster.ts';
import { listed } from '../../presentation/status/extras.ts';
import { enumName } from '../../presentation/text/enum-name.ts';
import { capitalise, sentence } from '../../presentation/text/sentence.ts';
import { formatClock, formatSpan } from '../../presentation/text/time.ts';
import type { View } from '../../presentation/text/view.ts';
import type { Member, Overview, Progress } from '../protocol.ts';
import { attentionView, type Sources } from './attention.ts';
import { changeRow, isInProgress, subjectsOf } from './changes.ts';
import { fleetHealth } from './health.ts';
import { stateNameOf } from './nodes.ts';
import { statusSummary } from './services.ts';
import { ago, labelOf } from './tones.ts';

export interface Snapshot extends Sources {
  readonly totals: GetFleetTotalsResponse;
  /** Undefined if there are none. */
  readonly refusals: ListRefusalsResponse | undefined;
  readonly confirmedPerSecond: number;
  /** True if new nodes have appeared in the last few seconds. */
  readonly isGrowing: boolean;
}

const shownRefusals = 5;
const doneStates = [NodeState.CONFIRMED, NodeState.SHUT_DOWN];
const activeStates = [NodeState.AWAITING_CONFIRMATION, NodeState.RUNNING, NodeState.WAITING];
const blockedStates = [NodeState.DEFERRED, NodeState.REFUSED, NodeState.FAILED];

export function overviewOf(snapshot: Snapshot, view: View, allowActions = true, address = ''): Overview {
  const { status, totals, webhooks } = snapshot;
  const { site, caller } = status;
  const isOperator = caller?.roles.includes('operator') ?? false;
  const health = listed(snapshot.health);
  const subjects = subjectsOf(
    listed(snapshot.rollouts)?.rollouts ?? [],
    listed(snapshot.changes)?.changes ?? [],
  );
  return {
    site: printable(site),
    address: printable(address),
    caller: { name: printable(caller?.name ?? ''), canOperate: isOperator && allowActions },
    hasNodeKeys: status.nodeKeys !== undefined,
    ...attentionView(snapshot, view),
    pendingMachines: listed(snapshot.pending)?.machines.length ?? 0,
    inProgress: subjects.filter(isInProgress).map((subject) => changeRow(subject, view)),
    paused: status.pause?.byOperator ?? false,
    states: [...doneStates, ...activeStates, ...blockedStates].map(stateNameOf),
    progress: progressOf(snapshot, view),
    health: health === undefined ? null : fleetHealth(health, view),
    reasons: totals.reasons.filter(({ reason }) => reason !== retired).map(({ reason }) => printable(reason)),
    refused: refusedOf(snapshot, view),
    members: membersOf(status),
    status: statusSummary(status, listed(webhooks), view),
  };
}

function countIn({ states }: GetFleetTotalsResponse, wanted: readonly NodeState[]): number {
  return states.reduce((sum, each) => sum + (wanted.includes(each.state) ? each.count : 0), 0);
}

function progressOf(snapshot: Snapshot, view: View): Progress {
  const { totals, health, isGrowing } = snapshot;
  // A node that is being retried has another finding, so a lasting failure does not count as an arrival.
  const isProvisioning = listed(health)?.findings.some(({ code }) => code === 'PROVISIONING') ?? false;
  return {
    done: countIn(totals, doneStates),
    total: totals.total,
    estimate: estimateOf(snapshot, view),
    isArriving: isGrowing || isProvisioning,
  };
}

/** Failed, deferred and refused nodes are not part of the estimate, because they may never finish. */
function estimateOf({ status, totals, confirmedPerSecond, isGrowing }: Snapshot, view: View): string {
  const [active, blocked] = [countIn(totals, activeStates), countIn(totals, blockedStates)];
  const why =
    countIn(totals, [NodeState.REFUSED]) === 0 ? 'failed or deferred' : 'failed, deferred or refused';
  if (active === 0) return blocked === 0 ? 'All nodes are done' : `${count(blocked, 'node')} ${why}`;
  if (status.pause?.paused) return `Paused with ${count(active, 'node')} remaining`;
  if (confirmedPerSecond === 0) return `${count(active, 'node')} in progress, no estimate yet`;
  const leftMs = Math.ceil(active / confirmedPerSecond) * 1000;
  const [left, at] = [formatSpan(leftMs), formatClock(new Date(view.now + leftMs), view)];
  if (isGrowing) return `Nodes are still arriving. The known ones finish in about ${left}, at ${at}`;
  return `About ${left} left, finishing at ${at}`;
}

function refusedOf({ refusals: response }: Snapshot, view: View): Overview['refused'] {
  const { refusals: all = [], summary } = response ?? {};
  // The identities page lists the machines that wait for approval.
  const isShown = ({ reason }: { readonly reason: string }) => reason !== 'APPROVAL_REQUIRED';
  const refusals = all.filter(isShown).slice(0, shownRefusals);
  const total = (summary?.reasons ?? []).filter(isShown).reduce((sum, { nodes }) => sum + nodes, 0);
  const omitted = total - refusals.length;
  const notes = [
    ...(omitted > 0 ? [`${omitted} more in the last hour. Run "slipway nodes --refused" to list them.`] : []),
    ...(summary?.unavailable ?? []).map((why) => sentence(`Not included: ${printable(why)}`)),
  ];
  return {
    nodes: refusals.map(({ identity, source, reason, message, advice, count, lastAt }) => ({
      identity: printable(identity),
      address: printable(source),
      reason: printable(reason),
      message: [message, advice]
        .filter((text) => text !== '')
        .map((text) => sentence(capitalise(printable(text))))
        .join(' '),
      count: Number(count),
      last: ago(lastAt, view),
    })),
    note: notes.join(' '),
  };
}

function membersOf({ cluster }: GetStatusResponse): Member[] {
  return (cluster?.members ?? []).map((member) => {
    const { name, address, state, partitions } = member;
    const problem = problemOf(member);
    const tone = state === MemberState.ACTIVE ? 'good' : 'neutral';
    return {
      name: printable(name),
      address: printable(address),
      state: { text: labelOf(enumName(MemberState, state)), tone: problem === undefined ? tone : 'bad' },
      problem: problem === undefined || state === MemberState.DOWN ? '' : sentence(capitalise(problem)),
      share: partitions / Math.max(cluster?.partitions ?? 0, 1),
    };
  });
}
