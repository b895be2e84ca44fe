// Stores the operator's pause in PostgreSQL. The cluster is paused while the table has a row.

import type { PauseRecord, PauseStore } from '../pause-store.ts';
import type { Queryable } from './database.ts';

/** An always true condition that makes its statement's commit survive a crash of the server. */
const durably = `(current_setting('synchronous_commit') <> 'off' or set_config('synchronous_commit', 'on', true) = 'on')`;

/** The row of `log_writers` whose `batch` is the start time of the last pause that was ended. It never expires. */
const lastEnded = `'00000000-0000-0000-0000-000000000000'`;

export class PostgresPauseStore implements PauseStore {
  readonly pollMs = 250;
  readonly #database: Queryable;

  constructor(database: Queryable) {
    this.#database = database;
  }

  async load(): Promise<PauseRecord | undefined> {
    const [row] = await this.#database.query<{ since: number; paused_by: Buffer; message: Buffer }>(
      `select since, paused_by, message from ${this.#database.schema}.pause`,
    );
    return row && { since: row.since, by: row.paused_by.toString(), message: row.message.toString() };
  }

  save(record: PauseRecord): Promise<void> {
    return savePause(this.#database, record);
  }

  /** Stores a pause again, unless there is one or this database has seen its end. Returns true if it was stored. */
  async reinstate({ since, by, message }: PauseRecord): Promise<boolean> {
    const { schema } = this.#database;
    // Naming the key makes this fail while a restore has yet to create it.
    const rows = await this.#database.query(
      `insert into ${schema}.pause (since, paused_by, message) select $1, $2, $3
       where ${durably} and not exists (select from ${schema}.log_writers where id = ${lastEnded} and batch >= $1::float8)
       on conflict (singleton) do nothing returning since`,
      [since, Buffer.from(by), Buffer.from(message)],
    );
    return rows.length > 0;
  }

  async clear(): Promise<void> {
    const { schema } = this.#database;
    await this.#database.query(
      `with ended as (delete from ${schema}.pause where ${durably} returning since)
       insert into ${schema}.log_writers select ${lastEnded}, ceil(since), 'infinity' from ended
       on conflict (id) do update set batch = excluded.batch`,
    );
  }
}

/** Stores the texts as bytes, because they may contain NUL. */
export async function savePause(database: Queryable, { since, by, message }: PauseRecord): Promise<void> {
  await database.query(
    `insert into ${database.schema}.pause (since, paused_by, message) select $1, $2, $3 where ${durably}
     on conflict (singleton) do update set since = $1, paused_by = $2, message = $3`,
    [since, Buffer.from(by), Buffer.from(message)],
  );
}
