// The snapshot of a site's store, which is the same for both back ends: one JSON object on each line.

import { createReadStream } from 'node:fs';
import { z } from 'zod';
import { tryParseJson } from '../../../../shared/json.js';
import { StartError } from '../../../../shared/process/start-error.js';
import type { NodeRecord } from '../../model/node-record.js';
import { type CounterRow, isStorableName, type KeyedRow } from '../keyed-rows.js';
import type { PauseRecord } from '../pause-store.js';
import { firstOf, gapValue, lastOf, readRecord, type StoredRecord, toLogRecord } from '../record.js';

const name = z.string().refine(isStorableName);
const natural = z.int().min(0);
const json = z.string().refine((text) => tryParseJson(text) !== undefined);
const rowSchema = z.object({ space: name, key: name, version: name, value: json });
const recordSchema = z.custom<NodeRecord>((record) => typeof Object(record).identity === 'string');
const lineSchema = z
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
export interface Entries {
  readonly rows: readonly KeyedRow[];
  readonly records: readonly NodeRecord[];
}

export const entriesSchema: z.ZodType<Entries> = z.object({
  rows: z.array(rowSchema),
  records: z.array(recordSchema),
});

/** Everything in a snapshot but the events, which may not fit in memory. */
export interface Snapshot {
  readonly rows: KeyedRow[];
  readonly records: NodeRecord[];
  readonly counters: CounterRow[];
  readonly positions: Map<number, number>;
  pause: PauseRecord | undefined;
  /** The snapshot has every event after `removed`, up to `last`. */
  removed: number;
  last: number;
}

const partLength = 256 << 10;
const maxLineLength = 16 << 20;

/** Encodes the batches of lines, and adds the last line. */
export async function writeSnapshot(
  batches: AsyncIterable<readonly SnapshotLine[]>,
  sink: SnapshotSink,
): Promise<void> {
  let text = '';
  for await (const lines of batches) {
    for (const line of lines) {
      text += `${JSON.stringify(line)}\n`;
      if (text.length < partLength) continue;
      await sink(Buffer.from(text));
      text = '';
    }
  }
  await sink(Buffer.from(`${text}{"format":1}\n`));
}

export function eventLine(stored: StoredRecord): SnapshotLine {
  const record = toLogRecord(stored);
  const value = record.kind === 'GAP' ? gapValue(record) : record.value;
  return { event: { first: firstOf(record), base64: value.toString('base64') } };
}

/** Validates the whole file. @throws StartError */
export async function readSnapshot(path: string): Promise<Snapshot> {
  const read: Snapshot = {
    rows: [],
    records: [],
    counters: [],
    positions: new Map(),
    pause: undefined,
    removed: 0,
    last: 0,
  };
  for await (const lines of readLines(path)) {
    for (const { entry, counter, record, position, pause, event } of lines) {
      if (entry) read.rows.push(entry);
      if (counter) read.counters.push(counter);
      if (record) read.records.push(record);
      if (position) read.positions.set(position.partition, position.sequence);
      if (pause) read.pause = pause;
      if (!event) continue;
      const first = firstOf(event.item);
      if (first <= read.last) throw new StartError(`the store's snapshot has event ${first} out of order`);
      // Retention can overtake a slow export. The events before the hole have then expired too.
      if (first > read.last + 1) read.removed = first - 1;
      read.last = lastOf(event.item);
    }
  }
  return read;
}

/** Yields batches of the events after a sequence number. No batch is empty. */
export async function* readEvents(path: string, after: number): AsyncGenerator<StoredRecord[]> {
  for await (const lines of readLines(path)) {
    const events = lines.flatMap(({ event }) => (event && firstOf(event.item) > after ? event : []));
    if (events.length > 0) yield events;
  }
}

async function* readLines(path: string) {
  let [rest, number, isComplete] = ['', 0, false];
  const parse = (text: string) => {
    number += 1;
    try {
      const { event, ...line } = lineSchema.parse(JSON.parse(text));
      isComplete = line.format !== undefined;
      return { ...line, event: event && readRecord(event.first, Buffer.from(event.base64, 'base64')) };
    } catch {
      throw new StartError(
        `line ${number} of the store's snapshot is damaged, or needs a later release of Slipway`,
      );
    }
  };
  for await (const chunk of createReadStream(path, { encoding: 'utf8', highWaterMark: 1 << 20 })) {
    const lines = `${rest}${chunk}`.split('\n');
    rest = lines.pop() ?? '';
    if (rest.length > maxLineLength) throw new StartError("a line of the store's snapshot exceeds 16 MiB");
    yield lines.map(parse);
  }
  if (!isComplete || rest !== '') throw new StartError("the store's snapshot is incomplete");
}
