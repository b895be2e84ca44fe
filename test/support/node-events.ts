// Builders for the node events that the provisioner receives from discovery.

import type {
  NodeEvent,
  NodeGoneEvent,
  ProvisionedEvent,
  SightedNode,
  Sighting,
} from '../../services/provisioner/model/node-event.ts';
import {
  type BootId,
  type Identity,
  parseBootId,
  parseIdentity,
  type RunId,
} from '../../shared/model/identity.ts';

/** @throws Error if the text is not a valid identity */
export function identity(text: string): Identity {
  const parsed = parseIdentity(text);
  if (parsed === undefined) throw new Error(`invalid identity: ${text}`);
  return parsed;
}

/** Returns a deterministic boot ID for the number. */
export function boot(number: number): BootId {
  const parsed = parseBootId(`00000000-0000-4000-8000-${String(number).padStart(12, '0')}`);
  if (parsed === undefined) throw new Error(`invalid boot number: ${number}`);
  return parsed;
}

/** Returns a sighted node, by default in its first boot and at a fixed address. */
export function node(name: string, bootNumber = 1, over: Partial<SightedNode> = {}): SightedNode {
  return {
    identity: identity(name),
    bootId: boot(bootNumber),
    address: '192.0.2.1:7430',
    certificateSha256: '',
    source: 'REPORTED',
    discovery: 'discovery-1:7412',
    epoch: 'e1',
    ...over,
  };
}

export function sighted(name: string, bootNumber = 1, over: Partial<SightedNode> = {}): Sighting {
  return { type: 'SIGHTED', node: node(name, bootNumber, over) };
}

export function gone(
  name: string,
  bootNumber = 1,
  type: NodeGoneEvent['type'] = 'SHUTDOWN',
  over: Partial<SightedNode> = {},
): NodeGoneEvent {
  return { type, node: node(name, bootNumber, over) };
}

export function provisionedEvent(
  name: string,
  bootNumber: number,
  runId?: RunId,
  digest = 'd1',
  over: Partial<SightedNode> = {},
): ProvisionedEvent {
  return { type: 'PROVISIONED', node: node(name, bootNumber, over), runId, configurationDigest: digest };
}

export const everyEventType: readonly NodeEvent['type'][] = [
  'STARTUP',
  'SIGHTED',
  'UPGRADED',
  'SHUTDOWN',
  'EXPIRED',
  'PROVISIONED',
  'CONFLICT',
];
