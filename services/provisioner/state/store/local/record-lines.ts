// Defines the lines of nodes.journal, and how its readers treat damage.

import { messageOf } from '../../../../../shared/errors.ts';
import type { Identity } from '../../../../../shared/model/identity.ts';
import { StartError } from '../../../../../shared/process/start-error.ts';
import type { Logger } from '../../../../../shared/telemetry/logger.ts';
import type { NodeRecord } from '../../../model/node-record.ts';
import type { LoadedRecords, LogPosition } from '../node-record-store.ts';
import { type Activity, withActivity } from '../record-activity.ts';

/** The JSON of one line. The first line is `{format, offset}`, and journal-lines.ts adds each line's checksum. */
export type Entry =
  | { readonly format: number }
  // A reader that does not know `activity` takes this for the format line, and skips it.
  | { readonly format: number; readonly activity: readonly (readonly [Identity, Activity])[] }
  | { readonly record: NodeRecord }
  | { readonly deleted: Identity }
  | { readonly position: LogPosition; readonly partitions: readonly number[] };

export const fileName = 'nodes.journal';
export const format = 1;

export function entriesOf({ records, positions }: LoadedRecords): Entry[] {
  return [
    ...records.map((record) => ({ record })),
    ...[...positions].map(([partition, position]) => ({ position, partitions: [partition] })),
  ];
}

export function withLastActivity(record: NodeRecord, activity: Activity, damagedLines: number): NodeRecord {
  const current = withActivity(record, activity);
  // The activity may belong to a lost version of the record, and replay skips the events before `updatedAt`.
  return damagedLines === 0 ? current : { ...current, updatedAt: record.updatedAt };
}

export function checkFormat(path: string, found: number): void {
  if (found === format) return;
  throw new StartError(
    `${path} has format ${found}, but this version reads format ${format}; upgrade Slipway, or remove the file to rebuild the records from the event log`,
  );
}

export function readError(path: string, cause: unknown): StartError {
  if (cause instanceof StartError) return cause;
  const advice = 'fix the file, or remove it to rebuild the records from the event log';
  return new StartError(`cannot read the node records in ${path}: ${messageOf(cause)}; ${advice}`, { cause });
}

export function warnOfDamage(log: Pick<Logger, 'warn'>, path: string, lines: number): void {
  log.warn(
    { event: 'node_records_damaged', path, lines },
    'skipped damaged lines of the node records; the records are rebuilt as far as the event log allows',
  );
}
