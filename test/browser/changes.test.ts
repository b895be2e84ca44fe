// Applies and undoes changes with the typed client on a site with real agents, and follows them in the dashboard.

import type { Page } from 'playwright-core';
import { expect, onTestFinished, test } from 'vitest';
import { connect } from '../../client/index.ts';
import { Machine } from '../support/e2e/node-keys/machine.ts';
import { eventually } from '../support/e2e/node-keys/program.ts';
import { collect, KeySite } from '../support/e2e/node-keys/site.ts';
import { Admin } from '../support/e2e/publishing.ts';
import { launchChromium } from './chromium.ts';
import { expectAccessible, expectText, navigate, openPage, region } from './support.ts';
import { startUiProcess } from './ui-process.ts';

const markup = '<img src=x onerror=alert(1)>';
const freeze = `  - { name: frozen, match: { identity: n2.test }, defer: "audit ${markup}" }\n`;
const files = (motd: string, firstProfile = '') => ({
  'profiles.yaml': `profiles:\n${firstProfile}  - { name: web, match: { identity: "n*" }, files: [{ path: motd, template: "${markup}" }] }`,
  [markup]: motd,
});
const short = ({ id }: { readonly id: string }) => id.slice(0, 8);

/** A node's hook fails if its motd is "bad". */
async function startSite(interval = '1s') {
  const site = await KeySite.prepare({ node_keys: 'required', helper: undefined }, ['--publish']);
  onTestFinished(({ task }) => site.close(task.result?.state === 'fail'));
  site.configure('discovery', { interval });
  await site.startDiscovery();
  await site.startProvisioner({ interval });
  const client = connect({ env: (await Admin.add(site, 'eve')).env });
  onTestFinished(() => client.close());
  const first = await client.waitForChange((await client.apply(files('first'), { title: 'Add web' })).id);
  const hooks = { activate: '! grep bad $SLIPWAY_CONFIG_DIR/motd', rollback: 'true' };
  for (const name of ['n1.test', 'n2.test']) await (await Machine.prepare(site, name, { hooks })).start();
  await eventually('two well nodes', async () => (await client.health()).nodes?.well === 2);
  return { site, client, first };
}

async function openDashboard(env: NodeJS.ProcessEnv) {
  const ui = await startUiProcess(['ui', '--no-open'], env);
  onTestFinished(async () => void (await ui.stop()));
  const browser = await launchChromium();
  onTestFinished(() => browser.close());
  return { page: await openPage(browser, ui.url), url: ui.url };
}

const item = (page: Page, title: string) =>
  page.getByRole('listitem').filter({ has: page.getByRole('link', { name: title, exact: true }) });
const heading = (page: Page) => expectText(page.locator('.title'));
const cards = (page: Page) => expect.poll(() => page.getByRole('main').locator('h2').allInnerTexts());

test('shows a viewer the changes, their results and their undos', { timeout: 600_000 }, async () => {
  const { site, client, first } = await startSite();
  const { page, url } = await openDashboard((await Admin.add(site, 'vic', undefined, ['--viewer'])).env);
  await navigate(page, 'Changes');
  await expectText(item(page, 'Add web')).toMatch(/^Add web By eve, .* No updates$/);
  await item(page, 'Add web').getByRole('link').click();
  await heading(page).toBe('Changes / Add web No updates');
  await cards(page).toEqual(['Paths', 'Details']);
  await navigate(page, 'Changes');

  const [review] = await collect(client.reviewApply(files('bad')));
  expect(review?.plan?.nodes).toMatchObject([{ result: 'CHANGED' }, { result: 'CHANGED' }]);
  const options = { title: 'Break web', author: 'ann', commit: 'ab'.repeat(20), base: review?.proposal.base };
  const bad = await client.waitForChange((await client.apply(files('bad'), options)).id);
  expect(bad).toMatchObject({ result: 'FAILED', undoRevision: first.revision });
  await expect(client.apply(files('late'), { base: review?.proposal.base })).rejects.toMatchObject({
    reason: 'REVISION_CHANGED',
  });
  const command = `slipway apply --undo ${short(bad)}`;
  await expectText(item(page, 'Break web')).toMatch(
    new RegExp(`By ann \\(applied by eve\\), .* motd To undo it .* ${command} Failed 0 updated, 1 failed`),
  );
  await expectAccessible(page);
  await navigate(page, 'Overview');
  await region(page, 'Needs attention').getByRole('link', { name: 'View change' }).click();
  await heading(page).toBe('Changes / Break web Failed');
  await cards(page).toEqual(['Paths', 'Failures', 'Details']);
  await expectText(region(page, 'Paths')).toBe(`Paths On nodes motd Edited files ${markup}`);
  await expectText(page.getByRole('main').locator('code')).toBe(command);
  await expectAccessible(page);

  const ids = [short(bad), bad.revision.slice(0, 8), 'abababab', bad.rollout.slice(0, 18), bad.rollout];
  for (const id of ids) {
    await page.goto(`${url}#/change?id=unknown`);
    await expectText(page.getByRole('main')).toContain('There is no change');
    await page.goto(`${url}#/change?id=${id}`);
    await heading(page).toBe('Changes / Break web Failed');
  }

  const [undoReview] = await collect(client.reviewUndo(short(bad)));
  expect(undoReview?.undo?.withdrawn).toMatchObject([{ id: bad.id }]);
  const undo = await client.waitForChange((await client.undo(short(bad))).id);
  expect(undo).toMatchObject({ undoes: bad.id, revision: first.revision });
  await heading(page).toBe('Changes / Break web Failed Undone');
  expect(await page.getByRole('main').locator('code').count()).toBe(0);
  await page.getByRole('link', { name: 'View its undo' }).click();
  await heading(page).toContain('Changes / Undo "Break web"');
  await expectText(region(page, 'Withdrawn changes').getByRole('link')).toBe('Break web');
  await expectAccessible(page);

  const again = await client.apply(files('also bad', freeze), {
    title: 'Freeze n2',
    undoOnFailure: true,
    allowDeferred: true,
  });
  const { undoneBy } = await client.waitForChange(again.id);
  await navigate(page, 'Changes');
  await expectText(item(page, 'Freeze n2')).toContain('Failed Undone');
  await expectText(item(page, 'Undo "Freeze n2"')).toContain('By the provisioner, for eve');
  await item(page, 'Undo "Freeze n2"').getByRole('link').click();
  await expectText(region(page, 'Unfrozen nodes').getByRole('link')).toBe('n2.test');
  expect((await client.changes()).changes.map(({ id }) => id)).toEqual([
    undoneBy,
    again.id,
    undo.id,
    bad.id,
    first.id,
  ]);
  expect(await client.stopChange(first.id)).toEqual(await client.change(first.id));
  expect(await site.run('profiles', 'history')).toMatch(new RegExp(`${short(again)} .*failed.*undone`));
});

