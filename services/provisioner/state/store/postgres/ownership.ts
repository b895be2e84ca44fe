// The PostgreSQL ownership store. Leases expire by the database's clock.

import type { ClusterView, Member, MemberInfo } from '../../../model/member.ts';
import {
  type Heartbeat,
  interruptionFraction,
  type OwnershipStore,
  type SilentMember,
} from '../ownership-store.ts';
import type { Database } from './database.ts';

interface StoredView {
  readonly members: readonly Member[];
  readonly owners: readonly (readonly [name: string, partitions: readonly number[]])[];
}

/** A slow heartbeat must be able to succeed, so that its member can lengthen the lease. */
const minTimeoutMs = 5_000;
/** The heartbeat function takes a retention for DOWN members, but they must stay until they return or are forgotten. */
const downRetention = '1000 years';

/** Receives, after each heartbeat, the members that are down and the processes whose rows the heartbeat removed. */
type SilenceListener = (members: readonly SilentMember[]) => void;

export class PostgresOwnershipStore implements OwnershipStore {
  readonly isShared = true;
  readonly #db: Database;
  readonly #onSilent: SilenceListener;

  private constructor(db: Database, onSilent: SilenceListener) {
    this.#db = db;
    this.#onSilent = onSilent;
  }

  /** Opens the store with a connection of its own, so that heartbeats never queue behind other statements. */
  static async open(
    database: Database,
    leaseMs: number,
    onSilent: SilenceListener = () => {},
  ): Promise<PostgresOwnershipStore> {
    const timeoutMs = Math.max(Math.round(leaseMs * interruptionFraction), minTimeoutMs);
    return new PostgresOwnershipStore(await database.separatePool({ connections: 1, timeoutMs }), onSilent);
  }

  async heartbeat({ member, state, sequence, leaseMs, claim, release }: Heartbeat): Promise<ClusterView> {
    const { name, instance, address, version, peerToken } = member;
    const intervals = [leaseMs, leaseMs * interruptionFraction].map((ms) => `${ms} ms`);
    // The subquery reads the statement's snapshot, so it returns rows as they were before the heartbeat.
    const rows = await this.#db.query<{ view: StoredView; removable: SilentMember[] | null }>(
      `select ${this.#db.schema}.heartbeat($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12) as view,
         (select json_agg(json_build_object('name', name, 'instance', instance, 'sequence', sequence))
          from ${this.#db.schema}.members where name = $1) as removable`,
      [
        name,
        instance,
        address,
        version,
        peerToken,
        state,
        sequence,
        ...intervals,
        downRetention,
        claim,
        release,
      ],
    );
    const { members = [], owners = [] } = rows[0]?.view ?? {};
    const removed = rows[0]?.removable?.filter(
      (old) => !members.some((now) => now.instance === old.instance),
    );
    this.#onSilent([...(removed ?? []), ...members.filter((each) => each.state === 'DOWN')]);
    const pairs = owners.flatMap(([owner, owned]) => owned.map((partition) => [partition, owner] as const));
    return { members, owners: new Map(pairs) };
  }

  async leave({ name, instance }: MemberInfo): Promise<void> {
    await this.#db.query(`select ${this.#db.schema}.leave($1, $2)`, [name, instance]);
  }

  async forget(name: string): Promise<boolean> {
    const text = `delete from ${this.#db.schema}.members where name = $1 and state = 'DOWN' returning true`;
    return (await this.#db.query(text, [name])).length > 0;
  }

  close(): Promise<void> {
    return this.#db.close();
  }
}
