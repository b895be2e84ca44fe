// The tables and functions of the PostgreSQL ownership store. Each change is one function call, so that a client that
// freezes holds no lock. An advisory lock serialises the changes of a site.

const lock = "perform pg_advisory_xact_lock(hashtext('slipway members'), hashtext(current_schema()))";

export const ownershipSchema: readonly string[] = [
  `create table members (
     name text collate "C" primary key,
     instance text not null,
     address text not null,
     version text not null,
     peer_token text not null,
     state text not null,
     sequence bigint not null,
     renewed_at timestamptz not null,
     expires_at timestamptz not null,
     steady_since timestamptz not null
   )`,
  // A partition without an owner has no row.
  `create table partitions (partition smallint primary key, owner text collate "C" not null)`,
  `create function heartbeat(
     me text, my_instance text, my_address text, my_version text, my_token text, my_state text, my_sequence bigint,
     lease interval, max_gap interval, retention interval, claimed smallint[], released smallint[]
   ) returns json language plpgsql set search_path from current as $$
   declare
     known members;
     moment timestamptz;
     steady timestamptz;
   begin
     ${lock};
     moment := clock_timestamp();
     select * into known from members where name = me;
     if known.name is null
        or (case when known.instance = my_instance then known.sequence < my_sequence else known.expires_at <= moment end)
     then
       steady := moment;
       if known.instance is distinct from my_instance then
         delete from partitions where owner = me;
       elsif moment - known.renewed_at <= max_gap then
         steady := least(known.steady_since, moment);
       end if;
       insert into members
         values (me, my_instance, my_address, my_version, my_token, my_state, my_sequence, moment, moment + lease, steady)
         on conflict (name) do update set
           (instance, address, version, peer_token, state, sequence, renewed_at, expires_at, steady_since) =
           (my_instance, my_address, my_version, my_token, my_state, my_sequence, moment, moment + lease, steady);
       if moment - steady >= lease then
         update members set state = 'DOWN' where expires_at <= moment and state <> 'DOWN';
         delete from members where expires_at < moment - retention;
         delete from partitions where owner not in (select name from members where state <> 'DOWN');
       end if;
       delete from partitions where owner = me and partition = any(released);
       insert into partitions select unnest(claimed), me on conflict do nothing;
     end if;
     return json_build_object(
       'members', (
         select json_agg(json_build_object(
           'name', name, 'instance', instance, 'address', address, 'version', version, 'peerToken', peer_token,
           'state', state, 'sequence', sequence, 'lastHeartbeatAt', floor(extract(epoch from renewed_at) * 1000)
         ) order by name) from members
       ),
       'owners', (
         select coalesce(json_agg(json_build_array(owner, owned)), '[]')
           from (select owner, array_agg(partition) as owned from partitions group by owner) as shares
       )
     );
   end $$`,
  `create function leave(me text, my_instance text) returns void language plpgsql set search_path from current as $$
   begin
     ${lock};
     delete from members where name = me and instance = my_instance;
     if found then
       delete from partitions where owner = me;
     end if;
   end $$`,
];
