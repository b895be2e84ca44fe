// A pooled connection to the primary among the servers of a connection URL.

import { EventEmitter } from 'node:events';
import { userInfo } from 'node:os';
import type { Client, ClientConfig, QueryConfig, QueryResult } from 'pg';
import { expandHome } from '../../../../../shared/files/home.ts';
import type { Secret } from '../../../../../shared/trust/secret.ts';
import { passwordFromFile } from './password-file.ts';
import { type TlsAttempt, tlsAttempts } from './tls-mode.ts';
import { describeServer, parametersOf, type Server, serversOf, type UrlParameters } from './url.ts';

export interface ConnectionSettings {
  /** Each connection rereads the URL and the files that it names. */
  readonly url: Secret;
  readonly env: NodeJS.ProcessEnv;
  /** The time limit for connecting to each server, and for each statement. */
  readonly timeoutMs: number;
  /** The index of the server to try first, which is the last that worked. A site's pools share it. */
  readonly primary: { index: number };
  newClient(config: ClientConfig): Client;
}

type Failure = NodeJS.ErrnoException;

/** The SQLSTATE of a write to a read-only server. */
const readOnlyCode = '25006';

let hasWarned = false;

/** The warning is logged as `process_warning`. */
function warnAboutIgnoredFiles({ message }: Failure): void {
  if (hasWarned) return;
  hasWarned = true;
  process.emitWarning(
    `the TLS files from PGSSL variables or ~/.postgresql do not work for the database, and are ignored: ${message}; to require them, name them in the URL`,
  );
}

/** Implements the part of the driver's client that its pool uses, because that client can try only one server. */
export class Connection extends EventEmitter {
  /** The pool keeps a released client only if this is true. */
  _queryable = false;
  readonly #settings: ConnectionSettings;
  #client: Client | undefined;

  constructor(settings: ConnectionSettings) {
    super();
    this.#settings = settings;
  }

  /** Fails with an AggregateError that has one error for each server. */
  connect(done: (error?: unknown) => void): void {
    this.#findPrimary().then(() => done(), done);
  }

  /** Keeps the pool from applying one time limit to all servers together. */
  isConnected(): boolean {
    return true;
  }

  query(query: QueryConfig): Promise<QueryResult> | undefined {
    return this.#client?.query(query);
  }

  end(done: () => void): void {
    this.#client?.end().then(done, done);
  }

  async #findPrimary(): Promise<void> {
    const { env, primary } = this.#settings;
    const url = this.#settings.url.reveal();
    const parameters = parametersOf(url, env);
    const servers = [...serversOf(parameters).entries()];
    const failures: Error[] = [];
    for (const [index, server] of [...servers.slice(primary.index), ...servers.slice(0, primary.index)]) {
      try {
        this.#client = await this.#connectTo(server, parameters, tlsAttempts(server, url, env));
        this._queryable = true;
        this.#client.on('error', (error) => {
          this._queryable = false;
          this.emit('error', error);
        });
        primary.index = index;
        return;
      } catch (error) {
        const { message, code } = error as Failure;
        const prefix = servers.length > 1 ? `${describeServer(server)}: ` : '';
        failures.push(Object.assign(new Error(prefix + message), { code }));
      }
    }
    throw new AggregateError(failures);
  }

  async #connectTo(server: Server, parameters: UrlParameters, attempts: TlsAttempt[]): Promise<Client> {
    const deadline = AbortSignal.timeout(this.#settings.timeoutMs);
    const failures: Failure[] = [];
    for (const attempt of attempts) {
      let client: Client | undefined;
      const destroy = () => client?.connection.stream.destroy();
      deadline.addEventListener('abort', destroy);
      try {
        client = this.#settings.newClient(this.#configFor(server, parameters, attempt()));
        // An unhandled 'error' event would end the process.
        client.on('error', () => {});
        await client.connect();
        await this.#prepare(client, parameters);
        if (client.ssl && failures[0] !== undefined) warnAboutIgnoredFiles(failures[0]);
        return client;
      } catch (error) {
        destroy();
        if (deadline.aborted) throw new Error('Connection terminated due to connection timeout');
        const failure: Failure = error instanceof AggregateError ? error.errors[0] : error;
        // Another TLS setting cannot help if the server is unreachable, overloaded, starting or read-only.
        if (/^(connect|getaddrinfo)$/.test(failure.syscall ?? '')) throw failure;
        if (/^(25|5\d)...$/.test(failure.code ?? '')) throw failure;
        failures.push(failure);
      } finally {
        deadline.removeEventListener('abort', destroy);
      }
    }
    // If the server has no TLS, the plain attempt gives the real cause.
    throw failures.find(({ message }) => !message.includes('not support SSL')) ?? failures[0];
  }

  #configFor(server: Server, parameters: UrlParameters, ssl: ReturnType<TlsAttempt>): ClientConfig {
    const { env, timeoutMs } = this.#settings;
    const {
      user = env.USER || userInfo().username,
      dbname: database = user,
      password,
      passfile,
    } = parameters;
    return {
      ...server,
      user,
      database,
      password:
        password ??
        (() => passwordFromFile(passfile ?? expandHome('~/.pgpass', env), server, database, user)),
      ssl,
      sslnegotiation: ssl && parameters.sslnegotiation === 'direct' ? 'direct' : 'postgres',
      options: parameters.options,
      application_name: parameters.application_name ?? parameters.fallback_application_name ?? 'slipway',
      // The server's timeout does not help if the server is unreachable.
      query_timeout: Number(parameters.query_timeout ?? timeoutMs + 500),
      keepAlive: true,
    };
  }

  /** Sets the timeouts, which PgBouncer rejects as startup parameters. Rejects a standby, whose data may be stale. */
  async #prepare(client: Client, parameters: UrlParameters): Promise<void> {
    const limit = String(this.#settings.timeoutMs);
    const timeouts = [
      parameters.statement_timeout ?? limit,
      // A frozen client must not keep its locks.
      parameters.idle_in_transaction_session_timeout ?? limit,
      parameters.lock_timeout,
    ];
    // The pool closes idle connections. A role's shorter limit would make a slow member reconnect all the time.
    const { rows } = await client.query<{ standby: boolean; read_only: boolean }>(
      `select pg_is_in_recovery() as standby, current_setting('transaction_read_only')::boolean as read_only,
              set_config('statement_timeout', $1, false), set_config('idle_in_transaction_session_timeout', $2, false),
              set_config('lock_timeout', coalesce($3, current_setting('lock_timeout')), false),
              case when current_setting('idle_session_timeout', true) <> '0'
                then set_config('idle_session_timeout', '0', false) end`,
      timeouts.map((ms) => ms && Number.parseInt(ms, 10)),
    );
    const refuse = (why: string) => Object.assign(new Error(why), { code: readOnlyCode });
    if (rows[0]?.standby) throw refuse('it is a standby, which is read-only and may be out of date');
    if (rows[0]?.read_only && serversOf(parameters).length > 1) throw refuse('it is read-only');
  }
}
