// Reads the names, records and profiles of a rollout's nodes.

import { isOpen, type NodeRecord } from '../../model/node-record.ts';
import type { RolloutSite } from './context.ts';
import type { Rollout } from './rollout.ts';
import { profileOf } from './slots.ts';
import type { PlacedNode } from './transitions.ts';

type Site = Pick<RolloutSite, 'store' | 'records'>;

export interface ReadNode extends PlacedNode {
  readonly record: NodeRecord | undefined;
}

/** Returns the nodes at these positions of the selection. @throws the store's error */
export async function readNodes(
  site: Site,
  rollout: Rollout,
  positions: readonly number[],
): Promise<ReadNode[]> {
  if (positions.length === 0) return [];
  const identities = await site.store.identities(rollout.id, positions);
  const profiles = await site.store.profiles(rollout, positions);
  const records = new Map<string, NodeRecord>();
  for (const record of await site.records(identities)) records.set(record.identity, record);
  return positions.map((position, index) => {
    const identity = identities[index] ?? '';
    const record = records.get(identity);
    return { position, identity, record, profile: profileOf(profiles[index], record) };
  });
}

/** Returns the abandoned nodes whose update is still open. @throws the store's error */
export async function stillChanging(site: Site, rollout: Rollout): Promise<ReadNode[]> {
  const abandoned = await readNodes(site, rollout, rollout.abandoned ?? []);
  return abandoned.filter(({ record }) => record?.update?.rollout === rollout.id && isOpen(record.update));
}
