// Converts node records to and from their form in PostgreSQL. Members of the previous release share the table, and fail on
// a state, outcome or step that they do not know. Such a value is stored as the nearest one that they do know.

import type { StepName } from '../../../model/event.js';
import type { NodeRecord, RecordedRun } from '../../../model/node-record.js';
import { addCauses } from '../../../model/older-causes.js';
import { refusalReason } from '../../../model/outcome.js';
import { type Activity, withActivity } from '../record-activity.js';

/** The SQL expression for a row's real state. */
export const stateColumn = `(case when state = 'DEFERRED' and reason = '${refusalReason}' then 'REFUSED' else state end)`;

/**
 * Returns the SQL expression for a time in a row's record. Parsing 500,000 records would exceed the statement timeout,
 * so it searches the text, in which only a label can have the same key.
 */
function timeColumn(key: 'stateSince' | 'credentialExpiresAt'): string {
  return `(case when labels ? '${key}' then record::json ->> '${key}'
    else substring(left(split_part(record, ',"${key}":', 2), 20) from '^[0-9]+') end)::float8`;
}

/** Like {@link timeColumn}, but also parses the record if a nested object has the key or the value has an escape. */
function textColumn(key: 'profile' | 'version' | 'address' | 'latestAddress'): string {
  const part = (index: number) => `split_part(record, ',"${key}":"', ${index})`;
  const found = `split_part(${part(2)}, '"', 1)`;
  return `nullif(case when labels ? '${key}' or ${part(3)} <> '' or strpos(${found}, chr(92)) > 0
    then record::json ->> '${key}' else ${found} end, '') collate "C"`;
}

/** Returns a subquery that has the rows of node_columns without reading that table. It is slow for many rows. */
export function columnsFromText(schema: string): string {
  return `(select identity, partition, ${stateColumn} collate "C" as state, reason collate "C" as reason, confirmed, labels,
      updated_at, ${timeColumn('stateSince')} as state_since, ${timeColumn('credentialExpiresAt')} as expires_at,
      ${textColumn('profile')} as profile, ${textColumn('version')} as version,
      coalesce(${textColumn('latestAddress')}, ${textColumn('address')}) as address
    from ${schema}.node_records)`;
}

export interface RecordRow {
  readonly record: string;
  readonly activity: Activity | null;
}

/** Returns the select list for a {@link RecordRow} of node_records. The column `record` alone lacks the latest check-in. */
export function wholeRecord(schema: string): string {
  return `record, (select json_build_array(a.updated_at, check_in_at, interval_ms, silence_ms)
    from ${schema}.node_activity a where a.identity = node_records.identity) as activity`;
}

export function parseRow({ record, activity }: RecordRow): NodeRecord {
  const stored = parseStored(record);
  return activity === null ? stored : withActivity(stored, activity);
}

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
  const exact = withRuns(
    record,
    isRefused ? 'REFUSED' : record.state,
    ({ exactStep, ...run }: StoredRun) => ({
      ...run,
      ...(run.reason === refusalReason && { outcome: 'REFUSED' }),
      // An older member may have advanced the run since.
      ...(exactStep && substituteSteps[exactStep] === run.lastStep && { lastStep: exactStep }),
    }),
  );
  return addCauses(exact);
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
