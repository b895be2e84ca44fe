// Tests members whose settings differ.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { shareOf } from '../../services/provisioner/cluster/placement.ts';
import { partitionOf } from '../../services/provisioner/model/partition.ts';
import { metric, startDiscovery } from '../integration/provisioner-support.ts';
import { sharedPostgres } from '../support/postgres/fixture.ts';
import { startMember, type TestMember } from '../support/postgres/members.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { Receiver } from '../support/webhooks/receiver.ts';

const postgres = sharedPostgres();

async function setUp() {
  const { url } = await postgres().createDatabase();
  const { address } = await startDiscovery();
  return (name: string, settings: object) =>
    startMember(url, name, {
      discovery: address,
      helper: '/bin/cat',
      cluster: { url, name, lease: '6s' },
      ...settings,
    });
}

async function differences(member: TestMember): Promise<string[][]> {
  const { members } = JSON.parse((await member.run('cluster', '--json')).out);
  return members.map(({ differingSettings = [] }) => differingSettings);
}

function fileWith(text: string): string {
  const file = join(temporaryDirectory(), 'file');
  writeFileSync(file, text, { mode: 0o600 });
  return file;
}

it('names the settings that differ, by their content and without their values', async () => {
  const start = await setUp();
  const jwt = {
    features: { jwt: true },
    jwt_verify_cert: 'd75a980182b10ab7d54bfed3c964073a0ee172f3daa62325af021a68f707511a',
  };
  const a = await start('a', {
    ...jwt,
    profiles: fileWith('profiles: []'),
    token: 'first-secret',
    node_networks: ['10.0.0.0/8', '127.0.0.0/8'],
  });
  const b = await start('b', {
    ...jwt,
    jwt_verify_cert: fileWith(jwt.jwt_verify_cert),
    token_file: fileWith('first-secret\n'),
    node_networks: ['127.0.0.0/8', '10.0.0.0/8'],
    workers: 2,
    profiles: fileWith('profiles: []'),
    events: { max_count: 1_000 },
  });
  const c = await start('c', {
    ...jwt,
    token: 'other-secret',
    node_networks: ['10.0.0.0/8', '127.0.0.0/8'],
    revoked_tokens: fileWith('jti:one\n'),
    profiles: fileWith('profiles: [] # edited'),
  });
  await expect
    .poll(() => differences(a))
    .toEqual([[], ['events.max_count'], ['profiles', 'revoked_tokens', 'token']]);
  expect(await metric(a.app, 'cluster_members_differing')).toBe(2);
  const line = await c.site.line(({ event, member }) => event === 'member_settings_differ' && member === 'a');
  expect(line).toMatchObject({ level: 'warn', settings: ['profiles', 'revoked_tokens', 'token'] });
  expect(
    JSON.stringify([await a.run('status', '--json'), a.site.lines, b.site.lines, c.site.lines]),
  ).not.toMatch(/(first|other)-secret/);
});

it("compares a webhook's format and header values, but not how they are given", async () => {
  const start = await setUp();
  const receiver = await Receiver.start();
  const a = await start('a', {
    webhooks: ['same', 'header', 'format'].map((name) =>
      receiver.settings(name, { headers: { Key: 'one' } }),
    ),
  });
  await start('b', {
    webhooks: [
      receiver.settings('same', { headers: { key: { file: fileWith('one\n') } } }),
      receiver.settings('header', { headers: { Key: { file: fileWith('two\n') } } }),
      receiver.settings('format', { headers: { Key: 'one' }, format: 'slack' }),
    ],
  });
  await expect.poll(() => differences(a)).toEqual([[], ['webhooks.format', 'webhooks.header']]);
});

it('delivers, tests and skips a webhook although the owner of its name lacks it', async () => {
  const start = await setUp();
  const receiver = await Receiver.start();
  receiver.answer = ({ events }) => (events[0]?.type === 'slipway.paused' ? 500 : 204);
  const [lacking, having] = shareOf('a', ['a', 'b']).has(partitionOf('cmdb'))
    ? (['a', 'b'] as const)
    : (['b', 'a'] as const);
  const without = await start(lacking, {});
  const other = await start(having, { webhooks: [receiver.settings('cmdb')] });
  await expect.poll(async () => (await differences(without)).flat()).toEqual(['webhooks.cmdb']);
  await expect.poll(() => metric(other.app, 'cluster_partitions_owned')).toBe(128);
  await without.run('pause');
  await without.run('resume');

  await expect
    .poll(async () => JSON.parse((await other.run('webhooks', '--json')).out).webhooks)
    .toMatchObject([{ owner: having, state: 'WEBHOOK_STATE_RETRYING' }]);
  expect((await without.run('status')).out).toMatch(/^A webhook is failing.\n +cmdb: retrying/m);
  expect((await without.run('webhooks', 'skip', 'cmdb')).out).toContain('skipped event 1:');
  await expect.poll(() => receiver.sequences[0]).toBe('2');
  expect((await without.run('webhooks', 'test', 'cmdb')).out).toContain('HTTP 204');
});
