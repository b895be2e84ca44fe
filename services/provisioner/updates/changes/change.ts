// Defines a change. The keyed store keeps it whole, so property names are a stored format.

import * as z from 'zod';
import type { NodeSelection } from '../../model/node-selection.ts';

const text = z.string();
const number = z.number();

/** The first items of a sorted list, and its length. */
const excerpt = z.object({ first: z.array(text), count: number });

const leftOutSchema = z.object({
  unchanged: number,
  modified: number,
  refused: number,
  unconfirmed: number,
  profileLost: number,
  secretMissing: number,
  frozen: number,
  helper: number.optional(),
  unreviewed: number.optional(),
});

const filterSchema = z.custom<NodeSelection>((value) => typeof value === 'object' && value !== null);

const scopeSchema = z.object({
  filter: filterSchema,
  from: text,
  /** If set, the reviewed names in this many pages replace `filter`. */
  namePages: number.optional(),
  /** With `namePages`: the filter for the machines that have arrived since the review, and when the review began. */
  arrivals: z.object({ filter: filterSchema, identityPages: number.optional(), since: number }).optional(),
  skippedPages: number.optional(),
  /** For an undo: the withdrawn revisions, each with the time from which a node's receipt of it counts. */
  withdrawn: z.record(text, number).optional(),
});

const optionsSchema = z.object({
  batchSize: number,
  /** Replaces `batchSize` unless it is 0. */
  batchPercent: number,
  maxFailures: number,
  waitMs: number,
  force: z.boolean(),
  allowRemoval: z.boolean(),
  undoOnFailure: z.boolean(),
  /** A node that the revision defers does not count as broken. */
  allowDeferred: z.boolean().optional(),
});

const machinesSchema = z.object({
  /** When the wait began. */
  since: number,
  awaited: number,
  configured: number,
  failed: number,
  /** Those of `failed` that were failing before the change. */
  repeated: number.default(0),
  unfinished: number,
  skipped: number,
  /** The repeated ones come last. */
  failures: z.array(z.object({ identity: text, reason: text, message: text, profile: text.optional() })),
  /** True if the failures have ended the change. */
  isOverLimit: z.boolean().optional(),
});

export const changeSchema = z.object({
  id: text,
  /** A change is invisible while it is PUBLISHING, because its revision may never become current. */
  phase: z.enum(['PUBLISHING', 'SELECTING', 'ROLLING', 'ENDED']),
  /** The instance that drives the change. Each of its writes checks this. */
  driver: text,
  /** The store's ID at the start. Another one shows that the store has gone back in time. */
  storeId: text,
  revision: text,
  previousRevision: text,
  /** CONFIRMED publishes the current revision again after a restore, which adds nothing to the history. */
  publication: z.enum(['NEW', 'CONFIRMED', 'NONE']),
  /** The version of the history that the publication replaces. */
  base: text,
  by: text,
  startedAt: number,
  commit: text,
  title: text.optional(),
  author: text.optional(),
  /** Unless `publication` is NEW: the ID of the change that has published the revision. */
  continues: text.optional(),
  scope: scopeSchema,
  options: optionsSchema,
  /** Set if the change is an undo. `withdraws` has the IDs of changes. */
  undo: z.object({ of: text, withdraws: z.array(text), isAutomatic: z.boolean() }).optional(),
  /** True once an operator has asked to stop it. */
  isStopped: z.boolean().optional(),
  /** Why it has no rollout, although nodes may need one. */
  stop: z.object({ reason: text, message: text }).optional(),
  /** The revision with the digest of the secrets that its plan used. */
  plannedRevision: text.optional(),
  /** It is stored before the rollout, which may therefore not exist while the change is SELECTING. */
  rollout: text.optional(),
  /** The result when its rollout first ended. It applies once that rollout has been deleted. */
  result: z.enum(['RUNNING', 'SUCCEEDED', 'FAILED', 'INCOMPLETE', 'NO_UPDATES']).optional(),
  undoDeclined: text.optional(),
  files: excerpt,
  paths: excerpt.optional(),
  leftOut: leftOutSchema.optional(),
  outOfScope: number.optional(),
  /** The number of pages with the names of the waiting machines that the revision admits. */
  machinePages: number.optional(),
  machines: machinesSchema.optional(),
  frozen: excerpt.optional(),
  unfrozen: excerpt.optional(),
});

export type Change = Readonly<z.infer<typeof changeSchema>>;
export type ChangeOptions = Change['options'];
export type ChangeResult = NonNullable<Change['result']>;
export type LeftOut = z.infer<typeof leftOutSchema>;
export type Machines = z.infer<typeof machinesSchema>;
/** For each waiting machine: the reason with which its content was failing before the change, or empty text. */
export type EarlierFailures = ReadonlyMap<string, string>;
export type StoredScope = Change['scope'];

/**
 * The entries in each list of a change: its files, paths, frozen nodes and unfrozen nodes.
 * @limit rollouts The others are counted.
 */
const excerptLength = 20;

export function excerptOf(items: Iterable<string>): Change['files'] {
  const sorted = [...items].sort();
  return { first: sorted.slice(0, excerptLength), count: sorted.length };
}

export function noneLeftOut(): LeftOut {
  return {
    unchanged: 0,
    modified: 0,
    refused: 0,
    unconfirmed: 0,
    profileLost: 0,
    secretMissing: 0,
    frozen: 0,
  };
}

export function addLeftOut(total: LeftOut, counts: Partial<LeftOut>): void {
  for (const key of Object.keys(counts) as (keyof LeftOut)[])
    total[key] = (total[key] ?? 0) + (counts[key] ?? 0);
}
