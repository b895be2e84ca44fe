// ListServiceAuthorities for a cluster. Each member reports its own discovery instances, which can differ by machine.

import {
  type ListServiceAuthoritiesResponse,
  ServiceAuthorities,
  ServiceReportState,
} from '../../../../shared/gen/slipway/provisioner/v1/authorities.js';
import type { Member } from '../../model/member.js';
import { isUnknownRpc, whyMemberFailed } from './peers.js';
import { memberTimeoutMs, type RoutedCall } from './routed-call.js';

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
  if (isUnknownRpc(error))
    return ServiceAuthorities.create({ name, state: ServiceReportState.OLDER_RELEASE });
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
