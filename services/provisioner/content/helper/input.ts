// Encodes the helper's stdin: one JSON object followed by a newline.

import type { HelperInput } from '../../model/helper.ts';
import type { Inventory } from '../../model/inventory.ts';
import type { NodeCsr, NodeKey } from '../../model/node-agent.ts';
import { tpmFields } from '../../model/tpm.ts';

/**
 * Returns the helper's input. `inventory` is a string that contains JSON, as Choria Provisioner helpers expect. JSON
 * from the node is embedded verbatim to preserve large integers and key order.
 */
export function encodeInput(input: HelperInput, traceparent?: string, { dryRun = false } = {}): string {
  const members = [
    member('identity', JSON.stringify(input.identity)),
    member('csr', input.csr === undefined ? 'null' : encodeCsr(input.csr)),
    member('ed25519_pubkey', input.key === undefined ? 'null' : encodeKey(input.key)),
    member('inventory', JSON.stringify(encodeInventory(input.inventory))),
    member('jwt', input.claimsJson ?? 'null'),
    member('previous', input.previous === undefined ? 'null' : encodePrevious(input.previous)),
  ];
  if (input.nodeKey !== undefined) members.push(member('node_key', JSON.stringify(input.nodeKey)));
  if (dryRun) members.push(member('dry_run', 'true'));
  if (input.tpm !== undefined) members.push(member('tpm', JSON.stringify(tpmFields(input.tpm))));
  if (input.join !== undefined) members.push(member('join', encodeJoin(input.join)));
  if (traceparent !== undefined) members.push(member('traceparent', JSON.stringify(traceparent)));
  return `{${members.join(',')}}\n`;
}

function encodePrevious({ at, runId, requested }: NonNullable<HelperInput['previous']>): string {
  return JSON.stringify({ confirmed_at: new Date(at).toISOString(), run_id: runId, requested });
}

function encodeJoin({ rule, claimsJson }: NonNullable<HelperInput['join']>): string {
  return `{${member('rule', JSON.stringify(rule))},${member('claims', claimsJson)}}`;
}

function encodeCsr({ csrPem, publicKeyPem, sslDir, dnsNames }: NodeCsr): string {
  return JSON.stringify({ csr: csrPem, public_key: publicKeyPem, ssldir: sslDir, dns_names: dnsNames });
}

function encodeKey({ publicKey, directory, signature }: NodeKey): string {
  return JSON.stringify({ public_key: hex(publicKey), directory, signature: hex(signature) });
}

function encodeInventory(inventory: Inventory): string {
  const members = [
    member('agents', JSON.stringify(inventory.agents)),
    member('classes', JSON.stringify(inventory.classes)),
    member('collectives', JSON.stringify(inventory.collectives)),
    member('data_plugins', JSON.stringify(inventory.dataPlugins)),
    member('facts', rawJson(inventory.factsJson, '{}')),
    member('machines', rawJson(inventory.machinesJson, '[]')),
    member('main_collective', JSON.stringify(inventory.mainCollective)),
    member('version', JSON.stringify(inventory.version)),
    member('upgradable', JSON.stringify(inventory.upgradable)),
  ];
  return `{${members.join(',')}}`;
}

function member(key: string, json: string): string {
  return `${JSON.stringify(key)}:${json}`;
}

function hex(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('hex');
}

/** A node without facts or machines may send an empty string, but helpers expect a JSON value. */
function rawJson(text: string, empty: string): string {
  return text.trim() === '' ? empty : text;
}
