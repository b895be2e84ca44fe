// Reads the node records that releases 0.3.0 to 0.6.0 wrote. They stored a state, an outcome or a step that 0.2.0 did not
// know as the nearest one that it did.

import type { StepName } from '../../../model/event.ts';
import type { NodeRecord, RecordedRun } from '../../../model/node-record.ts';
import { refusalReason } from '../../../model/outcome.ts';

/** The SQL expression for a row's real state. */
export const stateColumn = `(case when state = 'DEFERRED' and reason = '${refusalReason}' then 'REFUSED' else state end)`;

const substituteSteps: Partial<Record<StepName, StepName>> = {
  ENROL: 'GET_JWT',
  PREPARE_CERTIFICATES: 'GENERATE_CSR',
  ISSUE_CERTIFICATES: 'CREDENTIALS',
};

export function withExactValues(record: NodeRecord): NodeRecord {
  const { state, reason, run, previousRun, unconfirmedRun } = record;
  return {
    ...record,
    state: state === 'DEFERRED' && reason === refusalReason ? 'REFUSED' : state,
    ...(run && { run: exactRun(run) }),
    ...(previousRun && { previousRun: exactRun(previousRun) }),
    ...(unconfirmedRun && { unconfirmedRun: exactRun(unconfirmedRun) }),
  };
}

function exactRun({ exactStep, ...run }: RecordedRun & { readonly exactStep?: StepName }): RecordedRun {
  return {
    ...run,
    ...(run.reason === refusalReason && { outcome: 'REFUSED' }),
    // A member of 0.2.0 may have advanced the run since.
    ...(exactStep && substituteSteps[exactStep] === run.lastStep && { lastStep: exactStep }),
  };
}