test('shows any title and author as text that fits the page', { timeout: 600_000 }, async () => {
  const { site, client } = await startSite();
  const { page } = await openDashboard(site.env);
  const titles = [
    [`${markup}</title>`, `${markup}</title>`],
    ['\u001b[31mred\u202egreen', '\\u{1b}[31mred\\u{202e}green'],
    ['W'.repeat(200), 'W'.repeat(200)],
  ] as const;
  for (const [index, [title, shown]] of titles.entries()) {
    await client.waitForChange((await client.apply(files(`motd ${index}`), { title, author: title })).id);
    await navigate(page, 'Changes');
    await expectText(item(page, shown)).toContain(`By ${shown} (applied by eve)`);
    await expectAccessible(page);
    await item(page, shown).getByRole('link').click();
    await heading(page).toBe(`Changes / ${shown} Succeeded`);
    await expect.poll(async () => (await page.title()).split(' · ')[0]).toBe(shown);
    await cards(page).toEqual(['Paths', 'Updated nodes', 'Details']);
    expect(await page.getByRole('main').locator('img').count()).toBe(0);
    await expectAccessible(page);
  }
});

test('follows a change that awaits a machine, until it fails there', { timeout: 600_000 }, async () => {
  // Sightings are rare, so the machine runs only when the test retries it.
  const { site, client } = await startSite('10m');
  const hooks = { activate: 'false', rollback: 'true' };
  await (await Machine.prepare(site, 'db.test', { hooks })).start();
  await eventually('a waiting machine', async () => (await site.record('db.test'))?.state === 'DEFERRED');
  const { page } = await openDashboard(site.env);
  const role = '  - { name: db, match: { identity: db.test }, files: [{ path: motd, content: db }] }\n';
  await client.apply(files('first', role), { title: 'Add db' });
  await region(page, 'Changes in progress').getByRole('link', { name: 'Add db' }).click();
  await heading(page).toBe('Changes / Add db Running');
  await expectText(region(page, 'Progress')).toContain('It waits for the first configuration of 1 machine.');

  await site.cli('provision', 'db.test');
  await heading(page).toBe('Changes / Add db Failed');
  await expectText(region(page, 'Failures')).toContain('db.test Failed First configuration:');
  await expectText(region(page, 'Left out')).toBe('Left out 2 nodes that would not change');
  await expectAccessible(page);
  await navigate(page, 'Overview');
  await region(page, 'Needs attention').getByRole('link', { name: 'View change' }).click();
  await heading(page).toBe('Changes / Add db Failed');
  await region(page, 'Failures').getByRole('link', { name: 'db.test' }).click();
  await expectText(page.getByRole('main')).toContain('slipway apply --undo');
});

test('shows a frozen node with its reason in every view', { timeout: 600_000 }, async () => {
  const { site, client } = await startSite();
  await client.waitForChange((await client.apply(files('second', freeze), { allowBreaking: true })).id);
  await eventually('the freeze', async () => (await site.record('n2.test'))?.findings[0]?.code === 'FROZEN');
  const reason = `audit ${markup}`;
  for (const command of [['fleet'], ['why', 'n2.test'], ['status']])
    expect(await site.run(...command)).toMatch(/frozen.*audit <img/);

  const { page, url } = await openDashboard(site.env);
  await expectText(region(page, 'Needs attention')).toBe('Nothing needs your attention');
  await navigate(page, 'Nodes');
  await expectText(page.getByRole('row').filter({ hasText: 'n2.test' })).toContain(reason);
  await page.goto(`${url}#/node?id=n2.test`);
  await expectText(page.getByRole('main')).toContain(`It is frozen by its profile: ${reason}`);
  await page.goto(`${url}#/plan`);
  await expectText(page.getByRole('main')).toMatch(/Frozen .*Reason: audit <img/);
});
