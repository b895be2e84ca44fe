// Tests the `slipway ui` process and its HTTP server: guards, bad input and startup.

import { once } from 'node:events';
import { chmodSync, existsSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { type IncomingHttpHeaders, request } from 'node:http';
import { type AddressInfo, createServer } from 'node:net';
import { networkInterfaces } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { sharedStack } from '../support/e2e/workspace.ts';
import { slipway, testFolder } from '../support/fakes/fake-terminal.ts';
import { launchChromium } from './chromium.ts';
import { startSite, startUi } from './support.ts';
import { connectionFlags, startUiProcess } from './ui-process.ts';

interface Reply {
  readonly status: number | undefined;
  readonly headers: IncomingHttpHeaders;
  readonly body: string;
}

/** Unlike fetch, this can set the Host header. With a body, the method is POST. */
function send(url: string, headers: Record<string, string> = {}, body?: string): Promise<Reply> {
  return new Promise((resolve, reject) => {
    request(url, { method: body === undefined ? 'GET' : 'POST', headers, agent: false }, (response) => {
      text(response).then(
        (body) => resolve({ status: response.statusCode, headers: response.headers, body }),
        reject,
      );
    })
      .on('error', reject)
      .end(body);
  });
}

function post(url: string, body: unknown, headers: Record<string, string> = {}): Promise<Reply> {
  const own = { origin: new URL(url).origin, 'content-type': 'application/json' };
  return send(
    `${url}api/actions`,
    { ...own, ...headers },
    typeof body === 'string' ? body : JSON.stringify(body),
  );
}

const site = sharedStack({ nodes: 0 });
const pause = { action: 'pause', message: '' };

test("refuses a foreign Host, a foreign Origin, a missing token and a viewer's actions", async () => {
  const stack = site();
  const { url } = await startUi(stack);
  const { origin, port, hostname } = new URL(url);
  expect(hostname).toBe('127.0.0.1');
  const page = await send(url);
  expect(page.status).toBe(200);
  expect(page.headers['content-security-policy']).toMatch(
    /^default-src 'none'; script-src 'self'; style-src 'self';/,
  );
  expect((await send(url, { host: `localhost:${port}` })).status).toBe(200);

  const viewer = await startUi(stack, 'viewer');
  const otherToken = origin + new URL(viewer.url).pathname;
  for (const path of ['', 'app.js', 'api/live', 'api/nodes', 'api/node?id=n1', 'api/events']) {
    expect((await send(url + path, { host: `dashboard.example:${port}` })).status, path).toBe(403);
    expect((await send(url + path, { origin: 'http://dashboard.example' })).status, path).toBe(403);
    expect((await send(`${origin}/${path}`)).status, path).toBe(401);
    expect((await send(otherToken + path)).status, path).toBe(401);
  }
  expect((await post(`${origin}/`, pause)).status).toBe(401);
  expect((await post(url, pause, { origin: new URL(viewer.url).origin })).status).toBe(403);
  expect((await post(url, pause, { origin: 'null' })).status).toBe(403);
  expect(
    (await send(`${url}api/actions`, { 'content-type': 'application/json' }, JSON.stringify(pause))).status,
  ).toBe(403);

  for (const action of [
    pause,
    { action: 'retry', identity: 'n1' },
    { action: 'reprovision', identity: 'n1' },
  ]) {
    expect(await post(viewer.url, action)).toMatchObject({
      status: 403,
      body: expect.stringContaining('needs the role operator'),
    });
  }
  const status = await slipway(['status', '--json', ...connectionFlags(stack, 'viewer')]);
  expect(JSON.parse(status.out)).toMatchObject({ pause: { paused: false }, caller: { roles: ['viewer'] } });
});

test('answers bad input with its cause', async () => {
  const ui = await startUi(site());
  const { url } = ui;
  const cases: [Promise<Reply>, number, string][] = [
    [send(`${url}api/nodes?state=faild`), 400, 'expected one of WAITING'],
    [send(`${url}api/nodes?label=rack`), 400, 'Expected NAME=VALUE'],
    [send(`${url}api/nodes?label=rack=a&label=rack=b`), 400, 'one value for each label'],
    [send(`${url}api/nodes?page=%00`), 400, 'page_token'],
    [send(`${url}api/nodes?search=${'a'.repeat(300)}`), 400, '253'],
    [send(`${url}api/nodes?zone=Nowhere`), 200, '"total":0'],
    [send(`${url}api/node?id=unknown.example.net`), 404, 'unknown.example.net'],
    [send(`${url}api/node`), 400, 'identity'],
    [send(`${url}api/events?type=nothing`), 400, 'expected one of HOST_QUEUED'],
    [send(`${url}api/actions`), 405, 'POST'],
    [send(`${url}package.json`), 404, 'no such path'],
    [post(url, '{'), 400, 'not valid JSON'],
    [post(url, { action: 'release' }), 400, 'invalid action'],
    [post(url, pause, { 'content-type': 'text/plain' }), 415, 'application/json'],
    [post(url, { ...pause, message: 'a'.repeat(2000) }), 400, '1024'],
    [post(url, { ...pause, message: 'a'.repeat(600_000) }), 413, '524288'],
  ];
  for (const [reply, status, cause] of cases) {
    expect(await reply).toMatchObject({ status, body: expect.stringContaining(cause) });
  }
  expect(ui.output()).not.toContain('dashboard error');
});

test('opens the browser with a private file, and starts although the provisioner is down', async () => {
  const { stack } = await startSite();
  const flags = connectionFlags(stack, 'operator');
  await expect(startUi(stack, 'provisioner')).rejects.toThrow(/^exited with 5: .*denied the request/);
  await stack.end('provisioner');

  const folder = testFolder();
  const [program, opened] = [join(folder, 'browser'), join(folder, 'url')];
  writeFileSync(program, `#!/bin/sh\nprintf %s "$1" > ${opened}.new && mv ${opened}.new ${opened}\n`, {
    mode: 0o755,
  });
  const ui = await startUiProcess(['ui', ...flags], { BROWSER: program });
  onTestFinished(async () => void (await ui.stop()));
  await expect.poll(() => existsSync(opened)).toBe(true);
  const launchUrl = new URL(readFileSync(opened, 'utf8'));
  const { pathname, port } = new URL(ui.url);
  expect(launchUrl.href).not.toContain(pathname.slice(1, -1));
  expect(statSync(launchUrl).mode & 0o077).toBe(0);
  const browser = await launchChromium();
  onTestFinished(() => browser.close());
  const page = await browser.newPage();
  await page.goto(launchUrl.href, { waitUntil: 'commit' });
  await page.waitForURL(ui.url, { waitUntil: 'domcontentloaded' });
  expect(await page.title()).toContain('Slipway');

  expect(ui.output()).toContain('cannot reach the provisioner');
  expect((await send(`${ui.url}api/nodes`)).status).toBe(503);
  await expect(startUi(stack, 'operator', ['--port', port])).rejects.toThrow(
    /^exited with 1: .*the port is in use/s,
  );
  await expect(startUi(stack, 'operator', ['--port', '70000'])).rejects.toThrow(/^exited with 2/);
  await ui.stop();
  expect(existsSync(launchUrl)).toBe(false);
});

const token = 'a token for the tests';

/** Runs a service on a free port. Its provisioner accepts connections, but never answers. */
async function startService(flags: readonly string[], env: NodeJS.ProcessEnv = {}) {
  const silent = createServer((socket) => socket.on('error', () => {}).resume()).listen(0, '127.0.0.1');
  await once(silent, 'listening');
  const provisioner = `127.0.0.1:${(silent.address() as AddressInfo).port}`;
  const file = join(testFolder(), 'token');
  writeFileSync(file, token);
  chmodSync(file, 0o644);
  const connection = ['--insecure', '--provisioner', provisioner, '--timeout', '10m'];
  const ui = await startUiProcess(['ui', ...connection, '--token-file', file, ...flags], env);
  onTestFinished(async () => {
    await ui.stop();
    silent.close();
  });
  await expect.poll(ui.output).toContain('serving the dashboard on');
  const base = `http://${/dashboard on (\S+),/.exec(ui.output())?.[1]}/`;
  const { origin } = new URL(ui.url);
  const signIn = (headers = {}, body = String(new URLSearchParams({ token }))) =>
    send(
      `${base}api/session`,
      { origin, 'content-type': 'application/x-www-form-urlencoded', ...headers },
      body,
    );
  const reply = await signIn({ host: new URL(ui.url).host });
  const cookie = reply.headers['set-cookie']?.[0]?.split(';')[0] ?? '';
  return { ui, file, base, origin, signIn, cookie, actionKey: String(JSON.parse(reply.body).actionKey) };
}

test('as a service, needs a session, checks Host and Origin, and is read-only by default', async () => {
  const { ui, base, origin, signIn, cookie } = await startService(
    ['--port', '0', '--public-url', 'https://ops.example.net:8443/slipway'],
    { BROWSER: '/missing/browser' },
  );
  for (const path of [
    'api/live',
    'api/nodes',
    'slipway/api/events',
    'api/session',
    `api/nodes?token=${token}`,
  ])
    expect((await send(base + path)).status, path).toBe(401);
  expect((await post(base, pause, { origin })).status).toBe(401);
  expect((await send(`${base}slipway`)).headers.location).toBe('/slipway/');

  for (const host of [
    'ops.example.net',
    'OPS.example.net:8443',
    'dashboard:7450',
    'an_upstream',
    '[::1]:7450',
  ])
    expect((await send(`${base}api/session`, { host, cookie })).status, host).toBe(200);
  expect((await send(`${base}api/session`, { host: 'other.example.net', cookie })).status).toBe(403);
  for (const foreign of [
    'https://ops.example.net',
    'http://ops.example.net:8443',
    'null',
    new URL(base).origin,
  ])
    expect((await signIn({ origin: foreign })).status, foreign).toBe(403);
  expect((await send(`${base}api/actions`, { cookie }, '{}')).body).toContain('Origin');
  expect((await signIn({}, '')).status).toBe(401);
  expect((await signIn({}, 'a'.repeat(20_000))).status).toBe(413);
  expect(await post(base, pause, { origin, cookie })).toMatchObject({
    status: 403,
    body: expect.stringContaining('--allow-actions'),
  });

  expect(await ui.stop('SIGTERM')).toBe(0);
  expect(ui.output()).toContain('is readable by every user');
  expect(ui.output()).not.toMatch(new RegExp(`${token}|browser|dashboard error`));
});

test('as a service on loopback, refuses an action that has only the cookie, and everything without the token file', async () => {
  const { ui, file, base, cookie, actionKey } = await startService(['--allow-actions']);
  expect((await post(base, pause, { cookie })).status).toBe(401);
  expect((await post(base, {}, { cookie, 'slipway-action-key': actionKey })).body).toContain(
    'invalid action',
  );

  const stream = await fetch(`${base}api/live`, { headers: { cookie } });
  const reader = stream.body?.pipeThrough(new TextDecoderStream()).getReader();
  const read = async () => (await reader?.read())?.value;
  await expect.poll(read).toMatch(/^:$/m);
  rmSync(file);
  await expect.poll(() => read().catch(() => 'closed')).toBe('closed');
  expect((await send(`${base}api/session`, { cookie })).status).toBe(503);
  writeFileSync(file, token);
  expect((await send(`${base}api/session`, { cookie })).status).toBe(200);
  expect(ui.output().match(/cannot read --token-file/g)).toHaveLength(1);
});

test('as a service behind a forwarded port of any number, accepts only the origin of that port', async () => {
  const { signIn } = await startService(['--port', '0', '--public-url', 'http://127.0.0.1:0/']);
  const host = '127.0.0.1:32768';
  expect((await signIn({ host, origin: `http://${host}` })).status).toBe(200);
  for (const origin of ['http://127.0.0.1:32769', 'http://127.0.0.1:0', 'http://other:32768'])
    expect((await signIn({ host, origin })).status, origin).toBe(403);
  expect((await signIn({ host: 'other:32768', origin: 'http://other:32768' })).status).toBe(403);
});

const hasIpv6 = Object.values(networkInterfaces()).some((all) =>
  all?.some(({ address }) => address === '::1'),
);

test.skipIf(!hasIpv6)('listens on IPv6 loopback, with the token in the URL', async () => {
  const { url } = await startUi(site(), 'operator', ['--listen', '[::1]']);
  expect(url).toMatch(/^http:\/\/\[::1\]:\d+\/[0-9a-f]{32}\/$/);
  expect((await post(url, pause)).status).toBe(200);
  expect((await send(new URL('/', url).href)).status).toBe(401);
});
