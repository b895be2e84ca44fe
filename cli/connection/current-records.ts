// Makes a command that changes nodes select them only from current records.

import { setTimeout } from 'node:timers/promises';
import { stalenessOf } from '../../client/staleness.js';
import { CommandError, exitCodes } from '../command-error.js';
import type { Terminal } from '../terminal.js';
import type { Connection } from './connect.js';

type Call = Connection<unknown>['call'];

const retryMs = 500;

/** Wraps `call`, so that it is repeated for up to `waitMs` while its records may be out of date, and then fails. */
export function awaitingCurrentRecords(call: Call, waitMs: number, terminal: Pick<Terminal, 'err'>): Call {
  return async (method, request, timeoutMs) => {
    const endsAt = performance.now() + waitMs;
    for (let attempt = 1; ; attempt++) {
      const response = await call(method, request, timeoutMs);
      const problem = stalenessOf(response);
      if (problem === undefined) return response;
      if (performance.now() >= endsAt)
        throw new CommandError(
          `cannot select the nodes, because ${problem}; run "slipway cluster" to check the members`,
          {
            exitCode: exitCodes.unreachable,
          },
        );
      if (attempt === 1) terminal.err('Waiting for the current node records\n');
      await setTimeout(retryMs);
    }
  };
}
