import { writeFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { inspect } from 'node:util';
import { expect, it } from 'vitest';
import { temporaryDirectory } from '../../../test/support/temporary-directory.ts';
import { loadProvisionerConfig } from '../config.ts';
import { tlsModeOf } from '../state/store/postgres/tls-mode.ts';
import { describeUrl, parametersOf, serversOf } from '../state/store/postgres/url.ts';

const url = 'postgres://slipway:hunter2@db.example.net/slipway';

function load(settings: Readonly<Record<string, unknown>>, urlFile: string | Buffer = '', env = {}) {
  const folder = temporaryDirectory();
  const file = join(folder, 'provisioner.yaml');
  writeFileSync(
    file,
    JSON.stringify({
      discovery: 'd:1',
      helper: 'true',
      tls: { mode: 'insecure' },
      features: { jwt: false },
      ...settings,
    }),
    { mode: 0o600 },
  );
  writeFileSync(join(folder, 'url'), urlFile);
  return loadProvisionerConfig({ file, env });
}

it('accepts leader_election with a URL, names the member after the host, and hides the URL', () => {
  const { config } = load({ leader_election: true, cluster: { url } });
  expect([config.member?.name, config.member?.url.reveal()]).toEqual([hostname(), url]);
  expect(inspect(config, { depth: null }) + JSON.stringify(config)).not.toContain('hunter2');
});

it.each(['utf8', 'utf16le'] as const)('reads the URL from a %s file with a BOM and CRLF', (encoding) => {
  const { config } = load({ cluster: { url_file: 'url' } }, Buffer.from(`\ufeff${url}\r\n`, encoding));
  expect(config.member?.url.reveal()).toBe(url);
});

it('follows a new password in url_file, but not an invalid file or another database', () => {
  const { cluster, member } = load({ cluster: { url_file: 'url' } }, url).config;
  const rotated = url.replace('hunter2', 'hunter3');
  for (const content of [rotated, '', url.replace('db.', 'other.')]) {
    writeFileSync(cluster.url_file ?? '', content);
    expect(member?.url.reveal()).toBe(rotated);
  }
  expect(inspect(member, { depth: null }) + JSON.stringify(member)).not.toContain('hunter');
});

it.each([
  [url, 'db.example.net:5432/slipway'],
  ['postgresql://u:hun%40ter%2F2@[::1]:6432/db?sslmode=verify-full', '[::1]:6432/db'],
  ['postgres://u:hunter2@/db?host=/run/postgresql', '/run/postgresql:5432/db'],
  ['postgres://u@x:hunter2@a,[::1]:6432/db', 'a:5432,[::1]:6432/db'],
  ['postgres://u:hunter2@?host=a,b&port=1&dbname=db', 'a:1,b:1/db'],
  ['postgres://%2Frun%2Fpostgresql/db', '/run/postgresql:5432/db'],
  ['postgres://db/x?user=a@b&password=hunter2', 'db:5432/x'],
])('accepts %s and describes it without the password', (given, described) => {
  expect(describeUrl(load({ cluster: { url: given } }).config.member?.url.reveal() ?? '')).toBe(described);
});

it.each([
  [{ url: 'mysql://u:hunter2@db/x' }, 'another beginning'],
  [{ url: 'host=db password=hunter2' }, 'the keyword=value form is not supported'],
  [{ url: 'postgres://u:12/hunter2@db/x' }, 'percent-encode'],
  [{ url: 'postgres://u:12/a=hunter2@db/x' }, 'percent-encode'],
  [{ url: 'postgres://u:12?hunter2@db/x' }, 'percent-encode'],
  [{ url: 'postgres://u:hunter2#@db/x' }, 'percent-encode'],
  [{ url: 'postgres://u:hunter2%@db/x' }, 'percent-encode'],
  [{ url: 'postgres://u:hunter2@a,b/x?port=1,2,3' }, '3 ports for 2 hosts'],
  [{ url: 'postgres://u:hunter2@a:65536/x' }, 'from 1 to 65535'],
  [{ url: `${url}\n${url}` }, 'line break'],
  [{ url, url_file: 'url' }, 'got both'],
  [{ url_file: url }, 'got a URL'],
  [{ url_file: 'url' }, 'the file is empty'],
  [{ url_file: 'absent' }, 'cannot be read'],
  [{ url: `${url}?sslrootcert=/no/ca.pem` }, 'sslrootcert /no/ca.pem: ENOENT'],
  [{ url: `${url}?sslkey=/dev/zero` }, 'is not a regular file'],
  [{ url, advertise: '0.0.0.0' }, 'wildcard'],
  [{ url, advertise: '[::]:7420' }, 'wildcard'],
  [{ url, advertise: 'a b' }, 'cluster.advertise'],
  [{ url, name: 'a b' }, 'cluster.name'],
  [{ url: 'postgres://u@db/x&password=hunter2' }, 'start the parameters with ?'],
  [url, 'expected a map'],
  [`url:postgres://u:hunter2${'x'.repeat(60)}@db/x`, 'expected a map'],
  [{ [`url:${url}`]: null }, 'unknown setting'],
  [{ advertise: url }, 'cluster.advertise'],
  [{ url_file: 'host=db password=hunter2' }, 'cannot be read'],
])('rejects %j without printing the password', (cluster, why) => {
  expect(() => load({ cluster })).toThrow(why);
  expect(() => load({ cluster })).not.toThrow('hunter2');
  expect(() => load({ cluster })).toThrow(
    expect.toSatisfy((error) => !JSON.stringify(error).includes('hunter2')),
  );
});

it.each([
  ['db.example.net/x', {}, ['verify-full']],
  ['10.0.0.1,[fd00::1],0.0.0.0/x', {}, ['verify-full', 'verify-full', 'verify-full']],
  ['127.0.0.1.example.net,localhost.example.net/x', {}, ['verify-full', 'verify-full']],
  ['LocalHost,127.0.0.2,[::1],[::ffff:127.0.0.1]/x', {}, ['prefer', 'prefer', 'prefer', 'prefer']],
  ['localhost,db,%2Frun/x', {}, ['prefer', 'verify-full', 'disable']],
  ['localhost/x?host=db', {}, ['verify-full']],
  ['db/x?hostaddr=127.0.0.1', {}, ['verify-full']],
  ['/x', {}, ['prefer']],
  ['/x', { PGHOST: 'db' }, ['verify-full']],
  ['db/x?sslmode=&ssl=maybe&uselibpqcompat=true', { PGSSLMODE: 'Disable' }, ['verify-full']],
  ['db/x', { PGSSLROOTCERT: 'ca.pem' }, ['verify-full']],
  ['db/x?sslmode=prefer', {}, ['prefer']],
  ['db/x?ssl=false', {}, ['disable']],
  ['db/x', { PGSSLMODE: 'no-verify' }, ['no-verify']],
])('connects to postgres://%s with %j in the modes %j', (rest, env, modes) => {
  const given = `postgres://${rest}`;
  expect(serversOf(parametersOf(given, env)).map((server) => tlsModeOf(server, given, env))).toEqual(modes);
});

it('warns about cluster settings without a URL', () => {
  expect(load({ cluster: { name: 'a' } }).warnings).toContain(
    'cluster.name has no effect: cluster.url is not set',
  );
});

const urlWarnings = (query: string, env: object) =>
  load({ cluster: { url: `${url}?${query}` } }, '', env).warnings.filter((text) =>
    text.startsWith('cluster.url'),
  );

it.each([
  ['ssl_mode=verify-full', {}, 'ssl_mode is ignored; did you mean sslmode?'],
  ['channel_binding=require', {}, 'channel_binding is not supported'],
  ['sslmode=verify_full', {}, 'using require'],
  ['sslmode=prefer', {}, 'does not verify the server'],
  ['sslmode=prefer&sslrootcert=system', {}, 'overridden'],
  ['sslmode=disable&ssl=true', {}, 'ssl is ignored'],
  ['target_session_attrs=standby', {}, 'always uses the primary'],
  ['lock_timeout=5s', {}, 'read as milliseconds'],
  ['dbname=other', {}, 'dbname is ignored'],
  ['password=a&hunter2', {}, 'write & in a password as %26'],
  ['password=hunter2+', {}, 'read as a space'],
  ['', { PGSERVICE: 'a' }, 'PGSERVICE is not supported'],
  ['', { PGSSLMODE: 'Require' }, 'PGSSLMODE is not one of'],
  ['sslmode=require', { PGSSLROOTCERT: '/no/ca.pem' }, '/no/ca.pem: ENOENT'],
])('warns about ?%s with %j', (query, env, warning) => {
  const warnings = urlWarnings(query, env);
  expect(warnings).toEqual([expect.stringContaining(warning)]);
  expect(warnings.join()).not.toContain('hunter2');
});

it('does not warn about parameters that it honours', () => {
  const query = 'sslmode=verify-full&sslrootcert=system&target_session_attrs=read-write&gssencmode=disable';
  expect(urlWarnings(query, { PGSSLMODE: 'disable', PGDATA: '/srv' })).toEqual([]);
});

it('warns that a webhook does not use the proxy in the environment', () => {
  const webhooks = [{ name: 'cmdb', url: 'https://cmdb.example.net/', secret_file: 'url' }];
  expect(load({ webhooks }, '', { HTTPS_PROXY: 'http://proxy:3128' }).warnings).toContain(
    'HTTPS_PROXY is ignored: the webhook cmdb connects directly',
  );
});
