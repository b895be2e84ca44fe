// PlanNodes for a cluster. Any member answers, but a node's owner plans it if the two do not have the same secret files.

import { waitAtMost } from '../../../../shared/async/clock.js';
import { NodeFilter } from '../../../../shared/gen/slipway/provisioner/v1/fleet.js';
import type {
  NodePlan,
  PlanNodesRequest,
  PlanNodesResponse,
} from '../../../../shared/gen/slipway/provisioner/v1/plan.js';
import { withoutSecrets } from '../../../../shared/model/profiles-revision.js';
import type { Member } from '../../model/member.js';
import { livePeers, type RoutedCall } from './routed-call.js';

/** Keeps a request with the longest identities below the size limit of Forward. */
const maxIdentities = 400;
const maxWaitMs = 10_000;

export async function planInCluster(call: RoutedCall<PlanNodesResponse>): Promise<PlanNodesResponse> {
  const page = await call.here();
  if (page.revision === withoutSecrets(page.revision)) return page;
  const plans = new Map<string, NodePlan>();
  const answers = livePeers(call.membership).map(async (member) => {
    for await (const plan of plansOf(member, call, page)) plans.set(plan.identity, plan);
  });
  // If an owner does not answer, this member's plan stands. The owner still checks each update against it.
  await waitAtMost(call.cluster.clock, Math.min(maxWaitMs, call.leftMs / 2), Promise.allSettled(answers));
  return { ...page, nodes: page.nodes.map((node) => plans.get(node.identity) ?? node) };
}

/** Yields the member's plans for its nodes on the page, unless they would be the same. @throws RpcError; PeerError */
async function* plansOf(
  member: Member,
  call: RoutedCall<PlanNodesResponse>,
  page: PlanNodesResponse,
): AsyncGenerator<NodePlan> {
  let waiting = page.nodes
    .filter(
      ({ identity, profile }) => profile !== '' && call.membership.ownerOf(identity)?.name === member.name,
    )
    .map(({ identity }) => identity);
  if (waiting.length === 0 || !(await call.cluster.peerSettings.hasOtherSecrets(member))) return;
  while (waiting.length > 0) {
    const identities = waiting.slice(0, maxIdentities);
    const filter = NodeFilter.create({ identities });
    const request = { ...(call.request as PlanNodesRequest), filter, pageSize: maxIdentities, pageToken: '' };
    const { nodes, revision, nextPageToken } = await call.at(member, call.leftMs, request);
    if (withoutSecrets(revision) !== withoutSecrets(page.revision)) return;
    yield* nodes;
    const last = (nextPageToken === '' ? identities.at(-1) : nodes.at(-1)?.identity) ?? '';
    waiting = waiting.slice(waiting.indexOf(last) + 1 || waiting.length);
  }
}
