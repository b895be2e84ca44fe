// Checks that the status of a host always explains what it is waiting for.

import type { HostDetails } from '../../../services/provisioner/status/host-queries.js';

/**
 * What a host is not told of: why it is where it is, and what it waits for.
 *
 * @param isUp whether a machine of its name is configured
 */
export function waitProblems({ host, waits, runs }: HostDetails, now: number, isUp: boolean): string[] {
  const { identity, state, lastRun } = host;
  const prefix = `${identity} is ${state}, and`;
  const problems: string[] = [];
  if (waits.length === 0 && !needsNoWait(host, runs[0], isUp)) problems.push(`${prefix} does not say why`);
  for (const { cause, until, message } of waits) {
    if (message === '' || message.includes('undefined'))
      problems.push(`${prefix} says of ${cause}: ${message}`);
    // A moment that is over in this very turn is as good as one to come.
    if (until !== undefined && until < now - 1) problems.push(`${prefix} waits for what is over: ${cause}`);
  }
  const hasFinished = state === 'BACKING_OFF' || state === 'RELEASED';
  const reason = lastRun?.reason ?? '';
  if (
    hasFinished &&
    reason !== '' &&
    !waits.some(({ message }) => message.includes(reason)) &&
    waits.length > 0
  ) {
    problems.push(`${prefix} does not say that its run failed with ${reason}`);
  }
  return problems;
}

/** A run that does something itself waits for nobody; a node that has come up, or was never run, needs nothing. */
function needsNoWait(
  { state }: HostDetails['host'],
  run: HostDetails['runs'][number] | undefined,
  isUp: boolean,
): boolean {
  if (state === 'RUNNING') return true;
  if (state !== 'RELEASED') return false;
  // Where two machines have one name, a run of the one may fail though the other has come up.
  return isUp || run?.outcome !== 'FAILED' || run.confirmation === 'CONFIRMED';
}
