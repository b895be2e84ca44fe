// Selects the nodes that other tools should reach, and decides how to address each.

import { isIP } from 'node:net';
import { type NodeRecord, NodeState } from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';

export interface ExportedNode {
  readonly record: NodeRecord;
  /** The node's name, or an IP address without brackets. */
  readonly host: string;
}

export interface ExportOptions {
  readonly target: 'name' | 'address';
  /** Includes the nodes that were never confirmed. */
  readonly includeUnconfirmed: boolean;
}

export type Warn = (message: string) => void;

/** A node stays in the export while it is reprovisioned or its agent is stopped, because its workload may still run. */
export function exportedNodes(
  records: readonly NodeRecord[],
  { target, includeUnconfirmed }: ExportOptions,
  warn: Warn,
): ExportedNode[] {
  const included = records.filter(
    ({ state, reason, confirmedAt }) =>
      state !== NodeState.REFUSED &&
      !['NODE_REFUSED', 'NODE_RETIRED'].includes(reason) &&
      (includeUnconfirmed || state === NodeState.CONFIRMED || confirmedAt !== undefined),
  );
  if (included.length < records.length)
    warn(`nodes left out as refused, retired or never confirmed: ${records.length - included.length}`);
  if (target === 'name') return included.map((record) => ({ record, host: record.identity }));

  // A shared address is that of a NAT or a load balancer, or now belongs to only one of the nodes.
  const users = groupBy(included, ipAddressOf);
  const nodes = included.map((record) => {
    const address = ipAddressOf(record);
    return { record, host: address !== '' && users.get(address)?.length === 1 ? address : record.identity };
  });
  const named = nodes.filter(({ record, host }) => host !== ipAddressOf(record)).map(({ host }) => host);
  if (named.length > 0)
    warn(`nodes addressed by name, because their IP address is shared or unknown: ${excerpt(named)}`);
  return nodes;
}

/** Returns an empty string if the recorded address is unknown or has a host name. */
export function ipAddressOf({ address }: NodeRecord): string {
  const host = address.replace(/^\[?(.*?)\]?:\d+$/, '$1');
  return isIP(host) === 0 ? '' : host;
}

/** Replaces each character that Ansible's group names and Prometheus's label names cannot have. */
export function sanitize(name: string): string {
  return name.replaceAll(/\W/gu, '_');
}

/** Groups the items, in the order of the keys. */
export function groupBy<T>(items: Iterable<T>, keyOf: (item: T) => string): Map<string, T[]> {
  const groups = new Map<string, T[]>();
  for (const item of items) groups.getOrInsert(keyOf(item), []).push(item);
  return new Map([...groups].sort(([one], [other]) => (one < other ? -1 : 1)));
}

/** Quotes the first few names for a message. */
export function excerpt(names: readonly string[]): string {
  const shown = names.slice(0, 5).map((name) => JSON.stringify(name));
  return shown.join(', ') + (names.length > shown.length ? ` and ${names.length - shown.length} more` : '');
}
