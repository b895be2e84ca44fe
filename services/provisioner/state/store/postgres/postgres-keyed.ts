// Stores the keyed store's entries and counters in PostgreSQL.

import { partitionOf } from '../../../model/partition.ts';
import { isStorableName, type KeyedContents, type KeyedRow, newRow, toEntry } from '../keyed-rows.ts';
import {
  callersSpace,
  type KeyedEntry,
  type KeyedStore,
  type PutOptions,
  type PutResult,
} from '../keyed-store.ts';
import { type Database, defaultTimeoutMs, type Queryable } from './database.ts';
import { chunks, perStatement } from './postgres-records.ts';

const poolLimits = { connections: 3, timeoutMs: defaultTimeoutMs };

export class PostgresKeyedStore implements KeyedStore<string> {
  readonly #shared: Database;
  readonly #own: Database;
  readonly #table: string;

  private constructor(shared: Database, own: Database) {
    this.#shared = shared;
    this.#own = own;
    this.#table = `${shared.schema}.keyed`;
  }

  /** Scans use the caller's pool. Writes and single reads get their own, so that they never queue behind a scan. */
  static async open(database: Database): Promise<PostgresKeyedStore> {
    return new PostgresKeyedStore(database, await database.separatePool(poolLimits));
  }

  async get(space: string, key: string): Promise<KeyedEntry | undefined> {
    if (!isStorableName(key)) return undefined;
    return (await this.#select(this.#own, 'key = $2', [space, key]))[0];
  }

  async load(space: string, partitions: readonly number[]): Promise<KeyedEntry[]> {
    const found: KeyedEntry[][] = [];
    for (const group of chunks([...new Set(partitions)], perStatement.partitions))
      found.push(await this.#select(this.#shared, 'partition = any($2)', [space, group]));
    return found.flat();
  }

  list(space: string, after: string, limit: number): Promise<KeyedEntry[]> {
    // No key contains NUL, so the rest of the cursor does not affect the result.
    return this.#select(this.#shared, 'key > $2 order by key limit $3', [space, after.split('\0')[0], limit]);
  }

  async count(space: string): Promise<number> {
    const [found] = await this.#shared.query<{ count: number }>(
      `select count(*) from ${this.#table} where space = $1`,
      [space],
    );
    return found?.count ?? 0;
  }

  async put(space: string, key: string, value: unknown, options: PutOptions): Promise<PutResult> {
    const { version, value: json } = newRow(space, key, value, options);
    const { ifVersion, spend } = options;
    if (ifVersion?.includes('\0')) return { status: 'CONFLICT' };
    return this.#durably(async (transaction) => {
      const written = await transaction.query(
        ifVersion === null
          ? `insert into ${this.#table} (space, key, version, value, partition) values ($1, $2, $3, $4, $5)
             on conflict (space, key) do nothing returning true`
          : `update ${this.#table} set version = $3, value = $4
             where space = $1 and key = $2 and version = $5 returning true`,
        [space, key, version, json, ifVersion ?? partitionOf(key)],
      );
      if (written.length === 0) return { status: 'CONFLICT' };
      if (spend === undefined) return { status: 'OK', version };
      const spent = await transaction.query(
        `insert into ${transaction.schema}.counters as c (key, used) select $1, 1 where $2::bigint > 0
         on conflict (key) do update set used = c.used + 1 where c.used < $2 returning true`,
        [spend.counter, spend.limit],
      );
      if (spent.length > 0) return { status: 'OK', version };
      // This leaves an empty transaction to commit. Throwing would discard the connection.
      await transaction.query('rollback and chain');
      return { status: 'EXHAUSTED' };
    });
  }

  async delete(space: string, key: string, ifVersion: string, counter?: string): Promise<'OK' | 'CONFLICT'> {
    if (![key, ifVersion].every(isStorableName)) return 'CONFLICT';
    const deleted = await this.#durably(async (transaction) => {
      const rows = await transaction.query(
        `delete from ${this.#table} where space = $1 and key = $2 and version = $3 returning true`,
        [space, key, ifVersion],
      );
      if (rows.length > 0 && counter !== undefined)
        await transaction.query(`delete from ${transaction.schema}.counters where key = $1`, [counter]);
      return rows;
    });
    return deleted.length > 0 ? 'OK' : 'CONFLICT';
  }

  async used(counter: string): Promise<number> {
    if (!isStorableName(counter)) return 0;
    const [found] = await this.#own.query<{ used: number }>(
      `select used from ${this.#own.schema}.counters where key = $1`,
      [counter],
    );
    return found?.used ?? 0;
  }

  close(): Promise<void> {
    return this.#own.close();
  }

  async #select(pool: Database, condition: string, values: readonly unknown[]): Promise<KeyedEntry[]> {
    const text = `select space, key, version, value from ${this.#table} where space = $1 and ${condition}`;
    return (await pool.query<KeyedRow>(text, values)).map(toEntry);
  }

  #durably<T>(work: (transaction: Queryable) => Promise<T>): Promise<T> {
    return this.#own.transaction(async (transaction) => {
      await transaction.query(
        `select set_config('synchronous_commit', 'on', true) where current_setting('synchronous_commit') = 'off'`,
      );
      return work(transaction);
    });
  }
}

/** Returns true if the site has any entry or counter, apart from those that every member writes on its own. */
export async function hasKeyedData(database: Queryable): Promise<boolean> {
  const { schema } = database;
  const text = `select where exists (
                  select from ${schema}.keyed
                  where space <> $1 and (space, key) not in (('site', 'problems'), ('site', 'lineage')))
                or exists (select from ${schema}.counters)`;
  return (await database.query(text, [callersSpace])).length > 0;
}

/** Inserts entries, with their versions, and counters that the store does not have. */
export async function insertKeyed(transaction: Queryable, { rows, counters }: KeyedContents): Promise<void> {
  const { schema } = transaction;
  for (const group of chunks(rows, 500)) {
    const columns = (['space', 'key', 'version', 'value'] as const).map((name) =>
      group.map((row) => row[name]),
    );
    await transaction.query(
      `insert into ${schema}.keyed (space, key, version, value, partition)
       select * from unnest($1::text[], $2::text[], $3::text[], $4::text[], $5::smallint[])`,
      [...columns, group.map(({ key }) => partitionOf(key))],
    );
  }
  if (counters.length === 0) return;
  await transaction.query(`insert into ${schema}.counters select * from unnest($1::text[], $2::bigint[])`, [
    counters.map(({ key }) => key),
    counters.map(({ used }) => used),
  ]);
}
