// The tables of the keyed store. They belong to no migration, so that releases without them can share the schema.

import type { Queryable } from './database.ts';

const tables: Readonly<Record<string, readonly string[]>> = {
  // `value` is JSON as text, because jsonb rejects NUL and lone surrogates.
  keyed: [
    `create table keyed (
       space text collate "C",
       key text collate "C",
       partition smallint not null,
       version text not null,
       value text not null,
       primary key (space, key)
     )`,
    'create index keyed_by_partition on keyed (space, partition)',
  ],
  counters: ['create table counters (key text collate "C" primary key, used bigint not null)'],
};

/** Creates the missing tables. The transaction must hold the migration lock, and have the schema as its search path. */
export async function createKeyedTables(transaction: Queryable): Promise<void> {
  const found = await transaction.query<{ tablename: string }>(
    'select tablename from pg_tables where schemaname = $1',
    [transaction.schema],
  );
  for (const [table, statements] of Object.entries(tables)) {
    if (found.some(({ tablename }) => tablename === table)) continue;
    for (const statement of statements) await transaction.query(statement);
  }
}
