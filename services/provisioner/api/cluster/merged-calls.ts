// Answers the simple calls that concern every member of a cluster, by asking each and merging the responses.

import { messageOf } from '../../../../shared/errors.ts';
import {
  type ListServiceAuthoritiesResponse,
  ServiceAuthorities,
  ServiceReportState,
} from '../../../../shared/gen/slipway/provisioner/v1/authorities.ts';
import type { ListPendingMachinesResponse } from '../../../../shared/gen/slipway/provisioner/v1/identity.ts';
import type {
  ListNodeProblemsRequest,
  ListNodeProblemsResponse,
} from '../../../../shared/gen/slipway/provisioner/v1/inspection.ts';
import type {
  ListOperatorsResponse,
  OperatorCertificate,
} from '../../../../shared/gen/slipway/provisioner/v1/operators.ts';
import type { PauseResponse } from '../../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import type { ListWebhooksResponse } from '../../../../shared/gen/slipway/provisioner/v1/webhooks.ts';
import { unary } from '../../../../shared/grpc/server/handler.ts';
import type { Logger } from '../../../../shared/telemetry/logger.ts';
import { webhookPrefix } from '../../cluster/peer-settings.ts';
import type { OperatorPause } from '../../cycle/queue/pause.ts';
import type { RevocationReach } from '../../cycle/sightings/sightings.ts';
import type { Member } from '../../model/member.ts';
import { toPauseStatus } from '../convert-pause.ts';
import { mergePending } from '../identity-service.ts';
import { mergeProblems } from '../inspection-service.ts';
import type { LocalMethod } from './local-method.ts';
import { whyMemberFailed } from './peers.ts';
import { livePeers, memberTimeoutMs, type RoutedCall } from './routed-call.ts';

export async function listClusterPending(
  call: RoutedCall<ListPendingMachinesResponse>,
): Promise<ListPendingMachinesResponse> {
  return mergePending(await askAll(call, (unavailable) => ({ machines: [], unavailable })));
}

export async function listClusterProblems(
  call: RoutedCall<ListNodeProblemsResponse>,
): Promise<ListNodeProblemsResponse> {
  const lists = await askAll(call, (unavailable) => ({ groups: [], unavailable }));
  return mergeProblems(lists, call.request as ListNodeProblemsRequest);
}

/** Returns each member's list. `failed` supplies the list of a member that does not answer. */
function askAll<List>(call: RoutedCall<List>, failed: (unavailable: string[]) => List): Promise<List[]> {
  const { view, self } = call.membership;
  const others = view.members.filter(({ instance, state }) => instance !== self.instance && state !== 'DOWN');
  const answers = others.map((member) =>
    call
      .at(member, memberTimeoutMs(call))
      .catch((error: unknown) => failed([`member ${member.name}: ${whyMemberFailed(error)}`])),
  );
  return Promise.all([call.here(), ...answers]);
}

/** ListServiceAuthorities. Each member reports its own discovery instances, which can differ by machine. */
export async function listClusterAuthorities(
  call: RoutedCall<ListServiceAuthoritiesResponse>,
): Promise<ListServiceAuthoritiesResponse> {
  const { view, self } = call.membership;
  // A member that is down may have lost only its database, and still present its certificate.
  const others = view.members.filter(({ instance }) => instance !== self.instance);
  const answers = others.map((member) =>
    call
      .at(member, memberTimeoutMs(call))
      .catch((error: unknown) => ({ services: [withoutReport(member, error)] })),
  );
  const lists = await Promise.all([call.here(), ...answers]);
  return { services: mergeEqual(lists.flatMap(({ services }) => services)) };
}

function withoutReport(member: Member, error: unknown): ServiceAuthorities {
  const name = `member ${member.name}`;
  if (member.state === 'DOWN') return ServiceAuthorities.create({ name, state: ServiceReportState.DOWN });
  return ServiceAuthorities.create({
    name,
    state: ServiceReportState.UNREACHABLE,
    error: whyMemberFailed(error),
  });
}

