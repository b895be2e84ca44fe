// Checks that the status of a host always explains what it is waiting for.

import type { NodeRecord } from '../../../services/provisioner/model/node-record.ts';
import { diagnose } from '../../../services/provisioner/monitoring/diagnosis/diagnose.ts';
import type { HostDetails } from '../../../services/provisioner/monitoring/status/host-queries.ts';
import { quietSite } from '../../support/diagnosis.ts';

/**
 * Reports the ways in which a host's status fails to explain its state.
 *
 * @param isUp whether a machine with this identity is configured
 */
export function waitProblems(
  { host, waits, runs, record }: HostDetails,
  now: number,
  isUp: boolean,
): string[] {
  const { identity, state, lastRun } = host;
  const prefix = `${identity} is ${state}, but its status`;
  const problems: string[] = [];
  const isConfigured = isUp || record?.state === 'CONFIRMED';
  if (waits.length === 0 && !needsNoWait(host, runs[0], isConfigured))
    problems.push(`${prefix} gives no cause`);
  for (const { cause, until, details: message } of waits) {
    if (message === '' || message.includes('undefined'))
      problems.push(`${prefix} has an invalid message for ${cause}: ${message}`);
    // Allow for a deadline that expires in the current tick.
    if (until !== undefined && until < now - 1) problems.push(`${prefix} has an expired wait: ${cause}`);
  }
  const hasFinished = state === 'BACKING_OFF' || state === 'RELEASED';
  const reason = lastRun?.reason ?? '';
  if (record && hasFinished && reason !== '' && waits.length > 0 && !explains(record, now)) {
    problems.push(`${prefix} omits the failure reason ${reason}`);
  }
  return problems;
}

/** An active run needs no wait, nor does a released host whose node is configured or whose run did not fail. */
function needsNoWait(
  { state }: HostDetails['host'],
  run: HostDetails['runs'][number] | undefined,
  isConfigured: boolean,
): boolean {
  if (state === 'RUNNING') return true;
  if (state !== 'RELEASED') return false;
  // If two machines share an identity, a run for one can fail although the other is configured.
  return isConfigured || run?.outcome !== 'FAILED' || run.confirmation === 'CONFIRMED';
}

/** A later event, such as a rollback, can replace the reason of the last run in the record. */
function explains(record: NodeRecord, now: number): boolean {
  if (record.state === 'CONFIRMED') return true;
  return diagnose(record, quietSite, now).findings.some(
    ({ reason, advice }) => reason === record.reason && advice !== '',
  );
}
