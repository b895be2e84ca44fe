// Stores the operator's pause in PostgreSQL. The cluster is paused while the table has a row.

import type { PauseRecord, PauseStore } from '../pause-store.js';
import type { Database, Queryable } from './database.js';

export class PostgresPauseStore implements PauseStore {
  readonly pollMs = 250;
  readonly #database: Database;

  constructor(database: Database) {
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

  async clear(): Promise<void> {
    await this.#database.query(`delete from ${this.#database.schema}.pause`);
  }
}

/** Stores the texts as bytes, because they may contain NUL. */
export async function savePause(database: Queryable, { since, by, message }: PauseRecord): Promise<void> {
  await database.query(
    `insert into ${database.schema}.pause (since, paused_by, message) values ($1, $2, $3)
     on conflict (singleton) do update set since = $1, paused_by = $2, message = $3`,
    [since, Buffer.from(by), Buffer.from(message)],
  );
}
