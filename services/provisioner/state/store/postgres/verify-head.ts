// Decides whether the event log may keep its ID after a server restart, failover or restore, and gives it a new ID if
// sequence numbers could be reused.

import { randomUUID } from 'node:crypto';
import type { Logger } from '../../../../../shared/telemetry/logger.ts';
import type { LogHead } from '../shared-log-store.ts';
import { type Database, DatabaseError } from './database.ts';

export interface VerifiedHead extends LogHead {
  /** Increases with each new log ID. */
  readonly generation: number;
}

/** The furthest position that this member has seen. A high-water mark file has only the ID and the number. */
export type SeenHead = Pick<VerifiedHead, 'logId' | 'last'> & Partial<VerifiedHead>;

export interface VerifyOptions {
  readonly synchronousFailover: boolean;
  readonly log: Pick<Logger, 'warn'>;
}

interface Evidence extends VerifiedHead {
  readonly restored: boolean;
  readonly otherSystem: boolean;
  readonly otherTimeline: boolean;
  readonly containsSeen: boolean;
}

/**
 * Marks the head as verified on the current server, and returns it.
 *
 * @throws DatabaseError
 */
export async function verifyHead(
  database: Database,
  seen: SeenHead | undefined,
  { synchronousFailover, log }: VerifyOptions,
): Promise<VerifiedHead> {
  const { schema, address } = database;
  const { head, why } = await database.transaction(async (transaction) => {
    await transaction.query(`select from ${schema}.log_head for update`);
    const [found] = await transaction.query<Evidence>(
      `select log_id as "logId", generation, removed, last, last_at as "lastAt",
              h.xmin <> written_by as restored, h.system_id <> s.system_id as "otherSystem",
              h.timeline <> s.timeline as "otherTimeline", ${schema}.log_contains($1, $2) as "containsSeen"
       from ${schema}.log_head h, ${schema}.server_identity s`,
      [seen?.last ?? 0, seen?.lastAt ?? null],
    );
    if (found === undefined) {
      const message = `PostgreSQL at ${address}: ${schema}.log_head is empty; a restore may be in progress`;
      throw new DatabaseError(message, undefined);
    }
    const why = reasonToReplace(found, seen, synchronousFailover);
    const { removed, last, lastAt } = found;
    const logId = why === undefined ? found.logId : randomUUID();
    const generation =
      why === undefined ? found.generation : Math.max(found.generation, seen?.generation ?? 0) + 1;
    await transaction.query(
      `update ${schema}.log_head set log_id = $1, generation = $2, written_by = default, server_started = default,
              system_id = s.system_id, timeline = s.timeline
       from ${schema}.server_identity s`,
      [logId, generation],
    );
    // Subscribers must not see an ID that a crash could undo.
    await transaction.query(
      `select set_config('synchronous_commit', 'on', true) where current_setting('synchronous_commit') = 'off'`,
    );
    return { head: { logId, generation, removed, last, lastAt }, why };
  });
  if (why !== undefined) {
    log.warn(
      { event: 'event_log_replaced', why, last: head.last, log_id: head.logId },
      'the event log may have lost events and continues under a new ID; subscribers receive LOG_REPLACED',
    );
  }
  return head;
}

/** Returns the log's ID without a write. Undefined if the head was last verified on another server. @throws DatabaseError */
export async function readVerifiedLogId(database: Database): Promise<string | undefined> {
  const { schema } = database;
  const [head] = await database.query<Pick<VerifiedHead, 'logId'>>(
    `select log_id as "logId" from ${schema}.log_head h, ${schema}.server_identity s
     where h.xmin = written_by and h.system_id = s.system_id and h.timeline = s.timeline`,
  );
  return head?.logId;
}

function reasonToReplace(
  found: Evidence,
  seen: SeenHead | undefined,
  synchronousFailover: boolean,
): string | undefined {
  if (found.restored || found.otherSystem)
    return 'the database was restored from a dump or moved to another server';
  if (found.otherTimeline && !synchronousFailover) return 'a standby or a backup was promoted';
  const isBehind =
    found.logId === seen?.logId ? !found.containsSeen : found.generation < (seen?.generation ?? 0);
  return isBehind ? 'the database lacks events that this member has seen' : undefined;
}
