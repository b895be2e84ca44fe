import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { slipway, testFolder } from '../../../test/support/fakes/fake-terminal.ts';

test('config check recommends a webhook for problems, unless the site has one or uses alerts', async () => {
  const site = testFolder();
  await slipway(['init', site, '--host', '127.0.0.1', '--production']);
  const file = join(site, 'provisioner.yaml');
  const original = readFileSync(file, 'utf8');
  const recommends = async (settings: string) => {
    writeFileSync(file, `${original}${settings}\n`);
    const { code, out } = await slipway(['config', 'check', 'provisioner', file, '--json']);
    const { notification, ...rest } = JSON.parse(out);
    expect([code, rest]).toEqual([0, { ok: true, problems: [], warnings: [] }]);
    return notification !== undefined;
  };
  const webhook = (filter: string) =>
    `webhooks: [{ name: chat, url: 'http://127.0.0.1:1/', format: slack, ${filter} }]`;

  expect(await recommends('')).toBe(true);
  expect(await recommends(webhook('types: [node-confirmed]'))).toBe(true);
  expect(await recommends(webhook('outcomes: [failed]'))).toBe(true);
  expect(await recommends(webhook('types: [problem-started]'))).toBe(false);
  expect(await recommends(webhook(''))).toBe(false);
  expect(await recommends('external_alerts: true')).toBe(false);
});
