// Stores the webhook cursors in PostgreSQL.

import type { WebhookCursor } from '../../../model/webhook.ts';
import type { ClaimedCursor, WebhookStore } from '../webhook-store.ts';
import type { Queryable } from './database.ts';

export class PostgresWebhookStore implements WebhookStore {
  readonly #database: Queryable;
  readonly #table: string;

  constructor(database: Queryable) {
    this.#database = database;
    this.#table = `${database.schema}.webhook_cursors`;
  }

  async list(): Promise<ReadonlyMap<string, WebhookCursor>> {
    const rows = await this.#database.query<{ name: string; cursor: WebhookCursor }>(
      `select name, cursor from ${this.#table}`,
    );
    return new Map(rows.map(({ name, cursor }) => [name, cursor]));
  }

  async create(names: readonly string[], initial: WebhookCursor): Promise<void> {
    // A fixed order prevents a deadlock between members that start together.
    await this.#database.query(
      `insert into ${this.#table} (name, cursor) select unnest($1::text[]), $2 on conflict do nothing`,
      [names.toSorted(), JSON.stringify(initial)],
    );
  }

  async claim(name: string, initial: WebhookCursor): Promise<ClaimedCursor> {
    const [claimed] = await this.#database.query<ClaimedCursor>(
      `insert into ${this.#table} (name, cursor) values ($1, $2)
       on conflict (name) do update set epoch = default returning epoch, cursor`,
      [name, JSON.stringify(initial)],
    );
    if (claimed === undefined) throw new Error('the upsert returned no row');
    return claimed;
  }

  async save(name: string, { epoch, cursor }: ClaimedCursor): Promise<boolean> {
    const rows = await this.#database.query(
      `update ${this.#table} set cursor = $3 where name = $1 and epoch = $2 returning name`,
      [name, epoch, JSON.stringify(cursor)],
    );
    return rows.length > 0;
  }
}
