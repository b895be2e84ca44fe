// Keeps the writers of a partition's node records apart.

import type { Queryable } from './database.ts';

/**
 * A process that was frozen or cut off must not lock or change the records of the new owner, which may have the same name.
 * `$1` is the writer's instance ID.
 */
export function notOwnedByOthers(schema: string): string {
  return `partition not in (
    select p.partition from ${schema}.partitions p join ${schema}.members m on m.name = p.owner where m.instance <> $1)`;
}

/**
 * Locks partitions until the transaction ends, except those that another member owns.
 *
 * A session that holds one of the locks has an earlier owner's write, or one that timed out. It is ended, because no
 * timeout applies while the server waits for the rest of a statement. A session of another role can only be waited for.
 */
export async function lockPartitions(
  transaction: Queryable,
  instance: string,
  partitions: readonly number[],
): Promise<void> {
  const { schema } = transaction;
  const query = (text: string) => transaction.query(text, [instance, [...new Set(partitions)]]);
  const key = `hashtext('slipway records ${schema}')`;
  // "offset 0" keeps the planner from locking a partition before it has checked the owner.
  const wanted = `(select partition from unnest($2::int[]) as partition where ${notOwnedByOthers(schema)} offset 0) wanted`;
  const busy = await query(`select from ${wanted} where not pg_try_advisory_xact_lock(${key}, partition)`);
  if (busy.length === 0) return;
  await query(
    `select pg_terminate_backend(pid) from pg_locks join pg_stat_activity using (pid)
     where locktype = 'advisory' and classid = ${key}::oid and objsubid = 2 and objid in (select partition::oid from ${wanted})
       and granted and pid <> pg_backend_pid() and datname = current_database() and usename = current_user`,
  );
  await query(`select pg_advisory_xact_lock(${key}, partition) from ${wanted}`);
}
