// Validates and decodes a snapshot, one part at a time.

import { open } from 'node:fs/promises';
import { LineSplitter, readRange } from '../../../../../shared/files/chunks.ts';
import { StartError } from '../../../../../shared/process/start-error.ts';
import { siteSpace } from '../keyed-store.ts';
import type { PauseRecord } from '../pause-store.ts';
import { firstOf, lastOf, readRecord, type StoredRecord } from '../record.ts';
import type { ReportBytes, StoreBatch } from '../transfer.ts';
import { lineSchema, type SnapshotLine } from './format.ts';

type DecodedLine = Omit<SnapshotLine, 'event'> & { readonly event: StoredRecord | undefined };

/** Summarises the lines that have been parsed so far. */
export interface SnapshotSummary {
  rows: number;
  records: number;
  /** True if enrolment has ever been opened in the store, or closed by a restore. */
  hasEnrolment: boolean;
  /** The snapshot has every event after `removed`, up to `last`. */
  removed: number;
  last: number;
  pause: PauseRecord | undefined;
  readonly positions: Map<number, number>;
}

/** A line of the store in a backup. @limit commands `backup` and `restore` fail and change nothing. */
const maxLineBytes = 16 << 20;

/** Its methods throw a StartError if the snapshot is invalid. */
export class SnapshotParser {
  readonly #summary: SnapshotSummary = {
    rows: 0,
    records: 0,
    hasEnrolment: false,
    removed: 0,
    last: 0,
    pause: undefined,
    positions: new Map(),
  };
  readonly #splitter = new LineSplitter();
  #lineNumber = 0;
  #isComplete = false;

  /** Takes the next bytes, and returns the content of the lines that they complete. */
  push(bytes: Buffer): StoreBatch {
    const lines = this.#splitter.push(bytes).map((line) => this.#decode(line));
    if (this.#splitter.restBytes > maxLineBytes)
      throw new StartError("a line of the store's snapshot exceeds 16 MiB");
    for (const line of lines) this.#count(line);
    const { removed } = this.#summary;
    return {
      events: lines.flatMap(({ event }) => event ?? []).filter(({ item }) => firstOf(item) > removed),
      rows: lines.flatMap(({ entry }) => entry ?? []),
      counters: lines.flatMap(({ counter }) => counter ?? []),
      records: lines.flatMap(({ record }) => record ?? []),
      positions: lines.flatMap(({ position }) => position ?? []),
      pause: lines.findLast(({ pause }) => pause !== undefined)?.pause,
    };
  }

  /** Checks that the snapshot has ended. */
  finish(): Readonly<SnapshotSummary> {
    if (!this.#isComplete || this.#splitter.restBytes > 0)
      throw new StartError("the store's snapshot is incomplete");
    return this.#summary;
  }

  #decode(bytes: Buffer): DecodedLine {
    this.#lineNumber += 1;
    try {
      const { event, ...line } = lineSchema.parse(JSON.parse(bytes.toString()));
      return { ...line, event: event && readRecord(event.first, Buffer.from(event.base64, 'base64')) };
    } catch {
      throw new StartError(
        `line ${this.#lineNumber} of the store's snapshot is damaged, or needs a later release of Slipway`,
      );
    }
  }

  #count({ entry, record, position, pause, event, format }: DecodedLine): void {
    const summary = this.#summary;
    this.#isComplete = format !== undefined;
    if (entry) summary.rows += 1;
    if (entry?.space === siteSpace && entry.key === 'enrolment') summary.hasEnrolment = true;
    if (record) summary.records += 1;
    if (position) summary.positions.set(position.partition, position.sequence);
    if (pause) summary.pause = pause;
    if (!event) return;
    const first = firstOf(event.item);
    if (first <= summary.last) throw new StartError(`the store's snapshot has event ${first} out of order`);
    // Retention can overtake a slow export. The events before the hole have then expired too.
    if (first > summary.last + 1) summary.removed = first - 1;
    summary.last = lastOf(event.item);
  }
}

export class SnapshotFile {
  readonly #path: string;
  #parser = new SnapshotParser();

  constructor(path: string) {
    this.#path = path;
  }

  /** Available after a complete pass. */
  get summary(): Readonly<SnapshotSummary> {
    return this.#parser.finish();
  }

  /** Damage can show after any batch, so the caller must commit nothing before the end. @throws StartError */
  async *read(report?: ReportBytes): AsyncGenerator<StoreBatch> {
    this.#parser = new SnapshotParser();
    await using file = await open(this.#path);
    const { size } = await file.stat();
    let done = 0;
    for await (const chunk of readRange(file, 0, size)) {
      yield this.#parser.push(chunk);
      done += chunk.length;
      report?.(done, size);
    }
    this.#parser.finish();
  }

  /** @throws StartError */
  async validate(report: ReportBytes): Promise<void> {
    for await (const _batch of this.read(report));
  }
}
