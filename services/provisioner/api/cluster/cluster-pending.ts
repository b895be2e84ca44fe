// ListPendingMachines for a cluster: each member lists the machines of the names that it owns.

import { messageOf } from '../../../../shared/errors.js';
import type { ListPendingMachinesResponse } from '../../../../shared/gen/slipway/provisioner/v1/identity.js';
import { mergePending } from '../identity-service.js';
import { memberTimeoutMs, type RoutedCall } from './routed-call.js';

export async function listClusterPending(
  call: RoutedCall<ListPendingMachinesResponse>,
): Promise<ListPendingMachinesResponse> {
  const { view, self } = call.membership;
  const others = view.members.filter(({ instance, state }) => instance !== self.instance && state !== 'DOWN');
  const answers = others.map((member) =>
    call.at(member, memberTimeoutMs(call)).catch((error: unknown) => ({
      machines: [],
      unavailable: [`member ${member.name}: ${messageOf(error)}`],
    })),
  );
  return mergePending(await Promise.all([call.here(), ...answers]));
}
