// Keeps members older than 0.7.0 out of a cluster with members of 0.7.0 or later.
//
// The database applies the rule, because a released member cannot be changed. A trigger rejects the heartbeats of the
// member that starts later, so that member fails to start.
//
// An older member blocks newer ones until its lease expires, so that a crash does not prevent the upgrade. A newer member
// blocks older ones for as long as it is listed, so that none can take its place after an outage of the database.

import { StartError } from '../../../../../shared/process/start-error.ts';
import { alterBusyTables } from './busy-tables.ts';
import { DatabaseError, type Queryable } from './database.ts';

const isOlder = (version: string): string => `(${version} ~ '^0[.][0-6][.]')`;
const isLiveOlder = `${isOlder('version')} and expires_at > clock_timestamp()`;

/** A member of 0.7.0 installs its own rule unless it finds a trigger of this name. */
const triggerName = 'refuse_older_members';
/** The trigger's function in a database of 0.7.0. It admits members of 0.6.0. */
const replacedFunction = 'refuse_older_members';

/** The SQLSTATE of a refusal. PostgreSQL does not use this class. */
const refusalCode = 'SW001';

const refuseOther = `if other.name is not null then
    raise exception 'member % runs version %, which cannot share a cluster with this release; %', other.name, other.version,
      case when ${isOlder('other.version')}
      then 'upgrade it to 0.7.0 first, one release at a time, or stop it and wait for its lease to expire'
      else 'upgrade this member to 0.7.0 or later, or restore a backup from before the upgrade' end
      using errcode = '${refusalCode}';
  end if`;

/**
 * A role that may not install the trigger leaves it to the member that owns the tables, and only checks its own start.
 *
 * The check follows the installation, whose lock holds back heartbeats. A refusal undoes the installation, so that members
 * of 0.6.0 and 0.7.0 that run side by side can finish their upgrade.
 */
const installTrigger = `do $install$
declare
  other record;
begin
  begin
    create or replace function refuse_unsupported_members() returns trigger language plpgsql as $$
    declare
      other record;
    begin
      execute format(
        $query$select name, version from %s
          where name <> $1 and case when $2 then not ${isOlder('version')} else ${isLiveOlder} end$query$,
        tg_relid::regclass) into other using new.name, ${isOlder('new.version')};
      ${refuseOther};
      return new;
    end $$;
    create or replace trigger ${triggerName} before insert on members
      for each row execute function refuse_unsupported_members();
    drop function if exists ${replacedFunction}();
  exception when insufficient_privilege then null;
  end;
  select name, version into other from members where ${isLiveOlder};
  ${refuseOther};
end $install$`;

/**
 * Installs the rule, unless this release or a later one has done so. The transaction must hold the migration lock, and have
 * the schema as its search path.
 *
 * @throws DatabaseError; StartError if this member is refused
 */
export async function refuseOlderMembers(transaction: Queryable): Promise<void> {
  const installed = await transaction.query(
    `select from pg_trigger join pg_proc on pg_proc.oid = tgfoid
     where tgrelid = 'members'::regclass and tgname = $1 and proname <> $2`,
    [triggerName, replacedFunction],
  );
  if (installed.length > 0) return;
  try {
    await alterBusyTables(transaction, [installTrigger]);
  } catch (cause) {
    if (!(cause instanceof DatabaseError && cause.code === refusalCode)) throw cause;
    throw new StartError(`cannot join the cluster: ${cause.message}`, { cause });
  }
}
