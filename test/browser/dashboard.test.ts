// Uses the dashboard in Chromium as an operator and as a viewer would, against real services and mock nodes.

import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { announce } from '../support/e2e/announce.ts';
import { startAnotherSwarm } from '../support/e2e/another-swarm.ts';
import { webProfile } from '../support/e2e/init-stack.ts';
import { prepareKeylessStack } from '../support/e2e/workspace.ts';
import { slipway } from '../support/fakes/fake-terminal.ts';
import { launchChromium } from './chromium.ts';
import {
  button,
  confirm,
  expectAccessible,
  expectText,
  markup,
  names,
  navigate,
  openPage,
  region,
  startSite,
  startUi,
} from './support.ts';
import { connectionFlags, startUiProcess } from './ui-process.ts';

const third = 'node-00003.swarm.local';

let browser: Browser;
beforeAll(async () => {
  browser = await launchChromium();
});
afterAll(() => browser.close());

test('follows a fleet from empty to well, and pages and searches its nodes through the URL', {
  tags: 'extended',
}, async () => {
  const { stack, repairHelper } = await startSite({ nodes: 60 });
  repairHelper();
  const page = await openPage(browser, (await startUi(stack)).url);
  await page.getByText('No nodes yet').waitFor();

  await stack.start('mock-node');
  await expectText(region(page, 'Progress')).toMatch(/^\d+% \d+ of \d+ nodes? done/);
  await expectText(region(page, 'Health')).toMatch(/^60 nodes Well 60 Outdated 0 Failing 0 /);
  await region(page, 'Progress').waitFor({ state: 'detached' });
  await expectText(region(page, 'Queue')).toContain('Queued 0 Running 0');
  await expectText(region(page, 'Needs attention')).toBe('Nothing needs your attention');
  await expectAccessible(page);

  await page.getByRole('link', { name: 'Well 60' }).click();
  await names(page).toHaveLength(50);
  await button(page, 'Next').click();
  await names(page).toHaveLength(10);
  await button(page, 'Previous').click();
  await names(page).toHaveLength(50);

  await page.keyboard.press('/');
  await page.keyboard.type('00042');
  await names(page).toEqual(['node-00042.swarm.local']);
  expect(new URL(page.url()).hash).toBe('#/nodes?health=well&search=00042');
  await page.reload();
  await names(page).toEqual(['node-00042.swarm.local']);
  await button(page, 'More filters').click();
  await page.getByLabel('Provisioning state').selectOption('failed');
  await page.getByText('No nodes match').waitFor();
});

test('finds a failed node and its reason, retries it, and reprovisions it', async () => {
  const { stack, repairHelper } = await startSite();
  await stack.start('mock-node');
  const page = await openPage(browser, (await startUi(stack)).url);
  const attention = region(page, 'Needs attention');
  await expectText(attention).toMatch(
    /1 node failed to be provisioned.* the helper exited with an error.*no rack for/,
  );
  expect(await attention.getByRole('listitem').getAttribute('class')).toBe('bad');
  await attention.getByRole('link', { name: 'View nodes' }).click();
  await names(page).toEqual([third]);
  expect(await page.getByLabel('Reason').inputValue()).toBe('HELPER_EXIT');
  await page.getByRole('columnheader', { name: 'Health' }).waitFor();
  await expectText(page.getByRole('row', { name: third })).not.toContain('PROVISIONING_FAILED');
  await page.getByRole('link', { name: third }).click();
  const [verdict, summary] = (await slipway(['why', third, ...connectionFlags(stack, 'viewer')])).out.split(
    '\n',
  );
  expect(verdict).toBe(`${third} is failing.`);
  await expectText(region(page, 'Explanation').getByRole('heading')).toBe(verdict);
  await expectText(region(page, 'Explanation')).toContain(summary);
  await expectText(region(page, 'Explanation')).toMatch(/no rack for .*What to do: /);
  expect(await region(page, 'Runs').count()).toBe(0);
  await page.getByText('Details:').click();
  await expectText(region(page, 'Findings and states')).toMatch(/PROVISIONING_FAILED .* State failed/);
  await expectText(region(page, 'Runs')).toMatch(/FAILED HELPER_EXIT .* identify \d.* decide .*no rack for/);

  repairHelper();
  await confirm(page, 'Retry now');
  await expectText(page.getByRole('status')).toMatch(/is (queued|running)/);
  await expectText(region(page, 'Explanation')).toMatch(/is well\. It was configured by the helper/);
  await expectText(region(page, 'Runs')).toMatch(/PROVISIONED .* configure .* restart .* FAILED HELPER_EXIT/);

  await confirm(page, 'Reprovision');
  await expect.poll(() => page.locator('summary', { hasText: 'PROVISIONED' }).count()).toBe(2);
});

