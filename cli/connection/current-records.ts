// Keeps a command from acting on node records that may be out of date.

import { setTimeout } from 'node:timers/promises';
import { stalenessOf } from '../../client/staleness.ts';
import { CommandError, exitCodes } from '../command-error.ts';
import type { Terminal } from '../terminal.ts';
import type { Call } from './call.ts';

/** The wait of a command without `--wait`. It covers most takeovers in a cluster. */
export const takeoverWaitMs = 60_000;
const retryMs = 500;

/** Wraps `call`, so that it is repeated for up to `waitMs` while its records may be out of date, and then fails. */
export function awaitingCurrentRecords(call: Call, waitMs: number, terminal: Pick<Terminal, 'err'>): Call {
  // All later calls fail too, because a command ignores the failure of an optional lookup.
  let failure: CommandError | undefined;
  return async (method, request, timeoutMs) => {
    const endsAt = performance.now() + waitMs;
    for (let attempt = 1; failure === undefined; attempt++) {
      const response = await call(method, request, timeoutMs);
      const problem = stalenessOf(response);
      if (problem === undefined) return response;
      if (attempt === 1) terminal.err('Waiting for the current node records\n');
      if (performance.now() >= endsAt) failure = gaveUp(problem);
      else await setTimeout(retryMs);
    }
    throw failure;
  };
}

function gaveUp(problem: string): CommandError {
  return new CommandError(`${problem}; run "slipway cluster" to check the members`, {
    exitCode: exitCodes.unreachable,
  });
}
