// Defines the causes that need an operator, and that no listed problem reports. Only events report them.

import type { SiteProblem } from './problem.ts';

/** Nodes with a finding, machines that wait for approval, or a change that has failed on machines. */
export interface FleetCause extends SiteProblem {
  readonly affected: number;
  /** The rollouts and revisions with which the nodes have failed. */
  readonly origins: readonly string[];
  /** The code of its finding, or the ID of its change. */
  readonly evidence: string;
}

export interface FleetView {
  /** By their problem keys. */
  readonly causes: ReadonlyMap<string, FleetCause>;
  /** By evidence: the number of nodes that have it, but count under another cause. */
  readonly hidden: ReadonlyMap<string, number>;
  /** Returns false if the view may lack nodes with this evidence. */
  isComplete(evidence: string): boolean;
  /** By the ID of a rollout: the rollouts that share its cause, oldest first. */
  readonly relatedRollouts: ReadonlyMap<string, readonly string[]>;
}

export interface SiteAttention {
  /** The problems that only the site's status shows. */
  readonly statusProblems: readonly SiteProblem[];
  /** Undefined if the nodes, the rollouts or the changes cannot be read. */
  readonly fleet: FleetView | undefined;
}
