// Reads node records from their rows in PostgreSQL.

import { addCauses } from '../../../model/message-causes.ts';
import type { NodeRecord } from '../../../model/node-record.ts';
import { type Activity, withActivity } from '../record-activity.ts';
import { stateColumn, withExactValues } from './substituted-values.ts';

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
  const stored = addCauses(withExactValues(JSON.parse(record) as NodeRecord));
  return activity === null ? stored : withActivity(stored, activity);
}
