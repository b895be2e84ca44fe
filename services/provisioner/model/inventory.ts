// Defines the node inventory that GetInventory returns.

import type { FileRules } from '../../../shared/model/file-rules.ts';
import type { Installation } from '../../../shared/model/installation.ts';

/** A cached inventory expires after this many discovery intervals. */
export const inventoryTtlIntervals = 2;

export interface Inventory {
  readonly version: string;
  readonly upgradable: boolean;
  readonly agents: readonly string[];
  readonly classes: readonly string[];
  readonly collectives: readonly string[];
  readonly mainCollective: string;
  readonly dataPlugins: readonly string[];
  /** Raw JSON, passed on unchanged to preserve large integers and key order. */
  readonly machinesJson: string;
  /** Raw JSON, passed on unchanged. */
  readonly factsJson: string;
  /** The helper receives none of the following. */
  readonly factsDigest?: string | undefined;
  readonly fileRules?: FileRules | undefined;
  readonly installation?: Installation | undefined;
  readonly renewalDue?: boolean | undefined;
}
