// GetStatus for a cluster: adds up the statuses of all members, and lists the members.

import { MemberState, type MemberStatus } from '../../../../shared/gen/slipway/provisioner/v1/cluster.ts';
import type { SiteProblem } from '../../../../shared/gen/slipway/provisioner/v1/problems.ts';
import type {
  GetStatusResponse,
  OutcomeCount,
} from '../../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { RpcError } from '../../../../shared/grpc/errors.ts';
import { fromDuration, optionalTimestamp, toTimestamp } from '../../../../shared/grpc/time.ts';
import type { Member } from '../../model/member.ts';
import { partitionCount } from '../../model/partition.ts';
import { bySeverity, problemKey } from '../../model/problem.ts';
import { PeerError, whyMemberFailed } from './peers.ts';
import { memberTimeoutMs, type RoutedCall } from './routed-call.ts';

/** A member that does not answer is listed with its error, and is left out of the totals. */
export async function getClusterStatus(call: RoutedCall<GetStatusResponse>): Promise<GetStatusResponse> {
  const { view, viewAt, self } = call.membership;
  const own = await call.here();
  const ask = async (member: Member): Promise<{ status?: GetStatusResponse; error?: string }> => {
    if (member.instance === self.instance) return { status: own };
    if (member.state === 'DOWN') return {};
    try {
      return { status: await call.at(member, memberTimeoutMs(call)) };
    } catch (error) {
      if (error instanceof PeerError || error instanceof RpcError) return { error: whyMemberFailed(error) };
      throw error;
    }
  };
  const answers = await Promise.all(view.members.map(async (member) => ({ member, ...(await ask(member)) })));
  const owners = [...view.owners.values()];
  const members = answers.map(({ member, status, error = '' }) => ({
    name: member.name,
    provisioner: member.instance,
    address: member.address,
    version: member.version,
    state: MemberState[member.state],
    partitions: owners.filter((name) => name === member.name).length,
    lastHeartbeatAt: toTimestamp(member.lastHeartbeatAt),
    status: status && toMemberStatus(status),
    error,
    differingSettings: [...call.cluster.peerSettings.differences(member)],
  }));
  const others = answers.flatMap(({ status }) => (status === undefined || status === own ? [] : [status]));
  return {
    ...others.reduce(addStatus, own),
    siteProblems: { problems: mergeProblems([{ member: self, status: own }, ...answers]) },
    cluster: {
      answeredBy: self.name,
      members,
      partitions: partitionCount,
      unownedPartitions: partitionCount - owners.length,
      asOf: optionalTimestamp(viewAt),
    },
  };
}

/** Lists a problem once for all the members that describe it in the same way. */
function mergeProblems(
  answers: readonly { member: Pick<Member, 'name'>; status?: GetStatusResponse }[],
): SiteProblem[] {
  const merged = new Map<string, SiteProblem>();
  for (const { member, status } of answers) {
    for (const problem of status?.siteProblems?.problems ?? []) {
      const key = `${problemKey(problem)} ${problem.message}`;
      merged.set(key, {
        ...problem,
        members: [...new Set(merged.get(key)?.members).add(member.name)].sort(),
      });
    }
  }
  return [...merged.values()].sort(bySeverity);
}

function toMemberStatus(status: GetStatusResponse): MemberStatus {
  return {
    startedAt: status.startedAt,
    ready: status.ready,
    notReadyBecause: status.notReadyBecause,
    queued: status.queue?.entries ?? 0,
    busyWorkers: status.workers?.busy ?? 0,
    workers: status.workers?.total ?? 0,
    runsPerSecond: status.rates?.runs ?? 0,
    breakerOpen: status.breaker?.open ?? false,
  };
}

/** Adds another member's counts to `total`. Fields that describe one process keep the values of `total`. */
function addStatus(total: GetStatusResponse, other: GetStatusResponse): GetStatusResponse {
  const queue = add(total.queue, other.queue, ['entries', 'limit', 'dropped']);
  const isOlder = fromDuration(other.queue?.oldest) > fromDuration(total.queue?.oldest);
  return {
    ...total,
    queue: queue && { ...queue, oldest: isOlder ? other.queue?.oldest : queue.oldest },
    workers: add(total.workers, other.workers, ['busy', 'total']),
    hosts: add(total.hosts, other.hosts, ['queued', 'running', 'held', 'backingOff']),
    // Every member receives all sightings, so their rates are not added.
    rates: add(total.rates, other.rates, ['runs', 'provisioned', 'failed', 'confirmed']),
    outcomes: addOutcomes([...total.outcomes, ...other.outcomes]),
    confirmations: add(total.confirmations, other.confirmations, ['pending', 'confirmed', 'missed']),
    breaker: other.breaker?.open && !total.breaker?.open ? other.breaker : total.breaker,
    ...(hasProfilesProblem(other) && !hasProfilesProblem(total) && { profiles: other.profiles }),
    log: add(total.log, other.log, ['uncommittedBytes', 'lost', 'subscribers']),
  };
}

function add<Key extends string, Counts extends Record<Key, number | bigint>>(
  total: Counts | undefined,
  other: Counts | undefined,
  keys: readonly Key[],
): Counts | undefined {
  if (total === undefined || other === undefined) return total;
  const sum = (a: number | bigint, b: number | bigint) =>
    typeof a === 'bigint' ? a + BigInt(b) : a + Number(b);
  return { ...total, ...Object.fromEntries(keys.map((key) => [key, sum(total[key], other[key])])) };
}

function addOutcomes(counts: readonly OutcomeCount[]): OutcomeCount[] {
  const byKind = new Map<string, OutcomeCount>();
  for (const each of counts) {
    const kind = `${each.outcome} ${each.reason}`;
    byKind.set(kind, { ...each, count: each.count + (byKind.get(kind)?.count ?? 0n) });
  }
  return [...byKind.values()];
}

function hasProfilesProblem({ profiles }: GetStatusResponse): boolean {
  return Boolean(profiles?.problem || profiles?.publication?.whyNone);
}
