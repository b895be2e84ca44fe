// The event log's storage in PostgreSQL. Every statement checks that the log has not been replaced or rolled back.

import { randomUUID } from 'node:crypto';
import type { ReadRange } from '../../../model/log-reader.ts';
import { StoreError } from '../log-store.ts';
import type { StoredRecord } from '../record.ts';
import type { LogHead, SharedLogStore, UnnumberedRecord } from '../shared-log-store.ts';
import type { Database } from './database.ts';
import { type EventRow, fromRow, toColumns } from './event-rows.ts';
import { type SeenHead, type VerifiedHead, type VerifyOptions, verifyHead } from './verify-head.ts';

export interface PostgresLogOptions extends VerifyOptions {
  readonly reader: Database;
  /** A pool that reads cannot exhaust. */
  readonly writer: Database;
}

interface HeadRow {
  readonly removed: number;
  readonly last: number;
  readonly last_at: number;
}

/** Bounds how long a trim blocks writers. */
const maxTrimmedRows = 5_000;

export class PostgresLogStore implements SharedLogStore {
  readonly #options: PostgresLogOptions;
  readonly #schema: string;
  readonly #writerId = randomUUID();
  #head: VerifiedHead;
  #verifying: Promise<void> | undefined;

  private constructor(options: PostgresLogOptions, head: VerifiedHead) {
    this.#options = options;
    this.#schema = options.writer.schema;
    this.#head = head;
  }

  /**
   * @param seen the high-water mark of this member's previous process
   * @throws DatabaseError
   */
  static async open(options: PostgresLogOptions, seen: SeenHead | undefined): Promise<PostgresLogStore> {
    const { writer } = options;
    const head = await verifyHead(writer, seen, options);
    await writer.query(
      `delete from ${writer.schema}.log_writers where written_at < now() - interval '30 days'`,
    );
    return new PostgresLogStore(options, head);
  }

  get head(): LogHead {
    return this.#head;
  }

  async refresh(): Promise<void> {
    await this.#run(this.#options.writer, `select * from ${this.#schema}.current_head($1, $2, $3)`, []);
  }

  async append(
    batch: number,
    records: readonly UnnumberedRecord[],
    writer: string = this.#writerId,
  ): Promise<void> {
    const text = `select * from ${this.#schema}.append_events($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13)`;
    await this.#run(this.#options.writer, text, [writer, batch, ...toColumns(records)]);
  }

  read(after: number, max: number): Promise<StoredRecord[]> {
    const rows = `select * from ${this.#schema}.events where sequence > $4 order by sequence limit $5`;
    return this.#select(rows, 'asc', [after, max]);
  }

  readOf(identity: string, { order, at, max }: ReadRange): Promise<StoredRecord[]> {
    const events = `select * from ${this.#schema}.events`;
    const [direction, inRange, gapInRange] =
      order === 'OLDEST_FIRST'
        ? ['asc', 'sequence > $4', 'sequence > $4']
        : ['desc', 'sequence <= $4', 'sequence - span < $4'];
    const page = `order by sequence ${direction} limit $5`;
    const rows = `(${events} where identity = $6 and type <> 'GAP' and ${inRange} ${page})
                  union all (${events} where type = 'GAP' and ${gapInRange} ${page}) ${page}`;
    return this.#select(rows, direction, [at, max, identity]);
  }

  async trim({ maxCount, maxAgeMs }: { maxCount: number; maxAgeMs: number }, cutoff: number): Promise<void> {
    const text = `select * from ${this.#schema}.trim_events(
      $1, $2, $3, $4, least($5::float8, extract(epoch from now())::float8 * 1000 - $6), ${maxTrimmedRows})`;
    await this.#run(this.#options.writer, text, [maxCount, cutoff, maxAgeMs]);
  }

  async #select(rows: string, direction: string, values: unknown[]): Promise<StoredRecord[]> {
    const { logId } = this.#head;
    const found = await this.#run<EventRow | { readonly sequence: null }>(
      this.#options.reader,
      `select h.*, e.* from ${this.#schema}.current_head($1, $2, $3) h left join (${rows}) e on true
       order by sequence ${direction}`,
      values,
    );
    if (logId !== this.#head.logId) throw new StoreError('the event log was replaced during the read');
    return found.flatMap((row) => (row.sequence === null ? [] : fromRow(row)));
  }

  /** Runs a statement that takes the seen head as $1 to $3, and returns no rows if the head needs verification. */
  async #run<Row>(pool: Database, text: string, values: unknown[]): Promise<(Row & HeadRow)[]> {
    for (let attempt = 1; attempt <= 3; attempt += 1) {
      const { logId, last, lastAt } = this.#head;
      const rows = await pool.query<Row & HeadRow>(text, [logId, last, lastAt, ...values]);
      const [row] = rows;
      if (row === undefined) await this.#verify();
      else if (logId === this.#head.logId) {
        this.#advance({ ...this.#head, removed: row.removed, last: row.last, lastAt: row.last_at });
        return rows;
      }
    }
    throw new StoreError(
      `PostgreSQL at ${pool.address} keeps changing; cluster.url must lead to one primary`,
    );
  }

  #verify(): Promise<void> {
    this.#verifying ??= verifyHead(this.#options.writer, this.#head, this.#options)
      .then((head) => this.#advance(head))
      .finally(() => {
        this.#verifying = undefined;
      });
    return this.#verifying;
  }

  /** Replies from different connections arrive in any order, so the head of one log only moves forward. */
  #advance(head: VerifiedHead): void {
    const known = this.#head;
    if (head.logId !== known.logId) this.#head = head;
    else
      this.#head = {
        ...(head.last > known.last ? head : known),
        removed: Math.max(head.removed, known.removed),
      };
  }
}
