// Connects to PostgreSQL at start, checks the server, and creates or migrates the site's schema.

import { StartError } from '../../../../../shared/process/start-error.ts';
import type { Secret } from '../../../../../shared/trust/secret.ts';
import { DatabaseUnavailableError } from '../database-health.ts';
import { Database, DatabaseError, type Queryable } from './database.ts';
import { createKeyedTables } from './keyed-schema.ts';
import { refuseOlderMembers } from './member-versions.ts';
import { compatibleVersion, migrations } from './migrations.ts';
import { createRecordSideTables } from './record-side-tables.ts';
import { verificationAdvice } from './tls-mode.ts';

const minServerVersion = 150_000;
/** Long enough to wait for another member's migration. */
const migrationLimits = { connections: 1, timeoutMs: 30_000 };

export interface SchemaOptions {
  /** Raises the schema version, so that releases without the keyed store refuse to start. It is never lowered. */
  readonly excludeReleased: boolean;
  readonly steps?: typeof migrations;
}

/**
 * Opens the site's database with an up-to-date schema. Several processes may call this at once.
 *
 * @throws StartError if the server is unreachable or unsuitable, or the schema is too new
 */
export async function openDatabase(
  url: Secret,
  site: string,
  options: SchemaOptions = { excludeReleased: false },
): Promise<Database> {
  const database = await Database.create(url, site);
  await using migrator = await database.separatePool(migrationLimits);
  try {
    await checkServer(database);
    await migrator.transaction((transaction) => migrate(transaction, options));
    return database;
  } catch (error) {
    await database.close();
    throw error instanceof DatabaseError ? toStartError(error) : error;
  }
}

/** Adds advice to an error at start. A transient error becomes a DatabaseUnavailableError. */
export function toStartError(error: DatabaseError): StartError {
  // A failed verification has its advice in the message.
  const advice = verificationAdvice(error) === undefined ? `; ${adviceFor(error)}` : '';
  const message = `cannot open the cluster's database: ${error.message}${advice}`;
  return error.isTransient ? new DatabaseUnavailableError(message) : new StartError(message);
}

function adviceFor({ code = '', message, isTransient }: DatabaseError): string {
  if (code === '42501') return 'grant the role CREATE on the database, or ownership of the schema';
  if (code === '55P03') return 'wait for the transaction that holds the lock, or end it';
  if (code === '3D000') return 'create the database, or correct cluster.url';
  if (code.startsWith('28') || (code === '08P01' && message.includes('authentication')))
    return 'check the user and password in cluster.url, and pg_hba.conf';
  if (code === '25006')
    return 'promote it, or let cluster.url name every server or an address that follows the primary';
  if (!isTransient && /SSL|^ENOENT$|^EACCES$/.test(code))
    return 'check the host and the TLS files in cluster.url';
  return 'check cluster.url, and that the server is running';
}

/** @throws StartError if the server is unsuitable */
export async function checkServer(database: Database): Promise<void> {
  const [server] = await database.query<{ version: number; encoding: string }>(
    `select current_setting('server_version_num')::int as version, current_setting('server_encoding') as encoding`,
  );
  const refuse = (why: string) => new StartError(`cannot use PostgreSQL at ${database.address}: ${why}`);
  if (server === undefined || server.version < minServerVersion)
    throw refuse('version 15 or later is required');
  if (!['UTF8', 'SQL_ASCII'].includes(server.encoding)) {
    throw refuse(`the database's encoding is ${server.encoding}; create it with ENCODING 'UTF8'`);
  }
}

/** Creates or migrates the schema, under a lock that lasts until the transaction ends. */
export async function migrate(transaction: Queryable, options: SchemaOptions): Promise<void> {
  const { excludeReleased, steps = migrations } = options;
  const { schema } = transaction;
  await transaction.query('select pg_advisory_xact_lock(hashtextextended($1, 0))', [schema]);
  const version = await versionOf(transaction);
  if (version > steps.length) {
    throw new StartError(
      `the database schema ${schema} has version ${version}, but this release supports only up to ${steps.length}; upgrade Slipway`,
    );
  }
  const target = excludeReleased ? steps.length : compatibleVersion;
  await transaction.query(`set local search_path = ${schema}`);
  await addReplicaIdentity(transaction, version < target);
  for (const statement of steps.slice(version, target).flat()) await transaction.query(statement);
  if (version < target) await transaction.query('update schema_version set version = $1', [target]);
  await createKeyedTables(transaction);
  await createRecordSideTables(transaction);
  await refuseOlderMembers(transaction);
}

/**
 * Gives schema_version, the only table without a primary key, the replica identity that PostgreSQL requires for an update
 * of a published table. This belongs to no migration, so that releases without it can share the schema.
 *
 * ALTER TABLE conflicts with a running dump, and needs the table's owner. Either obstacle postpones the change to a later
 * start, unless an update depends on it now.
 */
async function addReplicaIdentity(transaction: Queryable, willUpdate: boolean): Promise<void> {
  const [lacking] = await transaction.query<{ published: boolean }>(
    `select exists (select from pg_publication_tables join pg_publication using (pubname)
                    where schemaname = $1 and tablename = 'schema_version' and pubupdate) as published
     from pg_class where oid = 'schema_version'::regclass and relreplident = 'd'
       and not exists (select from pg_index where indrelid = pg_class.oid and indisprimary)`,
    [transaction.schema],
  );
  if (lacking === undefined) return;
  const alter = 'alter table schema_version replica identity full';
  const alterIfPossible = `do $$ begin
      lock table schema_version nowait;
      ${alter};
    exception when lock_not_available or insufficient_privilege then null;
    end $$`;
  await transaction.query(willUpdate && lacking.published ? alter : alterIfPossible);
}

/** Creates only what is missing, because IF NOT EXISTS needs the CREATE privilege even if the object exists. */
async function versionOf(transaction: Queryable): Promise<number> {
  const { schema } = transaction;
  const [found] = await transaction.query<{ schema: boolean; versioned: boolean }>(
    `select exists (select from pg_namespace where nspname = $1) as schema,
            exists (select from pg_tables where schemaname = $1 and tablename = 'schema_version') as versioned`,
    [schema],
  );
  if (!found?.schema) await transaction.query(`create schema ${schema}`);
  if (!found?.versioned)
    await transaction.query(`create table ${schema}.schema_version as select 0 as version`);
  const [row] = await transaction.query<{ version: number }>(`select version from ${schema}.schema_version`);
  if (row !== undefined) return row.version;
  throw new DatabaseUnavailableError(
    `the table ${schema}.schema_version is empty; if a restore is in progress, wait for it`,
  );
}
