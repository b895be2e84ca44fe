// Stores node records in PostgreSQL. A member's writes skip the partitions that another member owns.

import type { Identity } from '../../../../../shared/model/identity.ts';
import type { RecordOrder, SortCursor, SortKey } from '../../../model/node-order.ts';
import type { NodeFilter, NodeRecord } from '../../../model/node-record.ts';
import { partitionOf } from '../../../model/partition.ts';
import type {
  LoadedRecords,
  LogPosition,
  NodeRecordStore,
  OwnershipCheck,
  RecordBatch,
  RecordCount,
} from '../node-record-store.ts';
import { activityOf } from '../record-activity.ts';
import type { Database, Queryable } from './database.ts';
import { lockPartitions, notOwnedByOthers } from './partition-locks.ts';
import { columnsFromText, parseRow, type RecordRow, wholeRecord } from './record-format.ts';
import { isBackfilling } from './record-side-tables.ts';

/** Keeps each statement far below the timeout, whatever the size of the fleet. */
export const perStatement = { records: 500, partitions: 16 } as const;
/** A partition of a site with 500,000 nodes has 6 MB of records. */
const partitionsPerLoad = 4;

/** The SQL expression for each value that the rows of node_columns can be sorted by. */
const sortColumns: Readonly<Record<SortKey, string>> = {
  identity: 'identity',
  state: 'state',
  stateSince: 'state_since',
  reason: "nullif(reason, '')",
  profile: 'profile',
  credentialExpiresAt: 'expires_at',
  version: 'version',
  address: 'address',
};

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
    for (const group of chunks(partitions, partitionsPerLoad)) {
      const rows = await this.#database.query<RecordRow & { partition: number | null }>(
        `select null as partition, ${wholeRecord(schema)} from ${schema}.node_records where partition = any($1)
         union all
         select partition, json_build_object('logId', log_id, 'sequence', sequence)::text, null
         from ${schema}.record_positions where partition = any($1)`,
        [group],
      );
      for (const row of rows) {
        if (row.partition === null) records.push(parseRow(row));
        else positions.set(row.partition, JSON.parse(row.record) as LogPosition);
      }
    }
    return { records, positions };
  }

  async write({ touched = [], ...given }: RecordBatch, checkOwnership?: OwnershipCheck): Promise<void> {
    const changed = [...given.records, ...touched]
      .map(({ identity }) => identity)
      .concat(given.deleted ?? []);
    const partitions = given.partitions.length > 0 ? given.partitions : changed.map(partitionOf);
    await this.#change(partitions, checkOwnership, async (transaction) => {
      const records = [...given.records];
      for (const group of chunks(touched, perStatement.records))
        records.push(...(await this.#writeActivity(transaction, group)));
      if (records.length > 0 || given.deleted?.length || given.partitions.length > 0)
        await writeRecords(transaction, this.#instance, { ...given, records });
    });
  }

  async list(filter: NodeFilter, after: string, limit: number): Promise<NodeRecord[]> {
    const { schema } = this.#database;
    const { condition, values } = toSql(filter, [after.split('\0')[0], limit]);
    const rows = await this.#database.query<RecordRow>(
      `select ${wholeRecord(schema)} from ${schema}.node_records where identity = any(array(
         select identity from ${await this.#columns(filter)} where identity > $1 and ${condition} order by identity limit $2
       )) order by identity`,
      values,
    );
    return rows.map(parseRow);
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
    const rows = await this.#database.query<RecordRow>(
      `select ${wholeRecord(schema)} from (
         select * from (
           select identity, ${sortColumns[order.key]} as value from ${await this.#columns(filter)} where ${condition} offset 0
         ) matching
         where value ${beyond} $2 or (value is null and $2 is not null) or $3::text is null
           or (value is not distinct from $2 and identity > $3)
         ${orderBy} limit $1
       ) page join ${schema}.node_records using (identity) ${orderBy}`,
      values,
    );
    return rows.map(parseRow);
  }

  async count(filter: NodeFilter): Promise<RecordCount[]> {
    const { condition, values } = toSql(filter, []);
    return await this.#database.query<RecordCount>(
      `select state, reason, count(*) from ${await this.#columns(filter)} where ${condition} group by 1, 2`,
      values,
    );
  }

  async prune(
    partitions: readonly number[],
    maxCount: number,
    checkOwnership?: OwnershipCheck,
  ): Promise<Identity[]> {
    const nodes = await this.#columns({});
    // With a limit instead of an offset, the sort keeps only the excess rows.
    const rows = await this.#database.query<{ identity: Identity }>(
      `select identity from ${nodes} left join ${this.#database.schema}.node_activity a using (identity)
       where partition = any($1) order by confirmed, coalesce(a.updated_at, nodes.updated_at)
       limit (select greatest(count(*) - $2, 0) from ${nodes} where partition = any($1))`,
      [partitions, maxCount],
    );
    const excess = rows.map(({ identity }) => identity);
    return await this.#change(excess.map(partitionOf), checkOwnership, (transaction) =>
      deleteRecords(transaction, this.#instance, excess),
    );
  }

  /** The pool belongs to the caller. */
  async close(): Promise<void> {}

  /**
   * Runs `work` so that it cannot overwrite a later write. Unlike a single statement, a transaction does not commit if it
   * arrives after its timeout. If only the commit is late, the locks keep the two writes apart.
   */
  #change<T>(
    partitions: readonly number[],
    checkOwnership: OwnershipCheck | undefined,
    work: (transaction: Queryable) => Promise<T>,
  ): Promise<T> {
    return this.#database.transaction(async (transaction) => {
      await lockPartitions(transaction, this.#instance, partitions);
      const result = await work(transaction);
      checkOwnership?.();
      return result;
    });
  }

  /** Returns the relation `nodes`, with the columns to filter and sort by. A lookup by name needs no further round trip. */
  async #columns({ identities }: NodeFilter): Promise<string> {
    const { schema } = this.#database;
    const usesText = identities !== undefined || (await isBackfilling(this.#database));
    return usesText ? `${columnsFromText(schema)} nodes` : `${schema}.node_columns nodes`;
  }

  /** Returns the records that must be written whole, because they have no row. */
  async #writeActivity(transaction: Queryable, records: readonly NodeRecord[]): Promise<NodeRecord[]> {
    const { schema } = transaction;
    const columns = 'updated_at, check_in_at, interval_ms, silence_ms';
    const values = '(a ->> 0)::float8, (a ->> 1)::float8, (a ->> 2)::float8, (a ->> 3)::float8';
    // A row has one writer, and ON CONFLICT would nearly double the WAL of an update.
    const rows = await transaction.query<{ identity: Identity }>(
      `with accepted as (
         select identity, a from unnest($2::text[], $3::smallint[], $4::jsonb[]) as touched(identity, partition, a)
         where ${notOwnedByOthers(schema)} and exists (select from ${schema}.node_records where identity = touched.identity)
       ), updated as (
         update ${schema}.node_activity set (${columns}) = (${values})
         from accepted where node_activity.identity = accepted.identity returning accepted.identity
       ), inserted as (
         insert into ${schema}.node_activity (identity, ${columns})
         select identity, ${values} from accepted where identity not in (select identity from updated))
       select identity from accepted`,
      [
        this.#instance,
        records.map(({ identity }) => identity),
        records.map(({ identity }) => partitionOf(identity)),
        records.map((record) => JSON.stringify(activityOf(record))),
      ],
    );
    const written = new Set(rows.map(({ identity }) => identity));
    return records.filter(({ identity }) => !written.has(identity));
  }
}

