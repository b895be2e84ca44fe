// Alters tables that running members write to, with a short lock timeout.

import type { Queryable } from './database.ts';

/** Writers wait behind the creation of a trigger. This is just long enough for PostgreSQL to cancel an autovacuum. */
const lockTimeoutMs = 1_500;

/** @throws DatabaseError, which is transient if a writer holds one of the tables for long */
export async function alterBusyTables(transaction: Queryable, statements: readonly string[]): Promise<void> {
  const [usual] = await transaction.query<{ lock_timeout: string }>('show lock_timeout');
  await transaction.query(`set local lock_timeout = ${lockTimeoutMs}`);
  for (const statement of statements) await transaction.query(statement);
  await transaction.query(`select set_config('lock_timeout', $1, true)`, [usual?.lock_timeout]);
}
