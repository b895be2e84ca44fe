// Takes and restores backups of a scene's site, and tells the monitors what a restore has lost.

import { randomUUID } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { expect } from 'vitest';
import { copyStores, restoreStores, type Stores } from '../../simulation/restore.ts';
import { missedRotations } from './disk.ts';
import type { KnownDeliveries, NodeMonitor } from './node-monitor.ts';
import type { Scene } from './scene.ts';
import type { Version } from './site-configuration.ts';

/**
 * - `forced`: `slipway restore --force` over the site, which also brings back the profiles.
 * - `new store`: the same after the store was lost.
 * - `dump`: a database tool restores only the store, and the log gets a new ID.
 * - `undetected`: a snapshot of the store's disk, which no provisioner can notice.
 */
export const restoreKinds = ['forced', 'new store', 'dump', 'undetected'] as const;
export type RestoreKind = (typeof restoreKinds)[number];

export interface Backup {
  /** Monotonic milliseconds. */
  readonly at: number;
  readonly stores: Stores;
  readonly version: Version;
  readonly isClosed: boolean;
  readonly deliveries: ReadonlyMap<NodeMonitor, KnownDeliveries>;
}

export async function takeBackup(scene: Scene): Promise<Backup> {
  const { simulation, site, monitors } = scene;
  return {
    at: simulation.clock.monotonic(),
    version: site.latest,
    isClosed: site.isClosed,
    deliveries: new Map(monitors.map((monitor) => [monitor, monitor.known])),
    stores: await copyStores(storesOf(scene)),
  };
}

/** The site keeps its CAs' files in every kind of restore. */
export async function restoreBackup(scene: Scene, backup: Backup, kind: RestoreKind): Promise<void> {
  const { simulation, site, monitors, reached } = scene;
  const retired = monitors.filter(({ node }) => scene.isRetired(node.identity));
  simulation.crashProvisioner();
  Object.assign(simulation, await restoredStores(scene, backup, kind));
  if (await site.restore(kind === 'forced' || kind === 'new store' ? backup.version : undefined))
    reached.add('a restore brings back an earlier published revision');
  site.isClosed = kind !== 'undetected' || backup.isClosed;
  for (const [monitor, known] of backup.deliveries) monitor.onRestore(known);

  if (
    !isDeepStrictEqual(
      simulation.keyedStore.contents().counters,
      backup.stores.keyedStore.contents().counters,
    )
  )
    simulation.errors.push("the restore changed the tokens' uses");
  for (const { node, violations } of kind === 'forced' ? retired : []) {
    if (!scene.isRetired(node.identity)) violations.add('a forced restore undid the retirement');
    if (!backup.stores.keyedStore.peek('bindings', node.identity)?.retired)
      reached.add('a restore keeps a later retirement');
  }
  const followsRotation = [...site.rotatedAt.values()].some((at) => at > backup.at);
  if (
    followsRotation &&
    monitors.some(({ node }) => missedRotations(node, site, simulation.clock.now()).length > 0)
  )
    reached.add('a restore follows a rotation that a node has missed');
}

async function restoredStores(scene: Scene, { stores }: Backup, kind: RestoreKind): Promise<Stores> {
  const { clock } = scene.simulation;
  if (kind === 'forced') return await restoreStores(stores, storesOf(scene), clock);
  if (kind === 'new store') return await restoreStores(stores, undefined, clock);
  const copy = await copyStores(stores);
  if (kind === 'dump') copy.storage.logId = randomUUID();
  return copy;
}

function storesOf({ simulation }: Scene): Stores {
  return { keyedStore: simulation.keyedStore, storage: simulation.storage ?? expect.fail() };
}
