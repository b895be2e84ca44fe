// The tables of the node records in schema version 1.

export const recordsSchema: readonly string[] = [
  // `record` is the whole record as JSON. The other columns are copies for filters and pruning.
  `create table node_records (
     identity text collate "C" primary key,
     partition smallint not null,
     state text not null,
     reason text not null,
     updated_at double precision not null,
     confirmed boolean not null,
     labels jsonb not null,
     record text not null
   )`,
  'create index node_records_by_partition on node_records (partition)',
  `create table record_positions (
     partition smallint primary key,
     log_id text not null,
     sequence bigint not null
   )`,
];
