// Derives the shorter lists of problems in ListNodeProblems, GetHost and the metrics from a node's findings.

import type { Finding } from '../../model/finding.ts';
import type { FindingCode } from './rules.ts';

export const driftReasons = ['OUTDATED', 'PROFILE_LOST', 'CONDITION_UNKNOWN'] as const;

type DriftReason = (typeof driftReasons)[number];

const driftByCode: Readonly<Partial<Record<FindingCode, DriftReason>>> = {
  OUTDATED: 'OUTDATED',
  PROFILE_LOST: 'PROFILE_LOST',
  CONDITION_UNKNOWN: 'CONDITION_UNKNOWN',
  NODE_REFUSED: 'CONDITION_UNKNOWN',
  SECRET_MISSING: 'CONDITION_UNKNOWN',
  AGENT_TOO_OLD: 'CONDITION_UNKNOWN',
  UPDATE_BLOCKED: 'CONDITION_UNKNOWN',
  UPDATE_UNANSWERED: 'CONDITION_UNKNOWN',
  REPLACEMENT_PENDING: 'CONDITION_UNKNOWN',
};

const problemByCode: Readonly<Partial<Record<FindingCode, string>>> = {
  ROLLBACK_FAILED: 'ROLLBACK_FAILED',
  UPDATE_UNANSWERED: 'UPDATE_FAILED',
  CREDENTIALS_EXPIRED: 'CREDENTIALS_EXPIRED',
  CREDENTIALS_UNUSABLE: 'CREDENTIALS_UNUSABLE',
  CLONE_RUNNING: 'CLONE_RUNNING',
  UPDATE_FAILED: 'UPDATE_FAILED',
  RENEWAL_FAILED: 'UPDATE_FAILED',
  AGENT_FELL_BACK: 'UPDATE_FAILED',
  CREDENTIALS_EXPIRING: 'CREDENTIALS_EXPIRING',
  NOT_CHECKING_IN: 'NOT_CHECKING_IN',
  UPDATE_UNCONFIRMED: 'UPDATE_UNCONFIRMED',
};

/** Returns why a node is not current. A node that only waits for a result or for its assessment has no reason. */
export function driftOf(findings: readonly Finding<FindingCode>[]): DriftReason | undefined {
  return findings.map(({ code }) => driftByCode[code]).find((reason) => reason !== undefined);
}

/** Returns the reason under which GetHost lists a confirmed node's finding, or undefined if it does not. */
export function problemOf({ code, reason }: Finding<FindingCode>): string | undefined {
  return code === 'UPDATE_MISSED' && reason === 'UNREACHABLE' ? 'UPDATE_FAILED' : problemByCode[code];
}

/** Returns the reasons under which ListNodeProblems counts a confirmed node. */
export function problemReasons(findings: readonly Finding<FindingCode>[]): string[] {
  const problems = findings
    .filter(({ code }) => code !== 'UPDATE_UNCONFIRMED')
    .map((finding) => (finding.reason === 'ROLLBACK_FAILED' ? finding.reason : problemOf(finding)));
  return [...new Set([...problems, driftOf(findings)])].filter((reason) => reason !== undefined);
}
