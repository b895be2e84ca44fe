// RevokeOperator and RevokeTokens for a cluster: repeats the call at every member, so that it needs neither a poll nor
// the database.

import { messageOf } from '../../../../shared/errors.js';
import type { RevocationReach } from '../../cycle/sightings/sightings.js';
import { isUnknownRpc } from './peers.js';
import { memberTimeoutMs, type RoutedCall } from './routed-call.js';

export async function revokeInCluster(call: RoutedCall<RevocationReach>): Promise<RevocationReach> {
  const own = await call.here();
  const { view, self } = call.membership;
  // A member that is down may have lost only its database, and still serve the API.
  const others = view.members.filter(({ instance }) => instance !== self.instance);
  const answers = others.map((member) =>
    call.at(member, memberTimeoutMs(call)).catch((error: unknown) => {
      const tooOld = `member ${member.name}: it is too old to enforce revocations; upgrade it`;
      return { enforcedBy: [], unconfirmed: [isUnknownRpc(error) ? tooOld : messageOf(error)] };
    }),
  );
  const all: RevocationReach[] = [own, ...(await Promise.all(answers))];
  return {
    enforcedBy: [...new Set(all.flatMap((each) => each.enforcedBy))].sort(),
    unconfirmed: [...new Set(all.flatMap((each) => each.unconfirmed))],
  };
}
