// Invents the facts of a mock node. They include nesting, an integer above 2^53 and a fixed key order, to
// expose code that re-encodes them.

import type { Facts } from '../../../shared/agent/core/inventory.js';
import type { Identity } from '../../../shared/model/identity.js';

/** Returns the same facts for an identity in every boot. */
export function factsOf(identity: Identity): Facts {
  const [hostname = identity, ...domain] = identity.split('.');
  const serial = 9_007_199_254_740_993n + BigInt(hostname.replaceAll(/\D/g, '').slice(-9) || '0');
  const facts = [
    `"fqdn":${JSON.stringify(identity)}`,
    `"hostname":${JSON.stringify(hostname)}`,
    `"domain":${JSON.stringify(domain.join('.'))}`,
    `"os":{"name":"Debian","family":"Debian","release":{"major":"12","full":"12.5"}}`,
    `"processors":{"count":2,"isa":"x86_64"}`,
    `"memory":{"system":{"total_bytes":8589934592}}`,
    `"serial_number":${serial}`,
    `"uptime_seconds":42.5`,
  ];
  return {
    agents: ['choria_provision', 'choria_util', 'discovery', 'rpcutil'],
    classes: [],
    collectives: ['provisioning'],
    mainCollective: 'provisioning',
    dataPlugins: ['choria', 'machine_state'],
    machinesJson: '[]',
    factsJson: `{${facts.join(',')}}`,
  };
}
