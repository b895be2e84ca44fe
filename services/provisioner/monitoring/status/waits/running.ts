// Computes the wait of a running host: for the node, the helper, a helper slot or signing credentials.

import { count } from '../../../../../shared/text.js';
import { colon, formatAdvice, formatSpan, joinSentences } from '../../../diagnosis/format.js';
import { adviceFor } from '../../../diagnosis/remediation.js';
import type { LastAttemptError, RunProgress, RunWait } from '../../../run/progress.js';
import type { Wait, WaitContext } from './wait.js';

/** @param progress with times in Unix milliseconds */
export function runWaits(progress: RunProgress, context: WaitContext): Wait[] {
  const { wait, step, lastError } = progress;
  if (wait === undefined || step === undefined) return [];
  const waited = formatSpan(context.now - wait.since);
  switch (wait.kind) {
    case 'REPLY':
      return [{ cause: 'NODE', until: wait.until, message: replyMessage(wait, step, waited, lastError) }];
    case 'RETRY': {
      const next = `${step} will be retried, attempt ${wait.attempt} of ${wait.tries}`;
      return [
        { cause: 'NODE', until: wait.until, message: joinSentences(next, describeLastError(lastError)) },
      ];
    }
    case 'HELPER_SLOT': {
      const { slots, waiting } = context.helper;
      const taken = `No helper slot is free (helper_concurrency ${slots})`;
      const others = `${count(waiting, 'run is', 'runs are')} waiting, this one for ${waited}`;
      const advice = 'Increase helper_concurrency, or make the helper faster';
      return [
        {
          cause: 'HELPER_SLOT',
          until: undefined,
          message: joinSentences(`${taken}; ${others}`, formatAdvice(advice)),
        },
      ];
    }
    case 'HELPER': {
      const { timeoutMs } = context.helper;
      const message = `The helper has run for ${waited}; it will be killed after ${formatSpan(timeoutMs)} (helper_timeout)`;
      const end = wait.since + timeoutMs;
      // The helper is retried once if the process that spawned it dies, so the step can outlast the timeout.
      return [{ cause: 'HELPER', until: end > context.now ? end : undefined, message }];
    }
    case 'SIGNER':
      return [
        {
          cause: 'CREDENTIALS',
          until: undefined,
          message: `The certificate signer has been working for ${waited}`,
        },
      ];
    case 'CREDENTIALS': {
      const situation = `Signing server tokens has been failing for ${waited}: ${wait.why}`;
      const consequence = 'Runs continue as soon as the file is valid, without a provisioner restart';
      const advice = 'Replace the file with a valid one';
      return [
        {
          cause: 'CREDENTIALS',
          until: undefined,
          message: joinSentences(situation, consequence, formatAdvice(advice)),
        },
      ];
    }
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

const unreachableCodes: readonly string[] = ['UNAVAILABLE', 'DEADLINE_EXCEEDED'];

function describeLastError(lastError: LastAttemptError | undefined): string {
  if (lastError === undefined) return '';
  const { code, reason, message } = lastError;
  // The message of an RPC error already starts with its status code.
  const situation = reason === '' ? message : `${reason}${colon(message)}`;
  const advice = adviceFor(
    reason !== '' ? reason : unreachableCodes.includes(code) ? 'UNREACHABLE' : 'RPC_FAILED',
  );
  return joinSentences(`Previous error: ${situation}`, formatAdvice(advice));
}
