// Defines the diagnosis of a node. findings.proto documents the properties.

import type { Assessment } from './node-record.ts';

export const healths = ['WELL', 'OUTDATED', 'FAILING', 'SILENT', 'WAITING', 'INACTIVE'] as const;

export type Health = (typeof healths)[number];

export type Severity = 'INFO' | 'WARNING' | 'CRITICAL';

export interface Finding<Code extends string = string> {
  readonly code: Code;
  readonly severity: Severity;
  /** Continues a sentence that starts with the node's name. It has no relative time, so it changes only with the node. */
  readonly cause: string;
  /** Untrusted text from the node or the helper. */
  readonly details: string;
  readonly advice: string;
  readonly reason: string;
  /** Unix milliseconds. */
  readonly since: number | undefined;
  readonly nodeKey?: string | undefined;
  /** True if a more urgent finding has the same cause. */
  readonly secondary?: true | undefined;
  /** The site's problem, the rollout or the revision from which it follows. */
  readonly origin?: string | undefined;
}

export interface Diagnosis<Code extends string = string> {
  readonly health: Health;
  /** The most urgent first. */
  readonly findings: readonly Finding<Code>[];
  /** Undefined unless the node is confirmed and checks in. */
  readonly condition: Assessment | undefined;
}