test('opens exactly the nodes that each number on the overview counts', async () => {
  const { stack } = await startSite({
    profiles: [{ ...webProfile, match: { identity: 'node-0000[12].*' } }],
  });
  await stack.start('mock-node');
  const { url } = await startUi(stack);
  const page = await openPage(browser, url);
  await expectText(region(page, 'Health by profile')).toMatch(/ web 2 2 0 0 0 0 0 No profile 2 1 0 1 0 0 0$/);
  await expectText(region(page, 'Credential expiry')).toMatch(/Expired 0 .* Within 30 days 2$/);
  await expectAccessible(page);
  const links = await page.locator('.totals a, .by-profile a, .fleet-size').all();
  const targets = await Promise.all(
    links.map(async (link) => [
      await link.getAttribute('href'),
      /\d+(?=\D*$)/.exec(String(await link.textContent()))?.[0],
    ]),
  );
  expect(targets).toHaveLength(16);
  for (const [href, count] of targets) {
    await page.goto(`${url}${href}`);
    await page.reload();
    await expectText(page.getByRole('main')).toContain(
      count === '0' ? 'No nodes match' : `${count} of ${count} node`,
    );
  }

  await page.goto(`${url}#/nodes?profile=web`);
  await page.reload();
  await button(page, 'More filters').click();
  await page.getByLabel('Exclude', { exact: true }).fill('*1.swarm.local');
  await page.keyboard.press('Enter');
  await names(page).toEqual(['node-00002.swarm.local']);
  await page.goto(`${url}#/nodes?profile=wbe`);
  await expectText(page.getByRole('main')).toContain('did you mean web?');
});

test("pauses and resumes with the keyboard, and shows the provisioner's refusal of a retry", {
  tags: 'extended',
}, async () => {
  const { stack } = await startSite();
  await stack.start('mock-node');
  const page = await openPage(browser, `${(await startUi(stack)).url}#/node?id=${third}`);
  await expectText(region(page, 'Explanation')).toContain('no rack for');
  const pause = async () =>
    JSON.parse((await slipway(['status', '--json', ...connectionFlags(stack, 'viewer')])).out).pause;

  await button(page, 'Pause').press('Enter');
  await page.getByRole('dialog').press('Escape');
  await page.getByRole('dialog').waitFor({ state: 'detached' });
  expect(await pause()).toMatchObject({ paused: false });

  // The focus has returned to the button.
  await page.keyboard.press('Enter');
  await page.getByRole('dialog').waitFor();
  await page.keyboard.type('switch upgrade\n');
  await expectText(page.locator('.banners')).toMatch(
    /^Provisioning is paused\. Paused by .*: switch upgrade\.$/,
  );
  expect(await pause()).toMatchObject({ paused: true, message: 'switch upgrade' });

  await confirm(page, 'Retry now');
  await expectText(page.getByRole('dialog').getByRole('alert')).toMatch(/^The request failed: .*paused/);
  await button(page, 'Cancel').click();

  await confirm(page, 'Resume');
  await expectText(page.locator('.banners')).toBe('');
  expect(await pause()).toMatchObject({ paused: false });
});

test('reconnects after the provisioner restarts without repeating events, and reports its own server stopping', {
  tags: 'extended',
}, async () => {
  const { stack, repairHelper } = await startSite();
  repairHelper();
  const ui = await startUi(stack);
  const page = await openPage(browser, `${ui.url}#/events?type=PAUSED`);
  const pauseOnce = async (message: string) => {
    await slipway(['pause', message, ...connectionFlags(stack, 'operator')]);
    await slipway(['resume', ...connectionFlags(stack, 'operator')]);
  };
  await page.getByText('No recent events').waitFor();
  await pauseOnce('before');
  await expectText(page.locator('td.details')).toMatch(/: before$/);

  await stack.end('provisioner', 'SIGKILL');
  await expectText(page.getByRole('alert')).toBe('Disconnected from the provisioner.');
  expect(await button(page, 'Pause').count()).toBe(0);
  await stack.start('provisioner');
  await pauseOnce('after');
  await expectText(page.locator('td.details')).toMatch(/^By [^:]+: after By [^:]+: before$/);
  await expectText(page.locator('.connection')).toBe('Live');

  await stack.start('mock-node');
  await page.getByLabel('Type').selectOption('NODE_CONFIRMED');
  await names(page).toHaveLength(4);
  await page.getByRole('searchbox').fill('node-00003');
  await names(page).toEqual([third]);
  await button(page, 'History').click();
  await page.getByText('Newest first').waitFor();
  await names(page).toEqual([third]);

  expect(await ui.stop()).toBe(0);
  await expectText(page.getByRole('alert')).toBe('slipway ui is not responding.');
  await startUi(stack, 'operator', ['--port', new URL(ui.url).port]);
  await expectText(page.getByRole('alert')).toBe('This URL has expired.');
});

