// Lists the reasons for which discovery refuses a report or a connection. Run "npm run docs" after a change.

import type { Advice } from '../model/advice.ts';
import { approve, type Cause, causes } from '../model/causes.ts';

const lookForClones: Advice = 'If this is frequent, look for clones of a running machine';

export const reportRefusals = {
  ARGUMENT_INVALID: { meaning: 'the report is malformed', remedy: "Check the agent's version and settings" },
  SIGNATURE_INVALID: {
    meaning: 'the signature is missing or wrong',
    remedy: 'Compare the TLS modes of the node and discovery. If they match, identify the sender',
  },
  TOKEN_INVALID: causes.TOKEN_INVALID,
  TOKEN_REVOKED: causes.TOKEN_REVOKED,
  IDENTITY_NOT_ALLOWED: causes.IDENTITY_NOT_ALLOWED,
  KEY_MISMATCH: causes.KEY_MISMATCH,
  KEY_UNKNOWN: {
    meaning: 'an enrolled node has no valid token, and discovery has no binding for it',
    remedy: [
      'If discovery has just restarted, wait a minute. Otherwise the name was forgotten, or the store was lost. An ephemeral node enrols again only with a valid token',
      approve,
    ],
  },
  NODE_RETIRED: causes.NODE_RETIRED,
  RATE_LIMITED: {
    meaning: 'discovery receives too many reports',
    remedy: 'If this persists, increase max_reports_per_second',
  },
  SOURCE_RATE_LIMITED: {
    meaning: 'one address sends too many reports',
    remedy: 'Increase max_reports_per_source if many nodes share this address',
  },
  NODES_LIMIT: { meaning: 'discovery has reached its limit of nodes', remedy: 'Increase max_nodes' },
  SOURCE_NODES_LIMIT: {
    meaning: 'one address has reached its limit of nodes',
    remedy: 'Increase max_nodes_per_source if many nodes share this address',
  },
  ADDRESS_REFUSED: {
    meaning: "the node's address is not allowed, or its host name does not resolve",
    remedy:
      "Add the node's network to node_networks on both services. Behind a NAT or a proxy, also set trust_advertised_host in discovery",
  },
  SEQUENCE_STALE: { meaning: 'the report arrived after a later one', remedy: lookForClones },
  SEQUENCE_REUSED: { meaning: 'the report repeats a sequence number', remedy: lookForClones },
  CERTIFICATE_MISMATCH: {
    meaning: 'a known boot reported with another certificate',
    remedy: 'Identify the sender: it used the boot ID of another machine',
  },
  HANDSHAKE_FAILED: {
    meaning:
      'the TLS handshake failed, or the peer closed the connection without a report. A health check that makes a bare TLS handshake does that, unlike a TCP or gRPC check',
    remedy:
      "Check the node's clock, that its token or ca file has this site's CA, and that it supports TLS 1.3. The agent's log has the exact cause",
  },
  PROTOCOL_MISMATCH: {
    meaning: 'the peer used plaintext on a TLS port, TLS on a plaintext port, or another protocol than gRPC',
    remedy: "Compare tls.mode of discovery with the node's TLS setting, and check the port",
  },
  PROXY_HEADER: {
    meaning: 'a load balancer sent a PROXY protocol header',
    remedy: 'Turn off the PROXY protocol on the load balancer, and set trust_advertised_host in discovery',
  },
  OVERLOADED: {
    meaning: 'discovery closed the connection to shed load',
    remedy: 'If this persists, use a faster machine or add a discovery service',
  },
} as const satisfies Record<string, Cause>;

export const reportRefusalReasons = Object.keys(reportRefusals) as readonly (keyof typeof reportRefusals)[];