function mergeEqual(services: readonly ServiceAuthorities[]): ServiceAuthorities[] {
  const merged = new Map<string, ServiceAuthorities>();
  for (const service of services) {
    const { name, state, issuers, trusted, caStatement, seenBy } = service;
    const key = JSON.stringify([name, state, issuers, trusted, caStatement]);
    const earlier = merged.get(key)?.seenBy ?? [];
    merged.set(key, { ...service, seenBy: [...earlier, ...seenBy].sort() });
  }
  return [...merged.values()];
}

/** ListOperators. Each member adds the callers that it has not stored yet, as during a database outage. */
export async function listClusterOperators(
  call: RoutedCall<ListOperatorsResponse>,
): Promise<ListOperatorsResponse> {
  const answers = livePeers(call.membership).map((member) =>
    call.at(member, memberTimeoutMs(call)).catch((error: unknown) => ({
      certificates: [],
      gaps: [`member ${member.name}: ${whyMemberFailed(error)}`],
    })),
  );
  const lists: ListOperatorsResponse[] = await Promise.all([call.here(), ...answers]);
  const merged = new Map<string, OperatorCertificate>();
  for (const certificate of lists.flatMap(({ certificates }) => certificates)) {
    const { keyHash, name, validFrom, expiresAt, lastUsedAt } = certificate;
    const id = JSON.stringify([keyHash, name, validFrom, expiresAt]);
    const known = merged.get(id) ?? certificate;
    // The state stays that of the first list, which is this member's.
    const isLater = Number(lastUsedAt ?? 0) > Number(known.lastUsedAt ?? 0);
    merged.set(id, isLater ? { ...known, lastUsedAt } : known);
  }
  return { certificates: [...merged.values()], gaps: [...new Set(lists.flatMap(({ gaps }) => gaps))] };
}

/**
 * Pause and Resume: stores the change, then makes the other members read it without waiting for a poll.
 * A member that does not answer reads the change at its next poll, or before it uses a renewed lease.
 */
export async function changeClusterPause(call: RoutedCall<PauseResponse>): Promise<PauseResponse> {
  const response = await call.here();
  await Promise.allSettled(
    livePeers(call.membership).map((member) => call.at(member, memberTimeoutMs(call))),
  );
  return response;
}

/** Handles the forwarded call. It only reads, because a repeated write could undo a later change. */
export function pauseFollower(pause: OperatorPause, log: Logger): LocalMethod['handler'] {
  return unary<unknown, unknown>(log, async (): Promise<PauseResponse> => {
    await pause.refresh();
    return { pause: toPauseStatus(pause.record) };
  });
}

/** RevokeOperator and RevokeTokens: repeats the call at every member, so that it needs neither a poll nor the database. */
export async function revokeInCluster(call: RoutedCall<RevocationReach>): Promise<RevocationReach> {
  const own = await call.here();
  const { view, self } = call.membership;
  // A member that is down may have lost only its database, and still serve the API.
  const others = view.members.filter(({ instance }) => instance !== self.instance);
  const answers = others.map((member) =>
    call.at(member, memberTimeoutMs(call)).catch((error: unknown) => {
      const forget = `; if the member is gone for good, run "slipway cluster forget ${member.name}"`;
      const why = messageOf(error) + (member.state === 'DOWN' ? forget : '');
      return { enforcedBy: [], unconfirmed: [why] };
    }),
  );
  const all: RevocationReach[] = [own, ...(await Promise.all(answers))];
  return {
    enforcedBy: [...new Set(all.flatMap((each) => each.enforcedBy))].sort(),
    unconfirmed: [...new Set(all.flatMap((each) => each.unconfirmed))],
  };
}

/** ListWebhooks: adds the webhooks that only other members have. GetStatus reports a member that does not answer. */
export async function listClusterWebhooks(
  call: RoutedCall<ListWebhooksResponse>,
): Promise<ListWebhooksResponse> {
  const { webhooks } = await call.here();
  const differing = call.membership.view.members.filter((member) =>
    call.cluster.peerSettings.differences(member).some((name) => name.startsWith(webhookPrefix)),
  );
  const answers = await Promise.allSettled(differing.map((member) => call.at(member, memberTimeoutMs(call))));
  const all = [
    ...webhooks,
    ...answers.flatMap((each) => (each.status === 'fulfilled' ? each.value.webhooks : [])),
  ];
  return { webhooks: all.filter(({ name }, index) => all.findIndex((each) => each.name === name) === index) };
}
