// Applies and undoes changes with the typed client on a site with real agents, and follows them in the dashboard.

import { expect, onTestFinished, test } from 'vitest';
import { connect } from '../../client/index.js';
import { Machine } from '../support/e2e/node-keys/machine.js';
import { eventually } from '../support/e2e/node-keys/program.js';
import { collect, KeySite } from '../support/e2e/node-keys/site.js';
import { Admin } from '../support/e2e/publishing.js';
import { launchChromium } from './chromium.js';
import { expectAccessible, expectText, navigate, openPage, region } from './support.js';
import { startUiProcess } from './ui-process.js';

const markup = '<img src=x onerror=alert(1)>';
const freeze = `  - { name: frozen, match: { identity: n2.test }, defer: "audit ${markup}" }\n`;
const files = (motd: string, firstProfile = '') => ({
  'profiles.yaml': `profiles:\n${firstProfile}  - { name: web, match: { identity: "*" }, files: [{ path: motd, template: "${markup}" }] }`,
  [markup]: motd,
});
const short = ({ id }: { readonly id: string }) => id.slice(0, 8);

/** A node's hook fails if its motd is "bad". */
async function startSite() {
  const site = await KeySite.prepare({ node_keys: 'required' }, ['--publish']);
  onTestFinished(({ task }) => site.close(task.result?.state === 'fail'));
  await site.startDiscovery();
  await site.startProvisioner();
  const client = connect({ env: (await Admin.add(site, 'eve')).env });
  onTestFinished(() => client.close());
  const first = await client.waitForChange((await client.apply(files('first'))).id);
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

test('shows a viewer the changes, their results and their undos', { timeout: 600_000 }, async () => {
  const { site, client, first } = await startSite();
  const { page } = await openDashboard((await Admin.add(site, 'vic', undefined, ['--viewer'])).env);
  const item = (change: { readonly id: string }) =>
    page.getByRole('listitem').filter({ hasText: `Change ${short(change)}` });
  await navigate(page, 'Rollouts');
  await expectText(item(first)).toMatch(/by eve Files: .*profiles.yaml No updates$/);

  const [review] = await collect(client.reviewApply(files('bad')));
  expect(review?.plan?.nodes).toMatchObject([{ result: 'CHANGED' }, { result: 'CHANGED' }]);
  const bad = await client.apply(files('bad'), { commit: 'ab'.repeat(20), base: review?.proposal.base });
  expect(await client.waitForChange(bad.id)).toMatchObject({
    result: 'FAILED',
    undoRevision: first.revision,
  });
  await expect(client.apply(files('late'), { base: review?.proposal.base })).rejects.toMatchObject({
    reason: 'REVISION_CHANGED',
  });
  const command = `slipway apply --undo ${short(bad)}`;
  await expectText(item(bad)).toContain(
    `by eve, commit abababababab Files: ${markup} On nodes: motd To undo it, run ${command} Failed`,
  );
  await expectAccessible(page);
  await item(bad).getByRole('link').click();
  const card = region(page, `Change ${short(bad)}`);
  await expectText(card).toMatch(/Failed Author eve Commit abababababab .* On nodes motd /);
  await expectText(card.locator('code')).toBe(command);
  await expectAccessible(page);

  const [undoReview] = await collect(client.reviewUndo(short(bad)));
  expect(undoReview?.undo?.withdrawn).toMatchObject([{ id: bad.id }]);
  const undo = await client.waitForChange((await client.undo(short(bad))).id);
  expect(undo).toMatchObject({ undoes: bad.id, revision: first.revision });
  await expectText(card).toContain(`It was undone by change ${short(undo)}.`);
  expect(await card.locator('code').count()).toBe(0);
  await card.getByRole('link', { name: 'View its undo' }).click();
  await region(page, `Change ${short(undo)}: undo of ${short(bad)}`).waitFor();
  await expectAccessible(page);

  const again = await client.apply(files('also bad'), { undoOnFailure: true });
  const { undoneBy } = await client.waitForChange(again.id);
  await navigate(page, 'Rollouts');
  await expectText(item(again)).toContain('Failed Undone');
  await expectText(item({ id: undoneBy })).toContain(`automatic undo of ${short(again)}`);
  expect((await client.changes()).changes.map(({ id }) => id)).toEqual([
    undoneBy,
    again.id,
    undo.id,
    bad.id,
    first.id,
  ]);
  expect(await client.stopChange(first.id)).toEqual(await client.change(first.id));
  expect(await site.run('profiles', 'history')).toMatch(new RegExp(`${short(again)} .* failed +undone`));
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
