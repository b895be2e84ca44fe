// Defines the remedy for each refusal reason.

import { type Advice, renderAdvice, stepsOf } from '../model/advice.js';
import { approve, findCause } from '../model/causes.js';
import type { RefusedNode } from './recent-refusals.js';

export const keylessAdvice =
  'The machine has no node key, so it cannot be approved. Upgrade its agent, or give it another name';

/** These refusals end no run, so the table of causes lacks them. */
const adviceByReason = new Map<string, Advice>(
  Object.entries({
    ADDRESS_REFUSED:
      "Add the node's network to node_networks on both services. Behind a NAT or a proxy, also set trust_advertised_host in discovery",
    ARGUMENT_INVALID: "Check the agent's version and settings",
    CERTIFICATE_MISMATCH: 'Identify the sender: it used the boot ID of another machine',
    HANDSHAKE_FAILED:
      "Check the node's clock, that its token or ca file has this site's CA, and that it supports TLS 1.3. The agent's log has the exact cause",
    KEY_UNKNOWN: [
      'If discovery has just restarted, wait a minute. Otherwise the name was forgotten, or the store was lost. An ephemeral node enrols again only with a valid token',
      approve,
    ],
    NAME_CONTESTED: ['Several machines claim this name', approve],
    NODES_LIMIT: 'Increase max_nodes',
    PROTOCOL_MISMATCH: "Compare tls.mode of discovery with the node's TLS setting, and check the port",
    PROXY_HEADER:
      'Turn off the PROXY protocol on the load balancer, and set trust_advertised_host in discovery',
    SIGNATURE_INVALID: 'Compare the TLS modes of the node and discovery. If they match, identify the sender',
    SOURCE_NODES_LIMIT: 'Increase max_nodes_per_source if many nodes share this address',
    SOURCE_RATE_LIMITED: 'Increase max_reports_per_source if many nodes share this address',
  }),
);

/**
 * Returns an empty string for a reason without advice.
 *
 * @param machine fills in the placeholders of commands
 */
export function refusalAdvice(reason: string, machine?: Pick<RefusedNode, 'identity' | 'nodeKey'>): string {
  const steps = stepsOf(adviceByReason.get(reason) ?? findCause(reason)?.remedy ?? []);
  if (!machine?.identity) return renderAdvice(steps);
  if (machine.nodeKey === undefined && steps.some(({ kind }) => kind === 'APPROVE')) return keylessAdvice;
  return renderAdvice(steps, machine);
}
