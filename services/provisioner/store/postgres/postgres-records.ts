// Stores node records in PostgreSQL. A member's writes skip the partitions that another member owns.

import type { Identity } from '../../../../shared/model/identity.js';
import type { RecordOrder, SortCursor } from '../../model/node-order.js';
import type { NodeFilter, NodeRecord } from '../../model/node-record.js';
import { partitionOf } from '../../model/partition.js';
import type {
  LoadedRecords,
  LogPosition,
  NodeRecordStore,
  RecordBatch,
  RecordCount,
} from '../node-record-store.js';
import type { Database, Queryable } from './database.js';
import { expiryColumn, parseStored, sortColumns, stateColumn, toStored } from './record-format.js';

/** Keeps each statement far below the timeout, whatever the size of the fleet. */
export const perStatement = { records: 2_000, partitions: 16 } as const;

export class PostgresRecordStore implements NodeRecordStore {
  readonly #database: Database;
  readonly #instance: string;

  /** @param instance the instance ID of the writing process */
  constructor(database: Database, instance: string) {
    this.#database = database;
    this.#instance = instance;
  }

  /** Each partition's records and position come from one snapshot. */
  async load(partitions: readonly number[]): Promise<LoadedRecords> {
    const { schema } = this.#database;
    const records: NodeRecord[] = [];
    const positions = new Map<number, LogPosition>();
    for (const group of chunks(partitions, perStatement.partitions)) {
      const rows = await this.#database.query<{ partition: number | null; json: string }>(
        `select null as partition, record as json from ${schema}.node_records where partition = any($1)
         union all
         select partition, json_build_object('logId', log_id, 'sequence', sequence)::text
         from ${schema}.record_positions where partition = any($1)`,
        [group],
      );
      for (const { partition, json } of rows) {
        if (partition === null) records.push(parseStored(json));
        else positions.set(partition, JSON.parse(json) as LogPosition);
      }
    }
    return { records, positions };
  }

  write(batch: RecordBatch): Promise<void> {
    if (batch.records.length <= perStatement.records && !batch.deleted?.length)
      return writeRecords(this.#database, this.#instance, batch);
    return this.#database.transaction((transaction) => writeRecords(transaction, this.#instance, batch));
  }

  async list(filter: NodeFilter, after: string, limit: number): Promise<NodeRecord[]> {
    const { condition, values } = toSql(filter, [after.split('\0')[0], limit]);
    const rows = await this.#database.query<{ record: string }>(
      `select record from ${this.#database.schema}.node_records
       where identity > $1 and ${condition} order by identity limit $2`,
      values,
    );
    return rows.map(({ record }) => parseStored(record));
  }

  async listSorted(
    filter: NodeFilter,
    order: RecordOrder,
    after: SortCursor | undefined,
    limit: number,
  ): Promise<NodeRecord[]> {
    const { schema } = this.#database;
    const { condition, values } = toSql(filter, [limit, after?.value ?? null, after?.identity ?? null]);
    const [beyond, direction] = order.descending ? ['<', 'desc'] : ['>', 'asc'];
    const orderBy = `order by value ${direction} nulls last, identity`;
    // "offset 0" keeps the planner from computing the value once for each comparison.
    const rows = await this.#database.query<{ record: string }>(
      `select record from (
         select * from (
           select identity, ${sortColumns[order.key]} as value from ${schema}.node_records where ${condition} offset 0
         ) matching
         where value ${beyond} $2 or (value is null and $2 is not null) or $3::text is null
           or (value is not distinct from $2 and identity > $3)
         ${orderBy} limit $1
       ) page join ${schema}.node_records using (identity) ${orderBy}`,
      values,
    );
    return rows.map(({ record }) => parseStored(record));
  }

  count(filter: NodeFilter): Promise<RecordCount[]> {
    const { condition, values } = toSql(filter, []);
    return this.#database.query<RecordCount>(
      `select ${stateColumn} as state, reason, count(*) from ${this.#database.schema}.node_records
       where ${condition} group by 1, 2`,
      values,
    );
  }

  async prune(partitions: readonly number[], maxCount: number): Promise<Identity[]> {
    const { schema } = this.#database;
    const rows = await this.#database.query<{ identity: Identity }>(
      `delete from ${schema}.node_records where identity in (
         select identity from ${schema}.node_records where partition = any($2)
         order by confirmed desc, updated_at desc offset $3
       ) and ${notOwnedByOthers(schema)} returning identity`,
      [this.#instance, partitions, maxCount],
    );
    return rows.map(({ identity }) => identity);
  }

  /** The pool belongs to the caller. */
  async close(): Promise<void> {}
}

