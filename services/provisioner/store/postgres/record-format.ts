// Converts node records to and from their form in PostgreSQL. Members of the previous release share the table, and fail on
// a state, outcome or step that they do not know. Such a value is stored as the nearest one that they do know.

import type { StepName } from '../../model/event.js';
import type { NodeRecord, RecordedRun } from '../../model/node-record.js';
import { refusalReason } from '../../model/outcome.js';

/** The SQL expression for a row's real state. */
export const stateColumn = `(case when state = 'DEFERRED' and reason = '${refusalReason}' then 'REFUSED' else state end)`;

const substituteSteps: Partial<Record<StepName, StepName>> = {
  ENROL: 'GET_JWT',
  PREPARE_CERTIFICATES: 'GENERATE_CSR',
  ISSUE_CERTIFICATES: 'CREDENTIALS',
};

type StoredRun = RecordedRun & { readonly exactStep?: StepName | undefined };

export function toStored(record: NodeRecord): NodeRecord {
  return withRuns(record, record.state === 'REFUSED' ? 'DEFERRED' : record.state, (run): StoredRun => {
    const substitute = run.lastStep && substituteSteps[run.lastStep];
    return {
      ...run,
      ...(run.outcome === 'REFUSED' && { outcome: 'DEFERRED' }),
      ...(substitute && { lastStep: substitute, exactStep: run.lastStep }),
    };
  });
}

export function parseStored(json: string): NodeRecord {
  const record = JSON.parse(json) as NodeRecord;
  const isRefused = record.state === 'DEFERRED' && record.reason === refusalReason;
  return withRuns(record, isRefused ? 'REFUSED' : record.state, ({ exactStep, ...run }: StoredRun) => ({
    ...run,
    ...(run.reason === refusalReason && { outcome: 'REFUSED' }),
    // An older member may have advanced the run since.
    ...(exactStep && substituteSteps[exactStep] === run.lastStep && { lastStep: exactStep }),
  }));
}

function withRuns(
  record: NodeRecord,
  state: NodeRecord['state'],
  convert: (run: RecordedRun) => RecordedRun,
): NodeRecord {
  const { run, previousRun, unconfirmedRun } = record;
  return {
    ...record,
    state,
    ...(run && { run: convert(run) }),
    ...(previousRun && { previousRun: convert(previousRun) }),
    ...(unconfirmedRun && { unconfirmedRun: convert(unconfirmedRun) }),
  };
}
