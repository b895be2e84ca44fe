// The PostgreSQL ownership store. Leases expire by the database's clock.

import type { ClusterView, Member, MemberInfo } from '../../model/member.js';
import {
  downRetentionMs,
  type Heartbeat,
  interruptionFraction,
  type OwnershipStore,
} from '../ownership-store.js';
import type { Database } from './database.js';

interface StoredView {
  readonly members: readonly Member[];
  readonly owners: readonly (readonly [name: string, partitions: readonly number[]])[];
}

export class PostgresOwnershipStore implements OwnershipStore {
  readonly isShared = true;
  readonly #db: Database;

  private constructor(db: Database) {
    this.#db = db;
  }

  /** Opens the store with a connection of its own, so that heartbeats never queue behind other statements. */
  static async open(database: Database, leaseMs: number): Promise<PostgresOwnershipStore> {
    const timeoutMs = Math.round(leaseMs * interruptionFraction);
    return new PostgresOwnershipStore(await database.separatePool({ connections: 1, timeoutMs }));
  }

  async heartbeat({ member, state, sequence, leaseMs, claim, release }: Heartbeat): Promise<ClusterView> {
    const { name, instance, address, version, peerToken } = member;
    const intervals = [leaseMs, leaseMs * interruptionFraction, downRetentionMs].map((ms) => `${ms} ms`);
    const rows = await this.#db.query<{ view: StoredView }>(
      `select ${this.#db.schema}.heartbeat($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12) as view`,
      [name, instance, address, version, peerToken, state, sequence, ...intervals, claim, release],
    );
    const { members = [], owners = [] } = rows[0]?.view ?? {};
    const pairs = owners.flatMap(([owner, owned]) => owned.map((partition) => [partition, owner] as const));
    return { members, owners: new Map(pairs) };
  }

  async leave({ name, instance }: MemberInfo): Promise<void> {
    await this.#db.query(`select ${this.#db.schema}.leave($1, $2)`, [name, instance]);
  }

  close(): Promise<void> {
    return this.#db.close();
  }
}
