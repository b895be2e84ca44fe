// ListOperators for a cluster. Each member adds the callers that it has not stored yet, as during a database outage.

import type {
  ListOperatorsResponse,
  OperatorCertificate,
} from '../../../../shared/gen/slipway/provisioner/v1/operators.js';
import { isUnknownRpc, whyMemberFailed } from './peers.js';
import { livePeers, memberTimeoutMs, type RoutedCall } from './routed-call.js';

export async function listClusterOperators(
  call: RoutedCall<ListOperatorsResponse>,
): Promise<ListOperatorsResponse> {
  const answers = livePeers(call.membership).map((member) =>
    call.at(member, memberTimeoutMs(call)).catch((error: unknown) => {
      const why = isUnknownRpc(error)
        ? 'it is too old to note its callers; upgrade it'
        : whyMemberFailed(error);
      return { certificates: [], gaps: [`member ${member.name}: ${why}`] };
    }),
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
