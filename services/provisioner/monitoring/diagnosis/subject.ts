// Defines the input and the result of a diagnosis rule.

import type { Advice, Circumstances } from '../../../../shared/model/advice.ts';
import type { Refusal } from '../../../../shared/refusals/recent-refusals.ts';
import type { EnrolmentClosure } from '../../model/binding.ts';
import type { Health } from '../../model/finding.ts';
import type { Assessment, MissedUpdate, NodeRecord } from '../../model/node-record.ts';

/** A machine that was refused a bound name, because it has another key. Times are Unix milliseconds. */
export interface NameClaim {
  readonly source: string;
  readonly nodeKey: string | undefined;
  /** The first and the last refusal of any machine under this name. */
  readonly firstAt: number;
  readonly lastAt: number;
}

export interface AbsentUpdate extends MissedUpdate {
  /** Until when the rollout updates the node if it returns. Undefined if it does not. */
  readonly catchUpUntil?: number | undefined;
}

/** The settings on which advice depends. */
export type SiteTraits = Pick<
  Circumstances,
  'hasProfiles' | 'hasHelper' | 'hasUpgrades' | 'isCluster' | 'isPublishing'
>;

/** The inputs of a diagnosis that are not in a node's record. */
export interface SiteState {
  readonly claims: ReadonlyMap<string, NameClaim>;
  /** The latest machine that waits for an operator under each name that is not bound. */
  readonly applicants: ReadonlyMap<string, Pick<Refusal, 'reason' | 'nodeKey'>>;
  /** The newest update that each node has missed. */
  readonly missedUpdates: ReadonlyMap<string, AbsentUpdate>;
  /** By profile: up to two nodes on which its current content has failed. */
  readonly failedProfiles?: ReadonlyMap<string, readonly string[]> | undefined;
  /** Returns the ID of a running update that has yet to reach the node. */
  queuedIn(identity: string): string | undefined;
  /** Returns true if the node's inputs have changed since its stored assessment. */
  awaitsAssessment?(record: NodeRecord): boolean;
  /** Returns why the record, which was read from the store, may be out of date. */
  readonly whyStale?: ((record: NodeRecord) => string | undefined) | undefined;
  readonly areProfilesInvalid: boolean;
  readonly traits?: SiteTraits | undefined;
  /** True while the helper's circuit breaker is open. */
  readonly isHelperFailing?: boolean | undefined;
  /** True if the site publishes its profiles, and has no revision in use. */
  readonly lacksRevision?: boolean;
  readonly isEnrolmentClosed: boolean;
  /** True if the site publishes its profiles, and nothing was published since a restore. */
  readonly hasRestoredRevision?: boolean | undefined;
  readonly enrolmentClosure?: EnrolmentClosure | undefined;
  readonly isPaused: boolean;
  /** The event log's ID, which changes if the store goes back in time. */
  readonly logId?: string | undefined;
}

export interface Subject {
  readonly record: NodeRecord;
  /** Undefined unless the node is confirmed and checks in. */
  readonly condition: Assessment | undefined;
  readonly site: SiteState;
  /** Unix milliseconds. */
  readonly now: number;
}

/** One occurrence of a rule. `Finding` documents the shared properties. */
export interface Occurrence {
  readonly cause: string;
  readonly details?: string | undefined;
  readonly reason?: string | undefined;
  readonly since?: number | undefined;
  readonly nodeKey?: string | undefined;
  readonly origin?: string | undefined;
  /** Precedes the rule's advice. */
  readonly remedy?: Advice | undefined;
  /** These replace the rule's own. */
  readonly advice?: Advice | undefined;
  readonly health?: Health | undefined;
}

export type Detected = Occurrence | readonly Occurrence[] | undefined;
