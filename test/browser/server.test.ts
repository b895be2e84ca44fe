// Tests the `slipway ui` process and its HTTP server: guards, bad input and startup.

import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { type IncomingHttpHeaders, request } from 'node:http';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { slipway, testFolder } from '../support/fakes/fake-terminal.js';
import { launchChromium } from './chromium.js';
import { startSite, startUi } from './support.js';
import { connectionFlags, startUiProcess } from './ui-process.js';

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

const pause = { action: 'pause', message: '' };

test("refuses a foreign Host, a foreign Origin, a missing token and a viewer's actions", async () => {
  const { stack } = await startSite();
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
  const ui = await startUi((await startSite()).stack);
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
    [post(url, { ...pause, message: 'a'.repeat(20_000) }), 413, '16384'],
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