/** Returns the identities whose records it has deleted. */
async function deleteRecords(
  database: Queryable,
  instance: string,
  identities: readonly Identity[],
): Promise<Identity[]> {
  const { schema } = database;
  const deleted: Identity[] = [];
  for (const group of chunks(identities, perStatement.records)) {
    const rows = await database.query<{ identity: Identity }>(
      `delete from ${schema}.node_records where identity = any($2) and ${notOwnedByOthers(schema)} returning identity`,
      [instance, group],
    );
    deleted.push(...rows.map(({ identity }) => identity));
  }
  return deleted;
}

/** Writes a batch for a member. Call it in a transaction. */
export async function writeRecords(
  database: Queryable,
  instance: string,
  batch: Omit<RecordBatch, 'touched'>,
): Promise<void> {
  const { schema } = database;
  const { records, deleted = [], position, partitions } = batch;
  await deleteRecords(database, instance, deleted);
  const groups = records.length === 0 ? [[]] : chunks(records, perStatement.records);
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

/** Returns the filter's condition, and `leading` followed by the condition's parameters. */
function toSql(filter: NodeFilter, leading: readonly unknown[]): { condition: string; values: unknown[] } {
  const { states, reasons, match, labels, identities, expiresBy } = filter;
  // PostgreSQL rejects NUL in text. No record contains it, so such a value matches nothing.
  const storable = (text: string) => !text.includes('\0');
  const values = [...leading];
  if (![match ?? '', ...Object.entries(labels ?? {}).flat()].every(storable))
    return { condition: 'false', values };
  const terms = [
    ['state = any($)', states],
    ['reason = any($)', reasons?.filter(storable)],
    ['identity = any($)', identities?.filter(storable)],
    ['identity ~ $', match === undefined ? undefined : toRegularExpression(match)],
    ['labels @> $::jsonb', labels && JSON.stringify(labels)],
    [`reason <> 'NODE_RETIRED' and expires_at <= $`, expiresBy],
  ] as const;
  const present = terms.flatMap(([term, value]) =>
    value === undefined ? [] : term.replace('$', () => `$${values.push(value)}`),
  );
  return { condition: present.join(' and ') || 'true', values };
}

/** Converts a glob, whose sets have the same syntax in a regular expression. PostgreSQL matches it without backtracking. */
function toRegularExpression(glob: string): string {
  const escaped = glob.replaceAll(/[^\w*?[\]-]/g, '\\$&');
  return `^${escaped.replaceAll('*', '.*').replaceAll('?', '.')}$`;
}

/** Splits the items into groups of at most `size`. */
export function chunks<T>(items: readonly T[], size: number): T[][] {
  return Array.from({ length: Math.ceil(items.length / size) }, (_, index) =>
    items.slice(index * size, (index + 1) * size),
  );
}
