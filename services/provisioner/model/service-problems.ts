// Derives from a node's record which of its services may not be in the state that its files describe.

import type { ServiceProblem, UnstoppedService } from '../../../shared/model/installation.ts';
import type { NodeRecord } from './node-record.ts';

export interface OpenProblem extends UnstoppedService {
  readonly problem: ServiceProblem;
}

/**
 * Uses the node's last report even if it has activated another run since, because only the node can report that a problem is
 * solved. The site cannot see a repair by hand, so a forced update or reprovisioning acknowledges all earlier problems.
 */
export function serviceProblemsOf({ installation, confirmed, forcedBy }: NodeRecord): OpenProblem[] {
  const reported = installation === undefined ? confirmed?.serviceProblems : installation.unstoppedServices;
  return (
    (reported ?? [])
      .filter(({ runId }) => runId >= (forcedBy ?? ''))
      // An entry that an agent of 0.6.0 or older has stored names no problem, and also ends with a provisioning.
      .filter(({ problem, runId }) => problem !== undefined || runId >= (confirmed?.runId ?? ''))
      .map((service) => ({ ...service, problem: service.problem ?? 'NOT_STOPPED' }))
  );
}

/** Returns the time of a failed rollback, or undefined if the node has activated something since. */
export function rollbackFailedSince({
  rollbackFailedAt,
  update,
  renewal,
  updatedBy,
}: NodeRecord): number | undefined {
  // A record that a release before 0.4.0 stored has only the attempt.
  const attempt = [update, renewal].find((each) => each?.reason === 'ROLLBACK_FAILED');
  return rollbackFailedAt ?? (attempt && attempt.runId > (updatedBy ?? '') ? attempt.since : undefined);
}

export function hasServiceFinding(record: NodeRecord): boolean {
  if (record.state !== 'CONFIRMED' && record.reason === 'ROLLBACK_FAILED') return true;
  return rollbackFailedSince(record) !== undefined || serviceProblemsOf(record).length > 0;
}

/** Returns true if the record of a static target may lack problems from a run that the store has lost. */
export function isUncheckedTarget(record: NodeRecord | undefined): boolean {
  return record?.source === 'PROBED' && record.confirmed?.isUnchecked === true;
}

/** Returns true if the node has confirmed a run, but the record may still lack the problems that the run has left. */
export function awaitsServiceProblems({ checkIn, installation }: NodeRecord, runId: string): boolean {
  if (checkIn === undefined) return false;
  if (installation === undefined || installation.runId < runId) return true;
  // A check-in omits a large installation.
  return installation.awaitsInspection === true && installation.digest === undefined;
}
