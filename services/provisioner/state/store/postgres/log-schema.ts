// The tables and functions of the event log in schema version 1. See development/decisions/postgresql.md.

/** A plan that was cached while `events` was small would scan the whole table after a burst. */
const settings = 'set search_path from current set plan_cache_mode = force_custom_plan';

export const logSchema: readonly string[] = [
  // Writers lock this row to take sequence numbers, so numbers are committed in order and without holes.
  // Every update sets `written_by` to its default. A row that was restored from a dump then has another xmin.
  `create table log_head (
     singleton boolean primary key default true check (singleton),
     log_id text not null default gen_random_uuid(),
     generation int not null default 1,
     removed bigint not null default 0,
     last bigint not null default 0,
     last_at double precision not null default 0,
     written_by xid not null default pg_current_xact_id()::xid,
     server_started timestamptz not null default pg_postmaster_start_time(),
     system_id text not null,
     timeline text not null
   )`,
  `create view server_identity as
     select system_identifier::text as system_id, left(pg_walfile_name(pg_current_wal_lsn()), 8) as timeline
     from pg_control_system()`,
  'insert into log_head (system_id, timeline) select system_id, timeline from server_identity',
  // A row of type GAP covers the `span` numbers that end at `sequence`. `body` lacks the sequence number.
  `create table events (
     sequence bigint primary key,
     span bigint not null,
     at double precision not null,
     type text not null,
     identity text collate "C" not null,
     run_id text collate "C" not null,
     outcome text not null,
     digest text not null,
     body bytea not null
   )`,
  'create index events_by_identity on events (identity, sequence)',
  `create index events_gaps on events (sequence) where type = 'GAP'`,
  `create index events_confirmed on events (identity, run_id) where type = 'NODE_CONFIRMED'`,
  // The last batch of each process, so that a batch whose reply was lost is not stored twice.
  `create table log_writers (
     id uuid primary key,
     batch bigint not null,
     written_at timestamptz not null default now()
   )`,
  // True if the log has the record that a member saw last. A null time matches any record.
  `create function log_contains(seen bigint, seen_at double precision) returns boolean
   language plpgsql stable ${settings} as $$
   begin
     return (select last >= seen and (removed >= seen or coalesce(
               (select at = seen_at from events where sequence >= seen order by sequence limit 1), true))
             from log_head);
   end $$`,
  // Returns the head only if the log still contains the member's last position, and the server has not restarted
  // since the head was verified.
  `create function current_head(seen_id text, seen bigint, seen_at double precision)
   returns table (removed bigint, last bigint, last_at double precision)
   language plpgsql stable rows 1 set search_path from current as $$
   begin
     return query select h.removed, h.last, h.last_at from log_head h
       where h.log_id = seen_id and h.xmin = h.written_by and h.server_started = pg_postmaster_start_time()
         and log_contains(seen, seen_at);
   end $$`,
  // One statement, so that a member that freezes cannot keep the head locked.
  `create function append_events(
     seen_id text, seen bigint, seen_at double precision, writer uuid, batch_number bigint,
     spans bigint[], times double precision[], types text[], identities text[], run_ids text[], outcomes text[],
     digests text[], bodies bytea[])
   returns table (removed bigint, last bigint, last_at double precision)
   language plpgsql ${settings} as $$
   declare
     base bigint;
   begin
     perform from log_head for update;
     select h.last into base from current_head(seen_id, seen, seen_at) h;
     if not found then return; end if;
     if current_setting('synchronous_commit') = 'off' then set local synchronous_commit = on; end if;
     insert into log_writers as w (id, batch) values (writer, batch_number)
       on conflict (id) do update set batch = batch_number, written_at = default where w.batch < batch_number;
     if found then
       with added as (
         insert into events
         select base + sum(r.span) over (order by r.n), r.span, r.at, r.type, r.identity, r.run_id, r.outcome,
                r.digest, r.body
         from unnest(spans, times, types, identities, run_ids, outcomes, digests, bodies)
           with ordinality as r(span, at, type, identity, run_id, outcome, digest, body, n)
         where r.type <> 'NODE_CONFIRMED' or (
           select true from events e
           where e.type = 'NODE_CONFIRMED' and e.identity = r.identity and e.run_id = r.run_id limit 1) is null
         returning sequence, at)
       update log_head set last = newest.sequence, last_at = newest.at, written_by = default
       from (select * from added order by sequence desc limit 1) newest;
     end if;
     return query select h.removed, h.last, h.last_at from log_head h;
   end $$`,
  `create function trim_events(
     seen_id text, seen bigint, seen_at double precision, max_count bigint, cutoff double precision, max_rows int)
   returns table (removed bigint, last bigint, last_at double precision)
   language plpgsql ${settings} as $$
   declare
     head record;
     upto bigint;
   begin
     select * into head from current_head(seen_id, seen, seen_at);
     if not found then return; end if;
     select sequence - span into upto from events
       where sequence > head.removed
         and (sequence - span >= head.removed + max_rows or (sequence > head.last - max_count and at >= cutoff))
       order by sequence limit 1;
     upto := least(upto, head.last);
     if upto > head.removed then
       perform from log_head for update;
       select * into head from current_head(seen_id, seen, seen_at);
       if not found then return; end if;
       delete from events where sequence > head.removed and sequence <= upto;
       update log_head set removed = greatest(head.removed, upto), written_by = default;
     end if;
     return query select h.removed, h.last, h.last_at from log_head h;
   end $$`,
];