test('offers a viewer no actions, and fits every page on a narrow screen in the dark theme', {
  tags: 'extended',
}, async () => {
  const { stack } = await startSite();
  await stack.start('mock-node');
  const { url } = await startUi(stack, 'viewer');
  const page = await openPage(browser, url, { viewport: { width: 375, height: 700 }, colorScheme: 'dark' });
  const overflow = () => page.evaluate('document.documentElement.scrollWidth > innerWidth');
  await expectText(region(page, 'Health')).toMatch(/^4 nodes Well 3 Outdated 0 Failing 1 /);
  await page.getByText('Read-only').waitFor();
  expect(await overflow()).toBe(false);

  await navigate(page, 'Nodes');
  await names(page).toHaveLength(4);
  await expectText(page.locator('td.detail')).toMatch(/^ *Could not be provisioned, [^A-Z]*$/);
  await button(page, 'More filters').click();
  await page.getByLabel('Exclude', { exact: true }).waitFor();
  expect(await page.getByLabel('Data', { exact: true }).count()).toBe(0);
  expect(await overflow()).toBe(false);
  await page.getByRole('link', { name: third }).click();
  await page.getByText('Details:').click();
  await region(page, 'Runs').waitFor();
  await expectAccessible(page);
  expect(await page.getByRole('button', { name: /Pause|Resume|Retry|Reprovision|Retire/ }).count()).toBe(0);
  expect(await overflow()).toBe(false);
  await page.getByRole('link', { name: 'View events' }).click();
  await names(page).toContain(third);
  expect(await overflow()).toBe(false);

  await button(page, 'Switch to the light theme').click();
  await page.reload();
  await button(page, 'Switch to the dark theme').waitFor();
});

test("shows markup in a node's labels and in errors as text", async () => {
  const { stack } = await startSite({}, prepareKeylessStack);
  await stack.start('mock-node');
  const deadAgent = createServer((socket) => socket.resetAndDestroy()).listen(0, '127.0.0.1');
  onTestFinished(() => void deadAgent.close());
  await once(deadAgent, 'listening');
  const address = `127.0.0.1:${(deadAgent.address() as AddressInfo).port}`;
  await announce(stack, [{ identity: 'labelled.example.net', address, labels: { '<b>rack</b>': markup } }]);
  const label = `<b>rack</b>=${markup}`;
  const page = await openPage(browser, `${(await startUi(stack)).url}#/nodes`, {
    viewport: { width: 1400, height: 800 },
  });
  const injected = () => page.locator('main').locator('img, script, td b, .chip b').count();

  await page.getByRole('link', { name: label }).click();
  await names(page).toEqual(['labelled.example.net']);
  expect(await injected()).toBe(0);
  await page.getByRole('link', { name: 'labelled.example.net' }).click();
  await expectText(region(page, 'Labels')).toContain(label);
  expect(await injected()).toBe(0);

  for (const route of ['', `node?id=${third}`, 'events?type=failed-runs']) {
    await page.goto(new URL(`#/${route}`, page.url()).href);
    await page.reload();
    await expectText(page.getByRole('main')).toContain(markup);
    expect(await injected()).toBe(0);
  }
});

test('lists a refused node with the cause, and explains it on its page', { tags: 'extended' }, async () => {
  const { stack } = await startSite();
  await startAnotherSwarm(stack, {
    name: 'tokenless',
    nodes: 1,
    flags: ['--ca', join(stack.trust?.certificates ?? '', 'ca.pem')],
  });
  const { url } = await startUi(stack);
  const page = await openPage(browser, url);
  const refused = region(page, 'Refused access');
  await expectText(refused).toMatch(
    /tokenless.* TOKEN_INVALID The report was sent without a provisioning token/,
  );
  const identity = (await refused.locator('strong').textContent())?.split(' ')[0];
  await page.goto(`${url}#/node?id=${identity}`);
  await expectText(page.getByRole('main')).toMatch(/Node not found .*refused it .*TOKEN_INVALID/);
});

test('slipway demo --ui shows healthy and failing nodes, approvals and changes, and exits with 0 when interrupted', {
  tags: 'extended',
}, async () => {
  const demo = await startUiProcess(['demo', '--ui', '--no-open', '--nodes', '30']);
  onTestFinished(async () => void (await demo.stop()));
  const page = await openPage(browser, demo.url);
  await expectText(region(page, 'Health')).toMatch(/Well [1-9]/);
  await expectText(region(page, 'Needs attention')).toContain('the node is unreachable');
  await expectText(region(page, 'Needs attention')).toContain('3 machines waiting for approval');
  await navigate(page, 'Changes');
  const change = (title: string) =>
    page.getByRole('listitem').filter({ has: page.getByRole('link', { name: title, exact: true }) });
  await expectText(change('Enable HTTP/2')).toMatch(/failed.*undone/i);
  await expectText(change('Require TLS 1.3')).toMatch(/succeeded/i);
  expect(await demo.stop()).toBe(0);
});
