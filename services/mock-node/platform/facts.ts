// Invents the facts of a mock node. Those of an unmanaged one include nesting, an integer above 2^53 and a fixed
// key order, to expose code that re-encodes them.

import type { Facts } from '../../../shared/agent/core/inventory.ts';
import { isMap } from '../../../shared/json.ts';
import type { Identity } from '../../../shared/model/identity.ts';
import { agentFactsOf, type Machine } from './agent-facts.ts';

type FactMap = Readonly<Record<string, unknown>>;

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

/** Returns the facts of a managed node, which resemble a real agent's, with `overrides` merged over them. */
export function managedFactsOf(machine: Machine, overrides: FactMap = {}): Facts {
  return {
    agents: [],
    classes: [],
    collectives: [],
    mainCollective: '',
    dataPlugins: [],
    machinesJson: '[]',
    factsJson: JSON.stringify(merge(agentFactsOf(machine), overrides)),
  };
}

/** Maps are merged recursively, and any other value replaces the earlier one. */
function merge(base: unknown, override: unknown): unknown {
  if (!isMap(base) || !isMap(override)) return override;
  const merged = new Map(Object.entries(base));
  for (const [name, value] of Object.entries(override)) merged.set(name, merge(merged.get(name), value));
  return Object.fromEntries(merged);
}
