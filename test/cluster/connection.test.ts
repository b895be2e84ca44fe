// Tests connection URLs, libpq's variables and files, standbys and PgBouncer against real servers.

import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, chownSync, existsSync, mkdirSync, statSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { afterEach, beforeAll, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { DatabaseUnavailableError } from '../../services/provisioner/state/store/database-health.ts';
import { Database } from '../../services/provisioner/state/store/postgres/database.ts';
import { PostgresKeyedStore } from '../../services/provisioner/state/store/postgres/postgres-keyed.ts';
import { Secret } from '../../shared/trust/secret.ts';
import { listenAnywhere } from '../support/e2e/listen.ts';
import { claim } from '../support/keyed-store-suite.ts';
import { openTestDatabase, sharedPostgres } from '../support/postgres/fixture.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

const postgres = sharedPostgres();
let url: string;
let home: string;

beforeAll(async () => {
  ({ url } = await postgres().createDatabase());
});
beforeEach(() => {
  home = temporaryDirectory();
  vi.stubEnv('HOME', home);
});
afterEach(() => void vi.unstubAllEnvs());

async function pool(target: string, timeoutMs = 30_000): Promise<Database> {
  const database = await Database.create(new Secret(target), 'default', { connections: 1, timeoutMs });
  onTestFinished(() => database.close());
  return database;
}

/** Returns `TLS`, `plain`, or the error with which a member would exit. */
async function connect(target: string): Promise<string> {
  try {
    const database = await openTestDatabase(target);
    const [row] = await database.query('select ssl from pg_stat_ssl where pid = pg_backend_pid()');
    return row?.ssl ? 'TLS' : 'plain';
  } catch (error) {
    if (error instanceof DatabaseUnavailableError) throw error;
    return (error as Error).message;
  }
}

it.each([
  ['', 'plain'],
  ['sslmode=prefer', 'plain'],
  ['sslmode=require', 'enable TLS on the server'],
  ['sslmode=prefer&sslrootcert=system', 'does not support SSL'],
  ['sslmode=prefer&uselibpqcompat=true', 'does not support SSL'],
])('without TLS on the server, ?%s gives: %s', async (query, result) => {
  expect(await connect(`${url}?${query}`)).toContain(result);
});

/** The resolver reads this name as 127.0.0.1, but Slipway does not, so it stands for another host. */
const otherHost = '127.1';

it('refuses plain text to another host in every program, unless the URL allows it', async () => {
  const remote = url.replace('127.0.0.1', otherHost);
  const remedies = /does not support SSL.*enable TLS on the server.*sslmode=disable in cluster.url$/;
  expect(await connect(remote)).toMatch(remedies);
  await expect((await pool(remote)).query('select')).rejects.toThrow(remedies);
  expect(await connect(`${remote}?sslmode=disable`)).toBe('plain');
});

it('reads the password file, and says why it has no password', async () => {
  const { password, port } = postgres();
  const [bare, file] = [url.replace(`:${password}`, ''), join(home, '.pgpass')];
  expect(await connect(bare)).toMatch(/requires a password.*\.pgpass does not exist/);
  writeFileSync(file, 'other:*:*:*:wrong\r\n', { mode: 0o600 });
  expect(await connect(bare)).toContain(`has no line for 127.0.0.1:${port}:test1:slipway`);
  writeFileSync(file, `# a comment\r\n127.0.0.1:${port}:*:slipway:${password}\r\n`, { flag: 'a' });
  expect(await connect(bare)).toBe('plain');
  chmodSync(file, 0o644);
  expect(await connect(bare)).toContain('chmod 600');
});

it('applies the timeouts and options in the URL', async () => {
  const database = await pool(`${url}?statement_timeout=7000&lock_timeout=6000&options=-c%20work_mem%3D5MB`);
  const names = ['statement_timeout', 'lock_timeout', 'idle_in_transaction_session_timeout', 'work_mem'];
  const rows = await database.query('select current_setting(unnest($1::text[])) as value', [names]);
  expect(rows.map(({ value }) => value)).toEqual(['7s', '6s', '30s', '5MB']);
});

it("reuses a connection, even if the server's idle_session_timeout is shorter than the wait", async () => {
  const database = await pool(`${url}?options=-c%20idle_session_timeout%3D20`);
  const backend = () => database.query('select pg_backend_pid()');
  const first = await backend();
  await setTimeout(100);
  expect(await backend()).toEqual(first);
});

it('skips a silent server, and does not try it first again', async () => {
  let connections = 0;
  const silent = createServer((socket) => {
    connections += 1;
    socket.on('error', () => {}).resume();
  });
  const port = await listenAnywhere(silent, '127.0.0.1');
  const database = await pool(url.replace('@', `@127.0.0.1:${port},`), 2_000);
  await expect(database.query('select 1 / 0')).rejects.toMatchObject({ code: '22012' });
  await database.query('select');
  expect(connections).toBe(1);
});

it('never reads from a standby, and follows the primary among several hosts', async () => {
  await using standby = await postgres().createStandby();
  await expect(openTestDatabase(standby.url('test1'))).rejects.toThrow(DatabaseUnavailableError);
  await expect((await pool(standby.url('test1'))).query('select')).rejects.toThrow('it is a standby');
  const both = `${url.replace('@', `@127.0.0.1:${standby.port},`)}?target_session_attrs=read-write`;
  const database = await pool(both);
  const port = () => database.query('select inet_server_port() as port');
  expect(await port()).toEqual([{ port: postgres().port }]);
  await postgres().stop();
  try {
    await expect(openTestDatabase(both)).rejects.toThrow(/it is a standby.*ECONNREFUSED/);
    await standby.sql('postgres', 'select pg_promote()');
    expect(await port()).toEqual([{ port: standby.port }]);
  } finally {
    await postgres().start();
  }
});

it('works through PgBouncer in session mode', async ({ skip }) => {
  const program = '/usr/sbin/pgbouncer';
  skip(!existsSync(program), `${program} is not installed`);
  const { folder, password, port } = postgres();
  const settings = `listen_port = 6432\nunix_socket_dir = ${folder}\nauth_type = scram-sha-256\nauth_file = users`;
  writeFileSync(join(folder, 'users'), `"slipway" "${password}"\n`);
  writeFileSync(
    join(folder, 'ini'),
    `[databases]\ntest1 = host=127.0.0.1 port=${port}\n[pgbouncer]\n${settings}\n`,
  );
  const { uid, gid } = statSync(folder);
  const bouncer = spawn(program, ['ini'], { cwd: folder, uid, gid, stdio: 'ignore' });
  onTestFinished(async () => void (bouncer.kill('SIGKILL') && (await once(bouncer, 'exit'))));
  const pooled = `postgres://slipway:${password}@/test1?host=${folder}&port=6432`;
  await expect.poll(() => connect(pooled)).toBe('plain');
  expect(await (await pool(pooled)).query('show statement_timeout')).toEqual([{ statement_timeout: '30s' }]);
  const keyed = await PostgresKeyedStore.open(await pool(pooled));
  onTestFinished(() => keyed.close());
  expect(await keyed.put('s', 'k', 1, claim(0))).toEqual({ status: 'EXHAUSTED' });
  expect(await keyed.put('s', 'k', 1, claim(1))).toMatchObject({ status: 'OK' });
  expect(await connect(pooled.replace(password, 'wrong'))).toContain('check the user and password');
  expect(await connect(pooled.replace('test1', 'absent'))).toMatch(/no such database|authentication/);
});

describe('with a certificate for localhost from a private CA', () => {
  const path = (name: string) => join(postgres().folder, name);
  const files = (text: string) =>
    text.replace('CA', path('data/server.crt')).replace('OTHER', path('other.crt'));

  beforeAll(async () => {
    for (const name of ['data/server', 'other']) {
      const output = ['-keyout', path(`${name}.key`), '-out', path(`${name}.crt`)];
      const request = ['req', '-x509', '-newkey', 'ed25519', '-nodes', '-subj', '/CN=localhost'];
      execFileSync('openssl', [...request, ...output], { stdio: 'ignore' });
    }
    const { uid, gid } = statSync(postgres().folder);
    chownSync(path('data/server.key'), uid, gid);
    await postgres().sql('postgres', 'alter system set ssl = on');
    await postgres().stop();
    await postgres().start();
  });

  const untrusted = /certificate.*sslrootcert.*sslmode=no-verify/;
  const wrongName = /host name that is in the certificate/;

  it.each([
    ['127.0.0.1', '', {}, /^TLS$/],
    ['127.0.0.1', 'sslmode=disable', {}, /^plain$/],
    ['127.0.0.1', 'sslmode=prefer', {}, /^TLS$/],
    ['127.0.0.1', 'sslmode=no-verify', {}, /^TLS$/],
    ['127.0.0.1', 'sslmode=require&uselibpqcompat=true', {}, /^TLS$/],
    ['127.0.0.1', 'sslmode=verify-ca&sslrootcert=CA', {}, /^TLS$/],
    ['127.0.0.1', 'sslmode=verify-ca&sslrootcert=OTHER', {}, untrusted],
    ['127.0.0.1', 'sslmode=require&sslrootcert=CA', {}, wrongName],
    ['127.0.0.1', 'sslmode=verify-ca&sslrootcert=system', { SSL_CERT_FILE: 'CA' }, wrongName],
    [otherHost, '', {}, untrusted],
    [otherHost, '', { PGSSLROOTCERT: 'CA' }, wrongName],
    [otherHost, 'sslmode=no-verify', {}, /^TLS$/],
    ['localhost', 'sslrootcert=system', { SSL_CERT_FILE: 'CA' }, /^TLS$/],
    ['localhost', 'sslrootcert=system', {}, untrusted],
    ['localhost', 'sslmode=require', {}, untrusted],
    ['localhost', 'sslmode=misspelt', {}, untrusted],
    ['localhost', 'ssl=true', {}, untrusted],
    ['localhost', 'sslmode=prefer&sslrootcert=OTHER', {}, untrusted],
    ['localhost', 'sslrootcert=OTHER', { PGSSLMODE: 'disable' }, untrusted],
    ['localhost', '', { PGSSLMODE: 'verify-full', PGSSLROOTCERT: 'CA' }, /^TLS$/],
    ['localhost', '', { PGSSLMODE: 'verify-full', PGSSLROOTCERT: 'OTHER' }, untrusted],
  ])('at %s, ?%s with %j gives %s', async (host, query, env, result) => {
    for (const [name, value] of Object.entries<string>(env)) vi.stubEnv(name, files(value));
    expect(await connect(`${url.replace('127.0.0.1', host)}?${files(query)}`)).toMatch(result);
  });

  it('warns once if it connects without the files that the variables name', async () => {
    const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
    onTestFinished(() => warn.mockRestore());
    vi.stubEnv('PGSSLCERT', '/no/cert.pem');
    const target = `${url.replace('127.0.0.1', 'localhost')}?${files('sslrootcert=CA')}`;
    expect([await connect(target), await connect(target)]).toEqual(['TLS', 'TLS']);
    expect(warn.mock.calls).toEqual([[expect.stringMatching(/are ignored: .*\/no\/cert\.pem/)]]);
  });

  it('trusts ~/.postgresql/root.crt', async () => {
    mkdirSync(join(home, '.postgresql'));
    execFileSync('cp', [files('CA'), join(home, '.postgresql/root.crt')]);
    expect(await connect(`${url}?sslmode=verify-ca`)).toBe('TLS');
  });
});
