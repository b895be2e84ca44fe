// The narrow tables beside node_records, and the trigger that maintains them for writers of every release. They belong to
// no migration, so that releases without them can share the schema.

import { alterBusyTables } from './busy-tables.ts';
import type { Queryable } from './database.ts';
import { stateColumn } from './substituted-values.ts';

/** Writers share this advisory lock. A batch of the backfill takes it alone, and so cannot copy a row that is changing. */
const backfillLock = "hashtext('slipway node_columns'), hashtext(current_schema())";

/** PostgreSQL cannot parse JSON that has NUL or a lone surrogate, and such a record must not fail a write. */
const parsableRecord = String.raw`(case when strpos(record, E'\\u') = 0 then record
  else regexp_replace(replace(record, E'\\\\', E'\\u005c'), E'\\\\u(0000|d[89a-f]..)', '?', 'g') end)::json`;

/** Returns the statement that stores the columns of some rows of node_records. It writes only those that change. */
function deriveColumns(rows: string): string {
  const columns =
    'state reason confirmed labels updated_at state_since expires_at profile version address'.split(' ');
  return `insert into node_columns (identity, partition, ${columns.join()})
    select identity, partition, ${stateColumn}, reason, confirmed, labels, updated_at, "stateSince", "credentialExpiresAt",
           nullif(profile, ''), nullif(version, ''), nullif(coalesce("latestAddress", address), '')
    from (${rows}) stored, json_to_record(${parsableRecord}) as parsed(
      "stateSince" float8, "credentialExpiresAt" float8, profile text, version text, address text, "latestAddress" text)
    on conflict (identity) do update set ${columns.map((name) => `${name} = excluded.${name}`).join()}
    where node_columns is distinct from excluded`;
}

const tables = 'node_activity, node_columns, node_columns_backfill';

const statements: readonly string[] = [
  // Readers do not conflict with this lock, unlike that of ALTER TABLE.
  'lock table node_records in share row exclusive mode',
  // These are left, and out of date, if a dump without them has replaced node_records.
  `drop table if exists ${tables}`,
  // A row overrides the times in its record. A page has room for a new version of all its rows, so updates skip the index.
  `create table node_activity (
     updated_at double precision not null,
     check_in_at double precision,
     interval_ms double precision,
     silence_ms double precision,
     identity text collate "C" primary key
   ) with (fillfactor = 45)`,
  `create table node_columns (
     identity text collate "C" primary key,
     partition smallint not null,
     state text collate "C" not null,
     reason text collate "C" not null,
     confirmed boolean not null,
     updated_at double precision not null,
     state_since double precision,
     expires_at double precision,
     profile text collate "C",
     version text collate "C",
     address text collate "C",
     labels jsonb not null
   ) with (fillfactor = 90)`,
  // It has one row while node_columns may lack the identities after `copied_to`.
  'create table node_columns_backfill (copied_to text collate "C" primary key)',
  `insert into node_columns_backfill select '' where exists (select from node_records)`,
  `create or replace function follow_node_record() returns trigger language plpgsql set search_path from current as $$
   begin
     -- A restore renames the schema that it replaces.
     perform set_config('search_path', quote_ident(tg_table_schema), true);
     perform pg_advisory_xact_lock_shared(${backfillLock});
     if tg_op = 'TRUNCATE' then
       truncate node_activity, node_columns;
       return null;
     end if;
     delete from node_activity where identity = coalesce(old.identity, new.identity);
     if tg_op = 'DELETE' then
       delete from node_columns where identity = old.identity;
     else
       ${deriveColumns('select new.*')};
     end if;
     return null;
   end $$`,
  // A session keeps its plans, and one that was made for an empty table would scan it for each row of an import.
  'alter function follow_node_record set enable_seqscan = off',
  `create trigger follow_rows after insert or update or delete on node_records
   for each row execute function follow_node_record()`,
  'create or replace trigger follow_truncate after truncate on node_records execute function follow_node_record()',
  `create or replace function backfill_node_columns(batch_size int) returns void
   language plpgsql set search_path from current as $$
   declare
     previous text;
     batch_end text;
   begin
     if not pg_try_advisory_xact_lock(${backfillLock}) then
       return;
     end if;
     select copied_to into previous from node_columns_backfill;
     select max(identity) into batch_end
       from (select identity from node_records where identity > previous order by identity limit batch_size) batch;
     if batch_end is null then
       delete from node_columns_backfill;
     else
       ${deriveColumns('select * from node_records where identity > previous and identity <= batch_end')};
       update node_columns_backfill set copied_to = batch_end;
     end if;
   end $$`,
  // The trigger runs with the writer's privileges, and other members or a backup job may have roles of their own.
  `do $$
   declare
     granted record;
   begin
     for granted in
       select privilege_type, case grantee when 0 then 'public' else grantee::regrole::text end as role
       from pg_class, aclexplode(coalesce(relacl, acldefault('r', relowner))) where oid = 'node_records'::regclass
     loop
       execute format('grant %s on ${tables} to %s', granted.privilege_type, granted.role);
     end loop;
   end $$`,
];

/**
 * Creates the tables if node_records lacks their trigger. The transaction must hold the migration lock, and have the
 * schema as its search path.
 *
 * @throws DatabaseError, which is transient if a writer holds node_records for long
 */
export async function createRecordSideTables(transaction: Queryable): Promise<void> {
  if (await hasRecordSideTables(transaction)) return;
  await alterBusyTables(transaction, statements);
}

/** Returns false if the tables are missing, or out of date because node_records lacks their trigger. */
export async function hasRecordSideTables(database: Queryable): Promise<boolean> {
  const triggers = await database.query(
    `select from pg_trigger where tgrelid = $1::regclass and tgname = 'follow_rows'`,
    [`${database.schema}.node_records`],
  );
  return triggers.length > 0;
}

/** Returns true while node_columns may lack rows. */
export async function isBackfilling(database: Queryable): Promise<boolean> {
  const rows = await database.query(`select from ${database.schema}.node_columns_backfill`);
  return rows.length > 0;
}
