// Defines a rollout and its claim on a node. The keyed store keeps both whole, so property names are a stored format.

import * as z from 'zod';
import type { Clock } from '../../../../shared/async/clock.ts';
import { isRestoredSince } from '../../model/restored.ts';

export const operationNames = ['PROVISION', 'REPROVISION', 'RESTART', 'SHUTDOWN', 'UPDATE'] as const;

const [text, number] = [z.string(), z.number()];

/** UNFINISHED means that the request may have been sent, and its result is unknown, or that the node was absent. */
const result = z.enum(['SUCCEEDED', 'FAILED', 'SKIPPED', 'UNFINISHED']);

export const entriesSchema = z.array(
  z.object({
    batch: z.object({ number, total: number, first: text, last: text }).optional(),
    node: z
      .object({
        identity: text,
        result,
        reason: text,
        cause: text.optional(),
        message: text,
        output: text.optional(),
      })
      .optional(),
  }),
);

export const rolloutSchema = z.object({
  id: text,
  operation: z.enum(operationNames),
  /** A rollout is HIDDEN while its pages are written or deleted. */
  state: z.enum(['HIDDEN', 'RUNNING', 'STOPPING', 'STOPPED', 'FINISHED']),
  /** The instance that drives the rollout. Each of its writes checks this, which fences earlier drivers. */
  driver: text,
  startedBy: text,
  startedAt: number,
  resumedBy: text,
  endedAt: number.optional(),
  /** If this is set in the state RUNNING, the rollout stops when the nodes that have begun are finished. */
  stop: z.object({ reason: text, message: text }).optional(),
  batchSize: number,
  maxFailures: number,
  waitMs: number,
  force: z.boolean(),
  revision: text,
  allowRemoval: z.boolean().optional(),
  /** True if an operator has named each node, so that the rollout may replace unknown content. */
  isNamed: z.boolean().optional(),
  /** True if each page of the selection has a page of fingerprints. */
  hasFingerprints: z.boolean().optional(),
  /** True if each page of the selection has a page of profiles. */
  hasProfiles: z.boolean().optional(),
  /** The ID of the change that has started the rollout. */
  change: text.optional(),
  /** For an update: the ID of the change that has published its revision. */
  publishedBy: text.optional(),
  /** True once an undo has withdrawn that change. */
  isWithdrawn: z.boolean().optional(),
  /** True if an operator has decided that its remaining nodes need no operation. A resume clears it. */
  isAbandoned: z.boolean().optional(),
  /** The store's ID at the start or the last resume. Another one shows that the store has gone back in time. */
  storeId: text.optional(),
  /** Until when an absent node receives the update. */
  catchUpUntil: number.optional(),
  nodes: number,
  counts: z.record(result, number),
  /** The failures since the start or the last resume. */
  failures: number,
  /** True if a node has failed while its profile was untried, since the start or the last resume. */
  hasFirstNodeFailed: z.boolean().optional(),
  /** The profiles that an update has changed a node of, latest last. `onlyNode` is set until it has changed a second. */
  proven: z.array(z.object({ profile: text, onlyNode: text.optional() })).optional(),
  /** Marks the claims on the open nodes. It rises only while none is open. */
  batch: number,
  /** The batch of the latest entry, and how many of its nodes are still to begin. */
  shownBatch: z.object({ number, left: number }).optional(),
  /** A bitmap of the absent nodes' positions, lowest bit first, in base64. */
  absent: text.optional(),
  /** The positions of unfinished and late updates, which keep their slots until they end. */
  abandoned: z.array(number).optional(),
  /** A node whose content has failed, even if it reported that after the rollout had stopped waiting. */
  lateFailure: text.optional(),
  /** The positions in the selection of the nodes that are in progress. */
  open: z.array(number),
  /** The untouched nodes are those that were passed over or `returned`, and those from the position `next` on. */
  returned: z.array(number),
  next: number,
  /** The entries are those of the stored `pages`, followed by the `recent` ones. */
  pages: number,
  recent: entriesSchema,
});

/** The lock on a node. It is stored before the request is sent, so it also shows that one may have been. */
export const claimSchema = z.object({
  rollout: text,
  operation: z.enum(operationNames),
  batch: number,
  position: number,
  /** Unix milliseconds. */
  deadline: number,
  /** The node's record before the request. */
  before: z.object({
    state: text,
    stateSince: number,
    bootId: text,
    confirmedRunId: text.optional(),
    lastRunAt: number.optional(),
    updateRunId: text.optional(),
  }),
  /** Set once the request is accepted: the boot that accepted a restart, the run of an update, or else empty. */
  receipt: text.optional(),
});

export type Rollout = Readonly<z.infer<typeof rolloutSchema>>;
export type Stop = NonNullable<Rollout['stop']>;
export type Entry = Rollout['recent'][number];
export type NodeResult = Omit<NonNullable<Entry['node']>, 'identity'>;
export type Claim = Readonly<z.infer<typeof claimSchema>>;

export const profilesChanged: Stop = {
  reason: 'PROFILES_CHANGED',
  message:
    'an edit has changed what the remaining nodes would receive, or cluster members have different profiles; run "slipway plan", and start a new update',
};

export function isActive({ state }: Rollout): boolean {
  return state === 'RUNNING' || state === 'STOPPING';
}

/** Returns true if the claim's node is open in the claim's rollout. */
export function holdsClaim(holder: Rollout | undefined, { batch, position }: Claim): boolean {
  return holder?.batch === batch && isActive(holder) && holder.open.includes(position);
}

/** Returns true if the rollout comes from a backup, and so may lack later results or a stop. */
export function isRestored({ storeId }: Rollout, currentId: string): boolean {
  return isRestoredSince(storeId, currentId);
}

export function absentPositions({ absent = '' }: Rollout): number[] {
  const positions: number[] = [];
  const bits = Buffer.from(absent, 'base64');
  for (let index = 0; index < bits.length; index++) {
    const byte = bits[index] ?? 0;
    for (let bit = 0; byte >> bit > 0; bit++) if ((byte >> bit) & 1) positions.push(index * 8 + bit);
  }
  return positions;
}

export function hasAbsentNodes({ absent = '' }: Rollout): boolean {
  // In base64, zero bytes consist of these characters.
  return /[^A=]/.test(absent);
}

/** Returns until when a returning node receives the rollout's update, or undefined if none would. */
export function catchUpDeadline(
  rollout: Rollout,
  site: { storeId(): string; readonly catchUpMs: number; readonly clock: Clock },
): number | undefined {
  const { state, stop, startedAt, catchUpUntil = 0 } = rollout;
  if (state === 'HIDDEN' || stop || isRestored(rollout, site.storeId())) return undefined;
  const deadline = Math.min(catchUpUntil, startedAt + site.catchUpMs);
  return site.clock.now() < deadline && hasAbsentNodes(rollout) ? deadline : undefined;
}

export function untouchedCount({ returned, nodes, next }: Rollout): number {
  return returned.length + nodes - next;
}

/** Returns the positions of up to `limit` untouched nodes, in ascending order. */
export function untouchedPositions(rollout: Rollout, offset: number, limit: number): number[] {
  const { returned, next } = rollout;
  const end = Math.min(offset + limit, untouchedCount(rollout));
  const positions = returned.slice(offset, end);
  for (let index = offset + positions.length; index < end; index++)
    positions.push(next + index - returned.length);
  return positions;
}
