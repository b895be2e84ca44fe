// Defines the remedy for each refusal reason.

import type { RefusedNode } from './recent-refusals.js';

const approve =
  'Run "slipway agent status" on the machine, and if it shows the same node key, run "slipway identity approve NAME FINGERPRINT"';

/** These reasons also end runs, with the same remedy. */
export const proofAdvice = {
  JOIN_JWT_MISSING:
    'If the machine is yours, give it a current agent with a join_command. Otherwise, investigate the machine at that address',
  JOIN_JWT_INVALID:
    "Make join_command request a new JWT with an expiry, for the audience in SLIPWAY_JOIN_AUDIENCE. Check the rule's issuer and keys, and the provisioner's clock. If all are correct, investigate the machine at that address",
  JOIN_CLAIM_MISMATCH:
    "If the machine is yours, correct its account or role, or the join rule's claims. Otherwise, investigate the machine at that address",
  JOIN_NAME_MISMATCH:
    "If the machine is yours, correct its host name, or the join rule's identity and names. Otherwise, investigate the machine at that address",
  JOIN_RULE_UNKNOWN:
    'Add the rule to join on every provisioner and restart them, or give the machine a token for another rule',
  TPM_UNAVAILABLE:
    'If the machine is yours, enable its TPM 2.0, install tpm2-tools and a current agent, and check that slipway agent status shows the TPM',
  TPM_MISMATCH:
    'Investigate the machine at that address. If it is yours, put a hash from its slipway agent status into attestation.tpm',
  TPM_CERTIFICATE_INVALID:
    "Add the manufacturer's root and intermediate CAs to attestation.tpm_ca, or list a key of the TPM that has a certificate",
  TPM_NOT_LISTED: "Add the name to attestation.tpm, with a hash from the machine's slipway agent status",
} as const;

const adviceByReason = new Map(
  Object.entries({
    ADDRESS_REFUSED:
      "Add the node's network to node_networks on both services. Behind a NAT or a proxy, also set trust_advertised_host in discovery",
    APPROVAL_REQUIRED: approve,
    ARGUMENT_INVALID: "Check the agent's version and settings",
    CERTIFICATE_MISMATCH: 'Identify the sender: it used the boot ID of another machine',
    ENROLMENT_CLOSED:
      'The store was restored or failed over, and may have lost bindings. Follow the recovery steps in docs/guides/back-up-and-restore.md, which end with "slipway identity open"',
    HANDSHAKE_FAILED:
      "Check the node's clock, that its token or ca file has this site's CA, and that it supports TLS 1.3. The agent's log has the exact cause",
    IDENTITY_NOT_ALLOWED:
      "Correct the node's identity, or give it a token whose --identity patterns match it",
    ISSUER_UNAVAILABLE:
      "Check the issuer, the machine's join_command, and that the provisioner can load the rule's keys. The machine is retried automatically. If it is not yours, investigate its address",
    KEY_MISMATCH: `Approve the machine that claims the name only if it replaces the node. ${approve}`,
    KEY_REQUIRED: "Upgrade the node's agent, or set node_keys to optional",
    KEY_UNKNOWN: `If discovery has just restarted, wait a minute. Otherwise the name was forgotten, or the store was lost. An ephemeral node enrols again only with a valid token. ${approve}`,
    NAME_CONTESTED: `Several machines claim this name. ${approve}`,
    NODE_RETIRED:
      'Switch the machine off. To use the name again, run "slipway identity forget NAME", then reset or approve the machine',
    NODES_LIMIT: 'Increase max_nodes',
    PROTOCOL_MISMATCH: "Compare tls.mode of discovery with the node's TLS setting, and check the port",
    PROXY_HEADER:
      'Turn off the PROXY protocol on the load balancer, and set trust_advertised_host in discovery',
    SIGNATURE_INVALID: 'Compare the TLS modes of the node and discovery. If they match, identify the sender',
    SOURCE_NODES_LIMIT: 'Increase max_nodes_per_source if many nodes share this address',
    SOURCE_RATE_LIMITED: 'Increase max_reports_per_source if many nodes share this address',
    TOKEN_EXHAUSTED: `Give the node a new token, or approve it. ${approve}`,
    TOKEN_INVALID:
      "Check the node's token with slipway token verify. jwt_verify_cert must be the signer's public key",
    TOKEN_REVOKED: 'Give the node a new token and restart its agent, unless it is meant to be locked out',
    ...proofAdvice,
  }),
);

/**
 * Returns an empty string for a reason without advice.
 *
 * @param machine fills in the placeholders of commands
 */
export function refusalAdvice(reason: string, machine?: Pick<RefusedNode, 'identity' | 'nodeKey'>): string {
  const advice = adviceByReason.get(reason) ?? '';
  if (!machine?.identity) return advice;
  if (machine.nodeKey === undefined && advice.includes('FINGERPRINT'))
    return 'The machine has no node key, so it cannot be approved. Upgrade its agent, or give it another name';
  return advice.replace(
    / NAME( FINGERPRINT)?"/,
    (_, key) => ` ${machine.identity}${key ? ` ${machine.nodeKey}` : ''}"`,
  );
}
