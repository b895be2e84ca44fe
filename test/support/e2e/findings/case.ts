// Defines a situation that produces a finding, and the steps that end it.

import type { FindingCode } from '../../../../services/provisioner/monitoring/diagnosis/rules.ts';
import type { Scene, SceneNode } from './scene.ts';

export type Step = (node: SceneNode, scene: Scene) => unknown;

export interface FindingCase {
  readonly code: FindingCode;
  /** Continues "ends". */
  readonly ends: string;
  /**
   * True if the case must run alone: it moves the date or changes the whole site, or the nodes of other cases briefly
   * have the same finding, which would change its count while the views are compared.
   */
  readonly isExclusive?: true;
  readonly cause: Step;
  /** What the advice tells the operator to do by hand. */
  readonly repair?: Step;
  /** True if the finding outlasts the "apply" that publishes the repair, and so makes it fail. */
  readonly failsApply?: true;
  /** The words that start the commands which the operator then copies from the advice. */
  readonly commands?: readonly string[];
  /** What the operator does by hand after those commands. */
  readonly finish?: Step;
  /** The node's health afterwards, or GONE if it has no record. The default is WELL. */
  readonly result?: 'INACTIVE' | 'OUTDATED' | 'GONE';
}
