// Computes the wait of a running host: for the node, the helper, a helper slot or signing credentials.

import { count, joinSentences } from '../../../../../shared/text.ts';
import type { LastAttemptError, RunProgress, RunWait } from '../../../cycle/run/progress.ts';
import { colon, formatSpan } from '../../diagnosis/format.ts';
import type { Wait, WaitContext } from './wait.ts';

/** @param progress with times in Unix milliseconds */
export function runWaits(progress: RunProgress, context: WaitContext): Wait[] {
  const { wait, step, lastError } = progress;
  if (wait === undefined || step === undefined) return [];
  const waited = formatSpan(context.now - wait.since);
  switch (wait.kind) {
    case 'REPLY':
      return [{ cause: 'NODE', until: wait.until, details: replyMessage(wait, step, waited, lastError) }];
    case 'RETRY': {
      const next = `${step} will be retried, attempt ${wait.attempt} of ${wait.tries}`;
      return [
        { cause: 'NODE', until: wait.until, details: joinSentences(next, describeLastError(lastError)) },
      ];
    }
    case 'HELPER_SLOT': {
      const { slots, waiting } = context.helper;
      const details = `No helper slot is free (helper_concurrency ${slots}); ${count(waiting, 'run is', 'runs are')} waiting, this one for ${waited}`;
      return [{ cause: 'HELPER_SLOT', details }];
    }
    case 'HELPER': {
      const { timeoutMs } = context.helper;
      const details = `The helper has run for ${waited}; it will be killed after ${formatSpan(timeoutMs)} (helper_timeout)`;
      const end = wait.since + timeoutMs;
      // The helper is retried once if the process that spawned it dies, so the step can outlast the timeout.
      return [{ cause: 'HELPER', until: end > context.now ? end : undefined, details }];
    }
    case 'SIGNER':
      return [{ cause: 'CREDENTIALS', details: `The certificate signer has been working for ${waited}` }];
    case 'CREDENTIALS':
      return [
        {
          cause: 'CREDENTIALS',
          details: `Signing server tokens has been failing for ${waited}: ${wait.why}`,
        },
      ];
  }
}

function replyMessage(
  { rpc, attempt, tries }: Extract<RunWait, { kind: 'REPLY' }>,
  step: string,
  waited: string,
  lastError: LastAttemptError | undefined,
): string {
  const situation =
    rpc === 'GetRunStatus'
      ? `The reply to ${step} was lost, so the provisioner is querying the result (GetRunStatus, called ${waited} ago)`
      : `The node has not yet replied to ${rpc}, called ${waited} ago, attempt ${attempt} of ${tries}`;
  return joinSentences(situation, describeLastError(lastError));
}

function describeLastError(lastError: LastAttemptError | undefined): string {
  if (lastError === undefined) return '';
  const { reason, message } = lastError;
  // The message of an RPC error already starts with its status code.
  const situation = reason === '' ? message : `${reason}${colon(message)}`;
  return `Previous error: ${situation}`;
}
