// Defines a store's lineage, which distinguishes a restored copy from its original and from an unrelated site.
// A failover also gives the event log a new ID, so that ID cannot serve this purpose.

import * as z from 'zod';
import { type Heartbeat, heartbeatLimits } from '../../../shared/model/heartbeat.ts';

/** The ID of the site's first event log, followed by the ID of each `slipway restore` that led to the store. */
export type Lineage = readonly string[];

const idSchema = z.string().min(1).max(heartbeatLimits.idLength);
export const lineageSchema = z.array(idSchema).min(1).max(heartbeatLimits.lineageIds);

/** The values of the entries from which a lineage is derived. They may be absent or invalid. */
export interface LineageEntries {
  readonly lineage: unknown;
  /** Names the log of a store from a release that recorded no lineage. */
  readonly enrolment: unknown;
  readonly restoreIds: readonly unknown[];
}

/** @param fallbackId the first ID, if the entries give none */
export function lineageOf({ lineage, enrolment, restoreIds }: LineageEntries, fallbackId: string): string[] {
  const logId = z.object({ logId: idSchema }).safeParse(enrolment).data?.logId;
  const [first = logId ?? fallbackId, ...earlier] = lineageSchema.safeParse(lineage).data ?? [];
  const later = restoreIds.flatMap((id) => idSchema.safeParse(id).data ?? []);
  return [first, ...[...new Set([...earlier, ...later])].slice(1 - heartbeatLimits.lineageIds)];
}

/** Returns the IDs of the restores, the oldest first. */
export function restoresIn(lineage: Lineage): string[] {
  return lineage.slice(1);
}

/** Returns true if the store is the other one, or was restored from it. */
export function descendsFrom(lineage: Lineage, other: Lineage): boolean {
  return lineage.includes(other.at(-1) ?? '');
}

/** Returns true if the stores are the same, or have a common original. */
export function areRelated(lineage: Lineage, other: Lineage): boolean {
  return lineage.some((id) => other.includes(id));
}

/**
 * Returns true if `own` is a copy that must leave the nodes to `other`. Of two copies of one original, the one that started
 * first keeps them. Members of one cluster have the same lineage.
 */
export function mustYield(own: Heartbeat, other: Heartbeat): boolean {
  if (descendsFrom(other.lineage, own.lineage)) return false;
  if (descendsFrom(own.lineage, other.lineage)) return true;
  return areRelated(own.lineage, other.lineage) && other.startedAt <= own.startedAt;
}
