// Approves machines, rolls out a plan and works through the attention list in Chromium, on a site with node keys and
// profiles. Every page is checked for accessibility on the way.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'csv-parse/sync';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { editWebProfile, validEdit, writeProfiles } from '../../cli/demo/profiles.ts';
import { startNewMachines } from '../../cli/demo/tour.ts';
import { operate, untilConfirmed } from '../support/e2e/fleet-command.ts';
import { testFolder } from '../support/fakes/fake-terminal.ts';
import { Receiver } from '../support/webhooks/receiver.ts';
import { launchChromium } from './chromium.ts';
import {
  button,
  confirm,
  expectAccessible,
  expectText,
  names,
  navigate,
  openPage,
  region,
  startSite,
  startUi,
} from './support.ts';

let browser: Browser;
beforeAll(async () => {
  browser = await launchChromium();
});
afterAll(() => browser.close());

const node = (number: number) => `node-0000${number}.swarm.local`;
const attention = (page: Page, text: string) =>
  region(page, 'Needs attention').getByRole('listitem').filter({ hasText: text });

/** Starts four confirmed nodes with the profile web, whose faults can be changed. */
async function startTeamSite(settings: Record<string, unknown> = {}) {
  const folder = testFolder();
  const faults = join(folder, 'faults.txt');
  writeFileSync(faults, '');
  await writeProfiles(folder);
  const { stack } = await startSite({
    discovery: { interval: '5s' },
    provisioner: { interval: '5s', profiles: join(folder, 'profiles.yaml'), ...settings },
    swarm: ['--fault-file', faults],
  });
  await stack.start('mock-node');
  await untilConfirmed(stack, 4);
  const page = await openPage(browser, (await startUi(stack)).url);
  return { stack, folder, page, setFaults: (text: string) => writeFileSync(faults, text) };
}

test('approves a machine, shows its key and configuration, and sorts, exports and retires nodes', async () => {
  const { stack, page } = await startTeamSite();
  // The dashboard started after the runs, so only the event log can supply their throughput.
  const stream = await page.evaluate<string>(`new Promise((resolve) => {
    new EventSource('api/live').onmessage = ({ data }) => data.includes('"samples"') && resolve(data) })`);
  expect(JSON.parse(stream).samples.some(({ confirmed }: { confirmed: number }) => confirmed > 0)).toBe(true);

  await startNewMachines(stack);
  await attention(page, '3 machines waiting for approval').getByRole('link').click();
  const name = 'new-00001.swarm.local';
  const fingerprint = await region(page, 'Waiting for approval')
    .getByRole('row', { name })
    .locator('code')
    .textContent();
  expect((await operate(stack, ['identity', 'pending'])).out).toContain(`${name}  ${fingerprint}`);
  await expectAccessible(page);
  // The browser emits a dialog's close event later, which must not dismiss the next dialog.
  await button(page, `Retire ${name}`).click();
  await expectText(page.getByRole('dialog')).toContain(`Retire ${name}?`);
  await page.evaluate(`new Promise((resolve) => {
    const dialog = document.querySelector('dialog');
    dialog.addEventListener('close', () => resolve());
    dialog.close();
    document.querySelector('[aria-label="Approve ${name}"]').click() })`);
  await expectText(page.getByRole('dialog')).toContain(fingerprint);
  await expectAccessible(page);
  await page.getByRole('dialog').getByRole('button', { name: 'Approve' }).click();
  // The other rows move when this one leaves the table.
  await button(page, `Approve ${name}`).waitFor({ state: 'detached' });
  await confirm(page, 'Retire new-00002.swarm.local', 'Retire');
  await expectText(region(page, 'Bound and retired names')).toMatch(
    /Bound Approved by operator .* Retired Retired by operator/,
  );

  await page.getByRole('link', { name }).click();
  await expectText(region(page, 'Configuration')).toMatch(
    /^Configuration Profile web Revision \w{8} .*Files \/etc\/motd \/etc\/nginx\/conf.d\/site.conf$/,
  );
  await page.getByText('Details:').click();
  await expectText(region(page, 'Findings and states')).toContain('Condition');
  await expectText(region(page, 'Node key')).toContain(fingerprint);
  await expectText(region(page, 'Credentials')).toContain(`TLS ${name} Issued for 60 d in /etc/nginx/tls`);
  await expectText(region(page, 'Credentials')).toContain('expires in');
  await expectText(region(page, 'Credentials')).not.toContain('expire in');
  await expectText(region(page, 'Configuration')).not.toContain('expire');
  await expectText(region(page, 'Facts')).toContain(`fqdn ${name}`);
  await expectText(region(page, 'Operator actions')).toContain('Approved Approved by operator');
  expect(await page.getByRole('main').textContent()).not.toMatch(/ssl_protocols|provisioned by Slipway/);
  await expectAccessible(page);

  await navigate(page, 'Nodes');
  await page.getByRole('searchbox').fill('node-*');
  await names(page).toHaveLength(4);
  await button(page, 'Node').click();
  await names(page).toEqual([4, 3, 2, 1].map(node));
  for (const number of [1, 4]) await page.getByLabel(`Select ${node(number)}`).check();
  await expectAccessible(page);
  const exported = async () => {
    const [download] = await Promise.all([page.waitForEvent('download'), button(page, 'Export CSV').click()]);
    const rows = parse<{ identity: string }>(readFileSync(await download.path()), {
      bom: true,
      columns: true,
    });
    return rows.map(({ identity }) => identity);
  };
  expect(await exported()).toEqual([1, 4].map(node));
  await confirm(page, 'Retire');
  await expectText(page.getByRole('status')).toBe('Retired 2 names');
  await button(page, 'More filters').click();
  await page.getByLabel('Provisioning state').selectOption('confirmed');
  await names(page).toEqual([3, 2].map(node));
  expect(await exported()).toEqual([2, 3].map(node));

  await page.getByLabel(`Select ${node(2)}`).check();
  await button(page, 'Select all 2').click();
  await expectText(region(page, 'Selection')).toContain('2 nodes selected');
  await confirm(page, 'Restart');
  await expectText(region(page, 'Progress')).toBe('2 restarted');
  await expectText(page.locator('.title')).toBe('Changes / Restart of 2 nodes Succeeded');

  await navigate(page, 'Events');
  await expectText(page.locator('td.type')).toMatch(/Restart requested .*Retired .*Approved .*Confirmed/);
  await expectText(page.locator('td.type')).not.toMatch(/Step|Run started|Deferred/);
  await expectAccessible(page);
  await page.getByRole('switch').click();
  await expectText(page.locator('td.type')).toContain('Step completed');
});

