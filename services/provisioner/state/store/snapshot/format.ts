// The snapshot of a site's store, which is the same for both back ends: one JSON object on each line.

import * as z from 'zod';
import { tryParseJson } from '../../../../../shared/json.ts';
import type { NodeRecord } from '../../../model/node-record.ts';
import { isStorableName } from '../keyed-rows.ts';
import { firstOf, gapValue, type StoredRecord, toLogRecord } from '../record.ts';
import type { StoreBatch } from '../transfer.ts';

const name = z.string().refine(isStorableName);
const natural = z.int().min(0);
const json = z.string().refine((text) => tryParseJson(text) !== undefined);
const rowSchema = z.object({ space: name, key: name, version: name, value: json });
const recordSchema = z.custom<NodeRecord>((record) => typeof Object(record).identity === 'string');
export const lineSchema = z
  .strictObject({
    /** An event or a gap, in the format of ../record.ts. */
    event: z.object({ first: natural, base64: z.string() }),
    entry: rowSchema,
    counter: z.object({ key: name, used: natural }),
    record: recordSchema,
    /** The partition's records include the events up to `sequence`. */
    position: z.object({ partition: natural, sequence: natural }),
    pause: z.object({ since: z.number(), by: z.string(), message: z.string() }),
    /** The last line, which shows that the snapshot is complete. */
    format: z.literal(1),
  })
  .partial();

export type SnapshotLine = z.output<typeof lineSchema>;

/** Takes the next part of a snapshot, and resolves when it is ready for more. */
export type SnapshotSink = (bytes: Buffer) => Promise<void>;

/** The parts of a store that a restore merges. */
export const entriesSchema: z.ZodType<StoreBatch> = z.object({
  rows: z.array(rowSchema),
  records: z.array(recordSchema),
});

const partLength = 256 << 10;

/** Encodes the batches, and adds the last line. */
export async function writeSnapshot(batches: AsyncIterable<StoreBatch>, sink: SnapshotSink): Promise<void> {
  let text = '';
  for await (const batch of batches) {
    for (const line of linesOf(batch)) {
      text += `${JSON.stringify(line)}\n`;
      if (text.length < partLength) continue;
      await sink(Buffer.from(text));
      text = '';
    }
  }
  await sink(Buffer.from(`${text}{"format":1}\n`));
}

function* linesOf({
  pause,
  events,
  rows,
  counters,
  records,
  positions,
}: StoreBatch): Generator<SnapshotLine> {
  if (pause !== undefined) yield { pause };
  for (const event of events ?? []) yield eventLine(event);
  for (const entry of rows ?? []) yield { entry };
  for (const counter of counters ?? []) yield { counter };
  for (const record of records ?? []) yield { record };
  for (const position of positions ?? []) yield { position };
}

function eventLine(stored: StoredRecord): SnapshotLine {
  const record = toLogRecord(stored);
  const value = record.kind === 'GAP' ? gapValue(record) : record.value;
  return { event: { first: firstOf(record), base64: value.toString('base64') } };
}
