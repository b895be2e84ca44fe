// Keeps provisioners of 0.5.0 or earlier out of a cluster with members of 0.7.0 or later, which have no code for them.
// Remove it when a schema version keeps those releases from starting.
//
// The database applies the rule, because a released member cannot be changed. A trigger rejects the heartbeats of the
// member that starts later, so that member fails to start. Release 0.6.0 may join either kind.
//
// An older member blocks newer ones until its lease expires, so that a crash does not prevent the upgrade. A newer member
// blocks older ones for as long as it is listed, so that none can take its place after an outage of the database.

import { StartError } from '../../../../../../shared/process/start-error.ts';
import { alterBusyTables } from '../busy-tables.ts';
import { DatabaseError, type Queryable } from '../database.ts';

const isOlder = (version: string): string => `${version} ~ '^0[.][0-5][.]'`;
const isNewer = (version: string): string => `${version} !~ '^0[.][0-6][.]'`;
const isLiveOlder = `${isOlder('version')} and expires_at > clock_timestamp()`;

/** The SQLSTATE of a refusal. PostgreSQL does not use this class. */
const refusalCode = 'SW001';

const refuseOther = `if other.name is not null then
    raise exception 'member % runs version %, which cannot share a cluster with this release; %', other.name, other.version,
      case when ${isOlder('other.version')} then 'upgrade one release at a time, or stop all older members first'
      else 'upgrade this member, or restore a backup from before the upgrade' end
      using errcode = '${refusalCode}';
  end if`;

/** A role that may not create the trigger leaves it to the member that owns the tables, and checks its own start. */
const createTrigger = `do $create$
declare
  other record;
begin
  create or replace function refuse_older_members() returns trigger language plpgsql as $$
  declare
    other record;
  begin
    execute format(
      $query$select name, version from %s where name <> $1 and ($2 and ${isNewer('version')} or $3 and ${isLiveOlder})$query$,
      tg_relid::regclass) into other using new.name, ${isOlder('new.version')}, ${isNewer('new.version')};
    ${refuseOther};
    return new;
  end $$;
  create trigger refuse_older_members before insert on members for each row execute function refuse_older_members();
exception when insufficient_privilege then
  select name, version into other from members where ${isLiveOlder};
  ${refuseOther};
end $create$`;

/**
 * The transaction must hold the migration lock, and have the schema as its search path.
 *
 * @throws DatabaseError; StartError if this member is refused
 */
export async function refuseOlderMembers(transaction: Queryable): Promise<void> {
  const triggers = await transaction.query(
    `select from pg_trigger where tgrelid = 'members'::regclass and tgname = 'refuse_older_members'`,
  );
  if (triggers.length > 0) return;
  try {
    await alterBusyTables(transaction, [createTrigger]);
  } catch (cause) {
    if (!(cause instanceof DatabaseError && cause.code === refusalCode)) throw cause;
    throw new StartError(`cannot join the cluster: ${cause.message}`, { cause });
  }
}