/** Writes a batch for a member. A large batch takes several statements, so it is atomic only in a transaction. */
export async function writeRecords(database: Queryable, instance: string, batch: RecordBatch): Promise<void> {
  const { schema } = database;
  const { records, deleted = [], position, partitions } = batch;
  if (deleted.length > 0) {
    const condition = `identity = any($2) and ${notOwnedByOthers(schema)}`;
    await database.query(`delete from ${schema}.node_records where ${condition}`, [instance, deleted]);
  }
  const groups = records.length === 0 ? [[]] : chunks(records.map(toStored), perStatement.records);
  for (const group of groups) {
    await database.query(
      `with written as (
         insert into ${schema}.node_records
         select * from unnest($5::text[], $6::smallint[], $7::text[], $8::text[], $9::float8[], $10::boolean[],
                              $11::jsonb[], $12::text[]) as r(identity, partition)
         where ${notOwnedByOthers(schema)}
         on conflict (identity) do update set (state, reason, updated_at, confirmed, labels, record) =
           (excluded.state, excluded.reason, excluded.updated_at, excluded.confirmed, excluded.labels, excluded.record))
       insert into ${schema}.record_positions
       select partition, $3, $4 from unnest($2::smallint[]) as partition where ${notOwnedByOthers(schema)}
       on conflict (partition) do update set log_id = $3, sequence = $4`,
      [
        instance,
        group === groups.at(-1) ? partitions : [],
        position.logId,
        position.sequence,
        group.map(({ identity }) => identity),
        group.map(({ identity }) => partitionOf(identity)),
        group.map(({ state }) => state),
        group.map(({ reason }) => reason),
        group.map(({ updatedAt }) => updatedAt),
        group.map(({ confirmed }) => confirmed !== undefined),
        group.map(({ labels }) => JSON.stringify(labels)),
        group.map((record) => JSON.stringify(record)),
      ],
    );
  }
}

/**
 * A process that was frozen or cut off must not overwrite the records of the new owner, which may have the same name.
 * `$1` is the writer's instance ID.
 */
function notOwnedByOthers(schema: string): string {
  return `partition not in (
    select p.partition from ${schema}.partitions p join ${schema}.members m on m.name = p.owner where m.instance <> $1)`;
}

/** Returns the filter's condition, and `leading` followed by the condition's parameters. */
function toSql(filter: NodeFilter, leading: readonly unknown[]): { condition: string; values: unknown[] } {
  const { states, reasons, match, labels, identities, expiresBy } = filter;
  // PostgreSQL rejects NUL in text. No record contains it, so such a value matches nothing.
  const storable = (text: string) => !text.includes('\0');
  const values = [...leading];
  if (![match ?? '', ...Object.entries(labels ?? {}).flat()].every(storable))
    return { condition: 'false', values };
  const pattern = match
    ?.replace(/[\\%_]/g, '\\$&')
    .replaceAll('*', '%')
    .replaceAll('?', '_');
  const terms = [
    [`${stateColumn} = any($)`, states],
    ['reason = any($)', reasons?.filter(storable)],
    ['identity = any($)', identities?.filter(storable)],
    ['identity like $', pattern],
    ['labels @> $::jsonb', labels && JSON.stringify(labels)],
    [`reason <> 'NODE_RETIRED' and ${expiryColumn} <= $`, expiresBy],
  ] as const;
  const present = terms.flatMap(([term, value]) =>
    value === undefined ? [] : term.replace('$', () => `$${values.push(value)}`),
  );
  return { condition: present.join(' and ') || 'true', values };
}

/** Splits the items into groups of at most `size`. */
export function chunks<T>(items: readonly T[], size: number): T[][] {
  return Array.from({ length: Math.ceil(items.length / size) }, (_, index) =>
    items.slice(index * size, (index + 1) * size),
  );
}
