import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { slipway, testFolder } from '../../../test/support/fakes/fake-terminal.ts';

test('config check lists the recommended settings that a site lacks, except guards that are turned off', async () => {
  const site = testFolder();
  await slipway(['init', site, '--host', '127.0.0.1']);
  const argv = ['config', 'check', 'provisioner', join(site, 'provisioner.yaml')];
  const lacking = async (env = {}) => {
    const { recommended, ...rest } = JSON.parse((await slipway([...argv, '--json'], { env })).out);
    expect(rest).toEqual({ ok: true, problems: [], warnings: [], notification: expect.any(String) });
    return recommended.map(({ setting }: { setting: string }) => setting);
  };

  expect(await slipway(argv)).toEqual({
    code: 0,
    out: expect.stringMatching(/^ok: .*\n {2}empty_store: closed\n {4}An empty store /s),
    err: '',
  });
  expect(await lacking()).toEqual([
    'publish',
    'node_keys',
    'empty_store',
    'backup_within',
    'require_newer_commit',
    'features.jwt',
  ]);
  appendFileSync(join(site, 'provisioner.yaml'), 'backup_within: 0s\nrequire_newer_commit: false\n');
  expect(await lacking({ SLIPWAY_EMPTY_STORE: 'open' })).toEqual(['publish', 'node_keys', 'features.jwt']);
});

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
