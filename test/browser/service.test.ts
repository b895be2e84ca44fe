// Uses the dashboard as a service in Chromium: through real nginx with TLS, and directly on loopback.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { freePorts } from '../../cli/demo/launch/ports.ts';
import { slipway, testFolder } from '../support/fakes/fake-terminal.ts';
import { launchChromium } from './chromium.ts';
import { nginx, startNginx } from './nginx.ts';
import { button, confirm, expectAccessible, expectText, openPage, startSite, startUi } from './support.ts';
import { connectionFlags } from './ui-process.ts';

if (nginx === undefined) process.stderr.write('nginx is not installed: skipping the reverse proxy tests.\n');

const token = 'c2xpcHdheSB0ZXN0+/&%==';

let browser: Browser;
beforeAll(async () => {
  browser = await launchChromium();
});
afterAll(() => browser.close());

const connection = (page: Page) => expectText(page.locator('.connection'));

function writeToken(): string {
  const file = join(testFolder(), 'token');
  writeFileSync(file, `${token}\n`, { mode: 0o600 });
  return file;
}

async function signIn(page: Page, text: string): Promise<void> {
  await page.getByLabel('Access token').fill(text);
  await page.keyboard.press('Enter');
}

test.skipIf(!nginx)(
  'keeps a deep link through sign-in, a restart and a new token, behind nginx',
  async () => {
    const { stack } = await startSite();
    const ports = await freePorts(['proxy', 'ui']);
    const [url, file] = [`https://127.0.0.1:${ports.proxy}/slipway/`, writeToken()];
    const flags = [
      '--listen',
      `127.0.0.1:${ports.ui}`,
      '--public-url',
      url,
      '--token-file',
      file,
      '--allow-actions',
    ];
    const ui = await startUi(stack, 'operator', flags);
    expect(ui.url).toBe(url);
    const certificate = join(stack.trust?.certificates ?? '', 'provisioner');
    await startNginx(
      ports.proxy,
      certificate,
      `location /slipway/ { proxy_pass http://127.0.0.1:${ports.ui}; }`,
    );

    const link = `${url}#/events?type=PAUSED`;
    const page = await openPage(browser, link, { ignoreHTTPSErrors: true });
    const requested: string[] = [];
    page.on('request', (request) => requested.push(request.url()));
    await signIn(page, 'not the token');
    await expectText(page.getByRole('alert')).toBe('The token is not correct.');
    await expectAccessible(page);
    await signIn(page, token);
    await connection(page).toBe('Live');
    expect(page.url()).toBe(link);
    await slipway(['pause', 'switch upgrade', ...connectionFlags(stack, 'operator')]);
    await expectText(page.locator('tbody')).toContain('switch upgrade');

    const refusedByProxy = page.waitForResponse(
      (reply) => reply.url().includes('api/live') && reply.status() === 502,
    );
    expect(await ui.stop('SIGTERM')).toBe(0);
    await refusedByProxy;
    await expectText(page.locator('.banners')).toContain('slipway ui is not responding. Retrying.');
    await startUi(stack, 'operator', flags);
    await confirm(page, 'Resume');
    await button(page, 'Pause').waitFor();

    writeFileSync(file, `new ${token}`);
    await signIn(page, `new ${token}`);
    await connection(page).toBe('Live');
    expect(page.url()).toBe(link);
    expect(requested.join()).not.toContain(token.slice(0, 8));

    // A link on another site opens without a new sign-in.
    await page.goto(`data:text/html,<a href="${encodeURIComponent(link)}">link</a>`);
    await page.getByRole('link').click();
    await button(page, 'Sign out').click();
    await page.getByRole('heading', { name: 'Sign in' }).waitFor();
    expect(await page.context().cookies()).toEqual([]);
  },
);

test.skipIf(!nginx)('works behind a proxy that removes the prefix and sends $host', async () => {
  const { stack } = await startSite();
  const ports = await freePorts(['proxy', 'ui']);
  const url = `https://localhost:${ports.proxy}/tools/slipway`;
  await startUi(stack, 'operator', [
    ...['--port', String(ports.ui), '--public-url', url],
    ...['--token-file', writeToken(), '--allow-actions'],
  ]);
  await startNginx(
    ports.proxy,
    join(stack.trust?.certificates ?? '', 'provisioner'),
    `location /tools/slipway { proxy_pass http://127.0.0.1:${ports.ui}/; proxy_set_header Host $host; }`,
  );
  const page = await openPage(browser, `${url}#/nodes`, { ignoreHTTPSErrors: true });
  await signIn(page, token);
  await confirm(page, 'Pause');
  await button(page, 'Resume').waitFor();
  expect(page.url()).toBe(`${url}/#/nodes`);
});

test("refuses the filter by data if it is read-only, even with an operator's certificate", async () => {
  const { stack } = await startSite();
  const { url } = await startUi(stack, 'operator', ['--token-file', writeToken()]);
  const page = await openPage(browser, `${url}#/nodes?data=rack%3Dr1`);
  await signIn(page, token);
  await expectText(page.getByRole('main')).toContain('only operators can filter by data');
  const exported = await page.evaluate(`fetch('api/export', {
    method: 'POST',
    headers: { 'content-type': 'application/json', 'slipway-action-key': localStorage.getItem('slipway-action-key /') },
    body: '{"query": "data=rack%3Dr1"}' }).then((response) => response.text())`);
  expect(exported).toContain('only operators can filter by data');
});

test('acts on loopback, and names the right URL to a user who opens another', async () => {
  const { stack } = await startSite();
  const { url } = await startUi(stack, 'operator', ['--token-file', writeToken(), '--allow-actions']);
  const page = await openPage(browser, url);
  await signIn(page, token);
  await confirm(page, 'Pause');
  await button(page, 'Resume').waitFor();

  const other = await openPage(browser, url.replace('127.0.0.1', 'localhost'), {
    viewport: { width: 320, height: 600 },
  });
  await signIn(other, token);
  await expectText(other.getByRole('alert')).toContain(`Open ${url}`);
  expect(await other.evaluate('document.documentElement.scrollWidth > innerWidth')).toBe(false);
});
