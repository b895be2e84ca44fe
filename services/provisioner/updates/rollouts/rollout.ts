// Defines a rollout and its claim on a node. The keyed store keeps both whole, so property names are a stored format.

import { z } from 'zod';

export const operationNames = ['PROVISION', 'REPROVISION', 'RESTART', 'SHUTDOWN', 'UPDATE'] as const;

const [text, number] = [z.string(), z.number()];

/** UNFINISHED means that the request may have been sent, and its result is unknown. */
const result = z.enum(['SUCCEEDED', 'FAILED', 'SKIPPED', 'UNFINISHED']);

export const entriesSchema = z.array(
  z.object({
    batch: z.object({ number, total: number, first: text, last: text }).optional(),
    node: z.object({ identity: text, result, reason: text, message: text }).optional(),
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
  /** If this is set in the state RUNNING, the rollout stops after the current batch. */
  stop: z.object({ reason: text, message: text }).optional(),
  batchSize: number,
  maxFailures: number,
  waitMs: number,
  force: z.boolean(),
  revision: text,
  nodes: number,
  counts: z.record(result, number),
  /** The failures since the start or the last resume. */
  failures: number,
  batch: number,
  /** The positions in the selection of the current batch's nodes that have no result. */
  open: z.array(number),
  /** The untouched nodes are those that a batch has `returned`, and those from the position `next` on. */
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
    'the profiles have changed, or differ between cluster members; check them with "slipway plan", and start a new update',
};

export function isActive({ state }: Rollout): boolean {
  return state === 'RUNNING' || state === 'STOPPING';
}

export function untouchedCount({ returned, nodes, next }: Rollout): number {
  return returned.length + nodes - next;
}

/** Returns the positions of up to `limit` untouched nodes, in ascending order. */
export function untouchedPositions(rollout: Rollout, offset: number, limit: number): number[] {
  const { returned, next } = rollout;
  return Array.from(
    { length: Math.min(limit, untouchedCount(rollout) - offset) },
    (_, index) => returned[offset + index] ?? next + offset + index - returned.length,
  );
}
