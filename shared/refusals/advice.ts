// Defines the remedy for each refusal reason.

const adviceByReason = new Map(
  Object.entries({
    ADDRESS_REFUSED:
      "Add the node's network to node_networks on both services. Behind a NAT or a proxy, also set trust_advertised_host in discovery",
    ARGUMENT_INVALID: "Check the agent's version and settings",
    CERTIFICATE_MISMATCH: 'Identify the sender: it used the boot ID of another machine',
    HANDSHAKE_FAILED:
      "Check the node's clock, that its token or ca file has this site's CA, and that it supports TLS 1.3. The agent's log has the exact cause",
    IDENTITY_NOT_ALLOWED:
      "Correct the node's identity, or give it a token whose --identity patterns match it",
    NODES_LIMIT: 'Increase max_nodes',
    PROTOCOL_MISMATCH: "Compare tls.mode of discovery with the node's TLS setting, and check the port",
    PROXY_HEADER:
      'Turn off the PROXY protocol on the load balancer, and set trust_advertised_host in discovery',
    SIGNATURE_INVALID: 'Compare the TLS modes of the node and discovery. If they match, identify the sender',
    SOURCE_NODES_LIMIT: 'Increase max_nodes_per_source if many nodes share this address',
    SOURCE_RATE_LIMITED: 'Increase max_reports_per_source if many nodes share this address',
    TOKEN_INVALID:
      "Check the node's token with slipway token verify. jwt_verify_cert must be the signer's public key",
    TOKEN_REVOKED: 'Give the node a new token, unless it is meant to be locked out',
  }),
);

/** Returns an empty string for a reason without advice. */
export function refusalAdvice(reason: string): string {
  return adviceByReason.get(reason) ?? '';
}
