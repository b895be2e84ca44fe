// Tests the dashboard against a cluster whose nodes call home.

import { expect, onTestFinished, test } from 'vitest';
import { ClusterSite } from '../cluster/support/site.ts';
import { untilBalanced } from '../support/e2e/cluster.ts';
import { sharedPostgres } from '../support/postgres/fixture.ts';
import { launchChromium } from './chromium.ts';
import { expectText, openPage, region, startUi } from './support.ts';

const postgres = sharedPostgres();

test("shows the members and their shares, a member's failure, and a node's route", async () => {
  const site = await ClusterSite.start(postgres());
  const [{ member: a }, { member: b }] = await Promise.all([site.addMember('a'), site.addMember('b')]);
  await Promise.all([a.start(), b.start()]);
  await untilBalanced([a, b]);
  await site.addSwarm('branch', 8);
  const { url } = await startUi(site.stack, 'operator', ['--provisioner', a.address]);
  const browser = await launchChromium();
  onTestFinished(() => browser.close());
  const page = await openPage(browser, url);
  const members = page.getByRole('region', { name: 'Cluster' }).getByRole('listitem');

  await expectText(page.getByRole('region', { name: 'Health', exact: true })).toMatch(/^8 nodes Well 8 /);
  await expectText(members).toMatch(/^a \S+ Active [3-6]\d% b \S+ Active [3-6]\d%$/);
  expect(await page.getByRole('button', { name: 'Pause' }).count()).toBe(1);
  await expectText(region(page, 'Needs attention')).toBe('Nothing needs your attention');
  await b.end('SIGKILL');
  await expectText(members).toMatch(/^a \S+ Active 100% b \S+ Down 0%$/);
  await expectText(region(page, 'Needs attention')).toContain('A cluster member has a problem. b: down.');

  await page.goto(`${url}#/node?id=branch-00001.test`);
  await expectText(page.getByRole('region', { name: 'Machine' })).toMatch(
    /Address 127\.[\d.]+ Route call-home/,
  );
  await page.getByText('Details:').click();
  await expectText(page.getByRole('region', { name: 'Runs' })).toMatch(/PROVISIONED .* configure /);
});
