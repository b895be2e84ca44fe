import { execFileSync, spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { appendFileSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { get } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, test } from 'vitest';
import { Canary, findLeaks, type Source } from '../secrets/leak-detection.ts';
import { example, PATH, startExample } from './example-site.ts';
import { Service, slipway, timeoutMs } from './site.ts';

const balancer = 'lb-1.example.net';
const wait = { timeout: timeoutMs, interval: 200 };

test('the example passes the strict check without its secrets', async () => {
  expect(await slipway(['profiles', 'check', '--strict', join(example, 'profiles.yaml')])).toMatchObject({
    code: 0,
  });
});

test('the example serves through its balancer and database, and leaks no secret', {
  timeout: 400_000,
}, async ({ skip }) => {
  for (const program of ['haproxy', 'nginx', 'openssl', 'pgrep', 'psql', 'ssh-keygen'])
    skip(
      spawnSync('sh', ['-c', `command -v ${program}`], { env: { PATH } }).status !== 0,
      `${program} is not on the PATH`,
    );
  const planted = [1, 2, 3].map(() => randomBytes(16).toString('hex'));
  const [db = '', stats = '', nextStats = ''] = planted.map((each) => `${each}' "$#\\x`);
  const { site, agents, ports, write, onNode } = await startExample({
    db_password: db,
    stats_password: stats,
  });
  const sources: Source[] = [];
  const run = async (...args: string[]) => {
    const { code, stdout, stderr } = await site.operator(...args);
    sources.push({ name: args.join(' '), content: stdout + stderr });
    return { code, stdout };
  };
  const read = (path: string) => readFileSync(onNode('lb-1', path), 'utf8');
  const request = async (options: object = {}) => {
    const target = { host: '127.0.0.10', port: ports.www, servername: 'www.example.net' };
    const [response] = await once(
      get({ ...target, ca: read('etc/haproxy/ca.pem'), agent: false, ...options }),
      'response',
    );
    return { status: response.statusCode, body: await text(response) };
  };

  const bodies = new Set<string>();
  await expect
    .poll(async () => [...bodies.add((await request()).body)], wait)
    .toEqual(expect.arrayContaining(['This is web-1.example.net.\n', 'This is web-2.example.net.\n']));
  const web = { host: '127.0.0.11', port: ports.web, servername: 'web-1.example.net' };
  const statusWith = async (pem?: string) => (await request({ ...web, cert: pem, key: pem })).status;
  const bundles = () => ['client', 'site'].map((name) => read(`etc/haproxy/${name}.pem`));
  const issued = bundles();
  expect(await Promise.all([undefined, ...issued].map(statusWith))).toEqual([400, 200, 400]);
  const statsWith = async (password: string) =>
    (await request({ path: '/stats', auth: `admin:${password}` })).status;
  expect([await statsWith(stats), await statsWith('wrong')]).toEqual([200, 401]);

  const env = { PATH, PGSERVICEFILE: onNode('web-1', 'etc/app/pg_service.conf') };
  const query = 'select current_user, ssl from pg_stat_ssl where pid = pg_backend_pid()';
  const logIn = (change = '') =>
    spawnSync('psql', ['-XAtc', query, `service=app ${change}`], { env, encoding: 'utf8' });
  expect(logIn()).toMatchObject({ stdout: 'app|t\n', stderr: '' });
  expect(logIn('host=other.example.net').stderr).toContain('does not match host name');
  expect(logIn('password=wrong').stderr).toContain('password authentication failed');
  expect(statSync(env.PGSERVICEFILE).mode & 0o777).toBe(0o600);
  expect(
    String(execFileSync('ssh-keygen', ['-Lf', onNode('lb-1', 'etc/ssh/ssh_host_ed25519_key-cert.pub')])),
  ).toMatch(/Principals:\s+lb-1.example.net\s+127.0.0.10\s/);

  const changes = async () =>
    JSON.parse((await run('plan', '--json')).stdout).nodes.filter(
      ({ result }: { result: string }) => !result.includes('UNCHANGED'),
    );
  const onlyTheBalancer = [
    {
      identity: balancer,
      changed: [onNode('lb-1', 'etc/haproxy/haproxy.cfg')],
      effects: { services: ['haproxy'] },
    },
  ];
  appendFileSync(join(site.directory, 'nodes.csv'), 'web-3.example.net,web,127.0.0.13,2,TRUE\n');
  expect(await changes()).toMatchObject(onlyTheBalancer);
  expect((await run('update', balancer)).code).toBe(0);
  expect(read('etc/haproxy/haproxy.cfg')).toMatch(/server web-3.* weight 2 disabled\n/);
  expect(bundles()).toEqual(issued);

  write('secrets/stats_password', nextStats);
  expect(await changes()).toMatchObject(onlyTheBalancer);
  writeFileSync(onNode('lb-1', 'broken'), '');
  expect((await run('update', balancer)).code).toBe(1);
  expect((await run('why', balancer, '--json')).stdout).toContain(onNode('lb-1', 'state/hook-failures.log'));
  expect(read('state/hook-failures.log')).toContain(planted[2]);
  await expect.poll(() => statsWith(stats), wait).toBe(200);

  const profiles = join(site.directory, 'profiles.yaml');
  write('old.yaml', 'profiles: []');
  expect((await run('profiles', 'diff', join(site.directory, 'old.yaml'), profiles)).stdout).toContain(
    'password=[secret db_password]',
  );
  for (const args of [
    ['profiles', 'render', balancer, '--profiles', profiles],
    ['helper', 'test', balancer, '--json'],
    ['events', '--since', '1h', '--json'],
    ['status', '--json'],
  ])
    expect((await run(...args)).code).toBe(0);
  const ui = new Service(['ui', '--no-open'], site.operatorEnv);
  await ui.logged(/http:\S+\/\w{32}\//);
  const pages = ['nodes', `node?id=${balancer}`, 'events', 'plan', 'services'];
  for (const url of [
    ...pages.map((page) => `${/http:\S+\/\w{32}\//.exec(ui.output)?.[0]}api/${page}`),
    `http://127.0.0.1:${ports.monitor}/metrics`,
  ]) {
    const response = await fetch(url);
    expect(response.status, url).toBe(200);
    sources.push({ name: url, content: await response.text() });
  }
  await site.provisioner.stop();
  for (const { output } of [site.provisioner, site.discovery, ...agents])
    sources.push({ name: 'a log', content: output });
  const data = join(site.directory, 'data');
  for (const name of readdirSync(data, { recursive: true, encoding: 'utf8' }))
    if (statSync(join(data, name)).isFile()) sources.push({ name, content: readFileSync(join(data, name)) });
  expect(
    findLeaks(
      planted.map((each, index) => new Canary(`secret ${index}`, each)),
      sources,
    ),
  ).toEqual([]);
});
