// Runs a temporary PostgreSQL server on loopback, which tests can kill, restart, dump and replicate.

import { type ChildProcess, execFile, execFileSync, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import {
  chownSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { promisify } from 'node:util';
import pg from 'pg';
import { freePort } from '../free-ports.ts';

const startTimeoutMs = 120_000;

/** PostgreSQL refuses to run as root. */
const account =
  process.getuid?.() === 0
    ? { uid: Number(execFileSync('id', ['-u', 'nobody'])), gid: Number(execFileSync('id', ['-g', 'nobody'])) }
    : undefined;

/** Finds a program in `POSTGRES_BIN`, in Debian's newest installation, or on the PATH. */
function programPath(name: string): string {
  const debian = '/usr/lib/postgresql';
  const [newest] = existsSync(debian) ? readdirSync(debian).sort((a, b) => Number(b) - Number(a)) : [];
  const { POSTGRES_BIN: folder = newest && join(debian, newest, 'bin') } = process.env;
  return folder === undefined ? name : join(folder, name);
}

export class PostgresServer implements AsyncDisposable {
  readonly port: number;
  /** The password of the role `slipway`, which owns the test databases and is not a superuser. */
  readonly password: string;
  /** A temporary directory that the server can read. Its data is in `data/`. */
  readonly folder = mkdtempSync(join(tmpdir(), 'slipway-postgres-'));
  #process: ChildProcess | undefined;
  #databases = 0;

  private constructor(port: number, password: string) {
    this.port = port;
    this.password = password;
    if (account !== undefined) chownSync(this.folder, account.uid, account.gid);
  }

  /** Creates and starts a server. The caller disposes of it. */
  static async create(): Promise<PostgresServer> {
    const server = new PostgresServer(await freePort(), randomBytes(12).toString('hex'));
    await server.#run('initdb', ['-D', 'data', '-U', 'postgres', '-E', 'UTF8', '--no-locale', '--no-sync']);
    writeFileSync(
      join(server.folder, 'data/pg_hba.conf'),
      'local all postgres trust\nlocal replication postgres trust\nhost all +slipway 127.0.0.1/32 scram-sha-256\n',
    );
    await server.start();
    await server.sql('postgres', `create role slipway login password '${server.password}'`);
    return server;
  }

  get pid(): number | undefined {
    return this.#process?.pid;
  }

  /** Creates an empty database. */
  async createDatabase(): Promise<{ readonly name: string; readonly url: string }> {
    this.#databases += 1;
    const name = `test${this.#databases}`;
    await this.sql('postgres', `create database ${name} owner slipway`);
    return { name, url: this.url(name) };
  }

  /** Returns a value for `cluster.url`. Pass the port of a proxy to connect through it. */
  url(database: string, port = this.port): string {
    return `postgres://slipway:${this.password}@127.0.0.1:${port}/${database}`;
  }

  /** Runs a statement as the superuser. `bigint` columns are returned as strings. */
  async sql<Row extends pg.QueryResultRow>(
    database: string,
    text: string,
    values?: unknown[],
  ): Promise<Row[]> {
    const client = new pg.Client({ host: this.folder, port: this.port, user: 'postgres', database });
    client.on('error', () => {});
    await client.connect();
    try {
      return (await client.query<Row>(text, values)).rows;
    } finally {
      await client.end();
    }
  }

  /** Starts the server again after {@link kill} or {@link stop}, and waits until it accepts connections. */
  async start(): Promise<void> {
    const options = ['-D', 'data', '-h', '127.0.0.1', '-p', String(this.port), '-k', this.folder];
    const child = spawn(programPath('postgres'), [...options, '-c', 'shared_buffers=32MB'], {
      ...account,
      cwd: this.folder,
      stdio: ['ignore', 'ignore', 'pipe'],
    });
    this.#process = child;
    const stopAtExit = () => child.kill('SIGQUIT');
    process.once('exit', stopAtExit);
    child.once('exit', () => process.off('exit', stopAtExit));
    let output = '';
    child.stderr.on('data', (chunk) => {
      output = (output + chunk).slice(-4_000);
    });
    for (const deadline = Date.now() + startTimeoutMs; ; await delay(50)) {
      try {
        await this.sql('postgres', 'select');
        return;
      } catch (cause) {
        if (child.exitCode !== null || Date.now() > deadline) {
          throw new Error(`PostgreSQL did not start:\n${output}`, { cause });
        }
      }
    }
  }

  /** Kills the server and all its backends with SIGKILL. */
  kill(): Promise<void> {
    return this.#end((child) => {
      // Each backend has its own process group. Stopping the parent first keeps it from starting more.
      child.kill('SIGSTOP');
      const backends =
        readFileSync(`/proc/${child.pid}/task/${child.pid}/children`, 'utf8').match(/\d+/g) ?? [];
      for (const pid of backends) process.kill(Number(pid), 'SIGKILL');
      child.kill('SIGKILL');
    });
  }

  /** Shuts the server down cleanly. */
  stop(): Promise<void> {
    return this.#end((child) => child.kill('SIGINT'));
  }

  /** Dumps a database with pg_dump, and returns the file's path. */
  async dump(database: string, format: 'custom' | 'plain' = 'custom'): Promise<string> {
    const file = join(this.folder, `${randomBytes(6).toString('hex')}.dump`);
    await this.#run('pg_dump', [...this.#connection, `--format=${format}`, '--file', file, database]);
    return file;
  }

  /** Restores a dump with pg_restore. By default, it drops and recreates the dumped objects. */
  async restore(database: string, file: string, options = ['--clean', '--if-exists']): Promise<void> {
    for (let attempt = 1; ; attempt++) {
      try {
        await this.#run('pg_restore', [...this.#connection, ...options, '--dbname', database, file]);
        return;
      } catch (error) {
        // With --clean, PostgreSQL can abort the restore to end a deadlock with a running member.
        const isDeadlock = options.includes('--clean') && String(error).includes('deadlock detected');
        if (!isDeadlock || attempt === 3) throw error;
      }
    }
  }

  /** Starts an asynchronous standby of this server. The caller disposes of it. */
  async createStandby(): Promise<PostgresServer> {
    const standby = new PostgresServer(await freePort(), this.password);
    const options = ['-D', 'data', '--write-recovery-conf', '--checkpoint=fast', '--no-sync'];
    await standby.#run('pg_basebackup', [...this.#connection, ...options]);
    await standby.start();
    return standby;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#end((child) => child.kill('SIGQUIT'));
    rmSync(this.folder, { recursive: true, force: true });
  }

  get #connection(): string[] {
    return ['-h', this.folder, '-p', String(this.port), '-U', 'postgres'];
  }

  async #run(program: string, args: readonly string[]): Promise<void> {
    await promisify(execFile)(programPath(program), args, { ...account, cwd: this.folder });
  }

  async #end(signal: (child: ChildProcess) => void): Promise<void> {
    const child = this.#process;
    this.#process = undefined;
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) return;
    // 'close' also waits for the backends, which share the server's stderr.
    const closed = once(child, 'close');
    signal(child);
    await closed;
  }
}
