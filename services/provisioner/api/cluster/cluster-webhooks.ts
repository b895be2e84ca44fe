// ListWebhooks for a cluster: adds the webhooks that only other members have.

import type { ListWebhooksResponse } from '../../../../shared/gen/slipway/provisioner/v1/webhooks.js';
import { webhookPrefix } from '../../cluster/peer-settings.js';
import { memberTimeoutMs, type RoutedCall } from './routed-call.js';

/** A member that does not answer is left out. GetStatus reports it. */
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