test('rolls out a plan, and leads from the overview to a stopped rollout, its node and a failing webhook', {
  tags: 'extended',
}, async () => {
  const receiver = await Receiver.start();
  receiver.answer = () => 500;
  const { folder, page, setFaults } = await startTeamSite({
    webhooks: [{ name: 'cmdb', url: `http://${receiver.address}/`, secret_file: receiver.secretFile }],
  });
  await navigate(page, 'Changes');
  await page.getByRole('link', { name: 'Plan changes' }).click();
  await page.getByText('Nothing would change').waitFor();

  await editWebProfile(folder, validEdit);
  await button(page, 'Plan again').click();
  await expectText(page.locator('.plan-group')).toMatch(
    /^4 nodes Would change Profile web Changed \S+\/site.conf node/,
  );
  await expectAccessible(page);
  await confirm(page, 'Roll out to 4 nodes', 'Start rollout');
  await expectText(region(page, 'Progress')).toBe('4 updated');
  setFaults(`${node(2)}/configure:error:INVALID_ARGUMENT\n${node(3)}/configure:hang\n`);
  await navigate(page, 'Changes');
  await expectAccessible(page);

  writeFileSync(join(folder, 'site.conf'), 'server {}\n');
  await page.getByRole('link', { name: 'Plan changes' }).click();
  await button(page, 'Roll out to 4 nodes').click();
  await page.getByLabel('Nodes at once').fill('1');
  await button(page, 'Start rollout').click();
  await expectText(region(page, 'Progress')).toBe('1 updated, 1 failed, 2 untouched');
  await expectText(page.locator('.title .badge')).toBe('Failed');
  await expectText(region(page, 'Failures')).toContain(`${node(2)} Failed`);
  await button(page, 'Resume rollout').waitFor();
  await expectAccessible(page);

  await navigate(page, 'Overview');
  await expectText(attention(page, 'Update of 4 nodes failed')).toContain(
    `1 node failed an update: ${node(2)}`,
  );
  expect(await attention(page, 'failed an update').count()).toBe(1);
  await expectAccessible(page);
  await attention(page, 'A webhook is failing').getByRole('link').click();
  await expectText(page.locator('.banners')).toContain('Fix the receiver');
  await expectText(region(page, 'Webhooks')).toMatch(/cmdb .*HTTP 500.* Retrying/);
  await expectAccessible(page);
  receiver.answer = () => 204;
  await confirm(page, 'Test cmdb', 'Send sample');
  await expectText(page.getByRole('status')).toContain('HTTP 204');

  await navigate(page, 'Overview');
  await attention(page, 'Update of 4 nodes failed').getByRole('link').click();
  await confirm(page, 'Resume rollout');
  await confirm(page, 'Stop');
  await expectText(page.locator('.title .badge')).toBe('Failed');
  await page.getByText(/stopped .*operator|operator .*stopped/i).waitFor();
});
