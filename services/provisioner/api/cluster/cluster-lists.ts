// ListPendingMachines and ListNodeProblems for a cluster: each member lists the names that it owns.

import type { ListPendingMachinesResponse } from '../../../../shared/gen/slipway/provisioner/v1/identity.js';
import type {
  ListNodeProblemsRequest,
  ListNodeProblemsResponse,
} from '../../../../shared/gen/slipway/provisioner/v1/inspection.js';
import { mergePending } from '../identity-service.js';
import { mergeProblems } from '../inspection-service.js';
import { whyMemberFailed } from './peers.js';
import { memberTimeoutMs, type RoutedCall } from './routed-call.js';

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
