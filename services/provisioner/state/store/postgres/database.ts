// A pool of PostgreSQL connections for one site, with timeouts and errors that are safe to log.

import { createHash } from 'node:crypto';
import type { ClientConfig, Pool, PoolClient, QueryConfig, QueryResultRow } from 'pg';
import type { Secret } from '../../../../../shared/trust/secret.ts';
import { StoreError } from '../log-store.ts';
import { Connection } from './connection.ts';
import { verificationAdvice } from './tls-mode.ts';
import { describeUrl } from './url.ts';

const networkCodes =
  /^(ECONN\w+|E(HOST|NET)\w+|EADDRNOTAVAIL|ETIMEDOUT|EPIPE|ENOTFOUND|EAI_AGAIN|CERT_NOT_YET_VALID)$/;
/**
 * SQLSTATE classes: 08 connection lost, 25 read-only or idle for too long, 40 deadlock, 53 out of connections, memory or
 * disk, 55 locked or closed to connections, 57 timeout, shutdown or startup.
 */
const transientStates = /^(08|25|40|53|55|57)...$/;
/** PgBouncer gives all its errors the SQLSTATE 08P01, including these permanent ones. */
const poolerRefusals =
  /authentication|no such|not allowed|login rejected|unsupported|SSL required|does not exist/i;

/** A statement failed, or its result is unknown. The message never contains the password. */
export class DatabaseError extends StoreError {
  /** The SQLSTATE if the server rejected the statement, or a system error code such as ECONNREFUSED. */
  readonly code: string | undefined;

  constructor(message: string, code: string | undefined) {
    super(message);
    this.code = code;
  }

  /** True if a later attempt may succeed without a change of settings. */
  get isTransient(): boolean {
    // The driver's own timeouts and disconnections have no code.
    if (this.code === undefined)
      return /timeout|terminated|error establishing|restore may be/i.test(this.message);
    if (this.code === '08P01') return !poolerRefusals.test(this.message);
    // A Unix socket is missing while its server is down.
    return (
      networkCodes.test(this.code) ||
      transientStates.test(this.code) ||
      this.message.includes('connect ENOENT')
    );
  }
}

export interface Queryable {
  /** The site's schema. Qualify every table with it: `${db.schema}.events`. */
  readonly schema: string;
  /**
   * Runs a statement and returns its rows. Pass all data in `values`. `bigint` columns are returned as numbers.
   *
   * @throws DatabaseError; after a timeout or a lost connection, the statement may still have been committed
   */
  query<Row extends QueryResultRow>(text: string, values?: readonly unknown[]): Promise<Row[]>;
}

export interface PoolLimits {
  readonly connections: number;
  /** The time limit for getting a connection to each server, and separately for each statement. */
  readonly timeoutMs: number;
}

/**
 * A connection attempt to one database server, or a statement.
 * @limit store It is treated as an outage, and retried.
 */
export const defaultTimeoutMs = 5_000;

const defaultLimits: PoolLimits = { connections: 8, timeoutMs: defaultTimeoutMs };
const int8 = 20;

/** Returns the name of a site's schema. It needs no quoting, and differs for sites that differ only in case. */
export function schemaOf(site: string): string {
  if (/^[a-z0-9]{1,40}$/.test(site)) return `slipway_${site}`;
  const readable = site.toLowerCase().replace(/[^a-z0-9]/g, '_');
  return `slipway_${readable.slice(0, 36)}_${createHash('sha256').update(site).digest('hex').slice(0, 16)}`;
}

export class Database implements Queryable {
  readonly schema: string;
  /** `host:port/database`, for messages. */
  readonly address: string;
  readonly #url: Secret;
  readonly #site: string;
  readonly #pool: Pool;
  readonly #primary: { index: number };
  #closing: Promise<void> | undefined;

  private constructor(url: Secret, site: string, pool: Pool, primary: { index: number }) {
    this.schema = schemaOf(site);
    this.address = describeUrl(url.reveal(), process.env);
    this.#url = url;
    this.#site = site;
    this.#pool = pool;
    this.#primary = primary;
  }

  /** Loads the driver and creates a pool. Connections are opened on demand. */
  static async create(
    url: Secret,
    site: string,
    limits = defaultLimits,
    primary = { index: 0 },
  ): Promise<Database> {
    const { default: pg } = await import('pg');
    const types = new pg.TypeOverrides();
    types.setTypeParser(int8, Number);
    const newClient = (config: ClientConfig) => new pg.Client({ ...config, types });
    const settings = { url, env: process.env, timeoutMs: limits.timeoutMs, primary, newClient };
    const pool = new pg.Pool({
      Client: Connection.bind(null, settings) as unknown as typeof pg.Client,
      max: limits.connections,
      connectionTimeoutMillis: limits.timeoutMs,
      idleTimeoutMillis: 60_000,
    });
    // An unhandled 'error' event would end the process. The pool discards the connection, and queries report the error.
    pool.on('error', () => {});
    pool.on('connect', (client) => client.on('error', () => {}));
    return new Database(url, site, pool, primary);
  }

  /** Creates another pool for the same site, for statements that must not queue behind others. The caller closes it. */
  separatePool(limits: PoolLimits): Promise<Database> {
    return Database.create(this.#url, this.#site, limits, this.#primary);
  }

  query<Row extends QueryResultRow>(text: string, values?: readonly unknown[]): Promise<Row[]> {
    return this.#withClient((client) => this.#run<Row>(client, { text, values: values as unknown[] }));
  }

  /**
   * Runs `work` in a transaction. Prefer a single statement: a client that freezes in a transaction blocks other
   * members until the timeout, or until its connection closes if it freezes within a statement.
   */
  transaction<T>(work: (transaction: Queryable) => Promise<T>): Promise<T> {
    return this.#withClient(async (client) => {
      await this.#run(client, { text: 'begin isolation level read committed' });
      const result = await work({
        schema: this.schema,
        query: (text, values) => this.#run(client, { text, values: values as unknown[] }),
      });
      await this.#run(client, { text: 'commit' });
      return result;
    });
  }

  /** Waits for running statements, and closes the connections. */
  close(): Promise<void> {
    this.#closing ??= this.#pool.end();
    return this.#closing;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #withClient<T>(use: (client: PoolClient) => Promise<T>): Promise<T> {
    let client: PoolClient;
    try {
      client = await this.#pool.connect();
    } catch (error) {
      throw this.#translate(error);
    }
    try {
      const result = await use(client);
      client.release();
      return result;
    } catch (error) {
      // Discarding the connection rolls back its transaction, and reaches the new primary after a failover.
      client.release(true);
      throw error;
    }
  }

  async #run<Row extends QueryResultRow>(client: PoolClient, query: QueryConfig): Promise<Row[]> {
    try {
      return (await client.query<Row>(query)).rows;
    } catch (error) {
      throw this.#translate(error);
    }
  }

  /** Omits the cause, because the driver's errors can refer to the connection and its password. */
  #translate(error: unknown): DatabaseError {
    const failures: NodeJS.ErrnoException[] = error instanceof AggregateError ? error.errors : [error];
    // If one of several servers may come back as the primary, the failure is transient.
    const decisive =
      failures.find(({ message, code }) => new DatabaseError(message, code).isTransient) ?? failures[0];
    const advice = new Set(failures.flatMap((failure) => verificationAdvice(failure) ?? []));
    const causes = [...failures.map(({ message }) => message), ...advice].join('; ');
    return new DatabaseError(`PostgreSQL at ${this.address}: ${causes}`, decisive?.code);
  }
}
