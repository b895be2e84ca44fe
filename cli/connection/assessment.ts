// Makes the calls of a command or the dashboard wait until a selection by health or finding is complete.

import { type AssessmentWait, whenAssessed } from '../../client/assessment.ts';
import { type Clock, systemClock } from '../../shared/async/clock.ts';
import { FleetServiceService } from '../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { counted } from '../../shared/text.ts';
import { CommandError } from '../command-error.ts';
import { ProgressLine } from '../presentation/text/progress.ts';
import type { Terminal } from '../terminal.ts';
import type { Call } from './call.ts';

export function assessmentWait(
  getFleetHealth: (request: { filter: undefined }) => Promise<unknown>,
  clock: Clock,
): AssessmentWait {
  return {
    poll: () => getFleetHealth({ filter: undefined }),
    toError: (message) => new CommandError(message),
    clock,
  };
}

/** Wraps `call`, so that it returns no partial selection, and shows its wait on standard error. */
export function awaitingAssessment(
  call: Call,
  terminal: Pick<Terminal, 'env' | 'err'> & Partial<Pick<Terminal, 'errColumns'>>,
  clock: Clock = systemClock,
): Call {
  const wait = assessmentWait((request) => call(FleetServiceService.getFleetHealth, request), clock);
  const line = new ProgressLine({
    env: terminal.env,
    err: (text) => terminal.err(text),
    errColumns: terminal.errColumns,
    now: () => new Date(clock.now()),
  });
  let dueAt = 0;
  const report = (left: number) => {
    if (clock.monotonic() < dueAt) return;
    dueAt = clock.monotonic() + line.intervalMs;
    line.show(`Waiting for the provisioner to check ${counted(left, 'node')}`);
  };
  return (method, request, timeoutMs) =>
    whenAssessed(() => call(method, request, timeoutMs), { ...wait, report }).finally(() => line.erase());
}
