// Formats messages about helper processes that have ended.

import type { Closed, Exit, ProcessLoss } from '../protocol.ts';

/** Returns a phrase such as `exited with code 3`. */
export function describeEnd(cause: Exit | Closed): string {
  if (cause.kind === 'CLOSED') return `closed its standard ${cause.stream === 'stdin' ? 'input' : 'output'}`;
  return cause.code === null ? `was killed by ${cause.signal}` : `exited with code ${cause.code}`;
}

/** Returns the log message for a persistent process that ended without failing a run. */
export function describeLoss({ cause, hadRequest, answered }: ProcessLoss): string {
  const after = answered === 1 ? 'after 1 answer' : `after ${answered} answers`;
  const next = hadRequest
    ? 'the request is retried on a new process'
    : 'another is started when it is needed';
  if (cause.kind === 'PROTOCOL_ERROR') {
    return `a helper process wrote to standard output without being asked, ${after}, and was killed; ${next}`;
  }
  if (cause.kind === 'OUTDATED')
    return `a helper process was replaced ${after}, because the helper's file changed`;
  return `a helper process ${describeEnd(cause)} ${after}; ${next}`;
}

/** Returns true if the end of the process is no sign of a fault. */
export function isExpected({ cause }: ProcessLoss): boolean {
  return cause.kind === 'OUTDATED' || (cause.kind === 'EXITED' && cause.code === 0);
}
