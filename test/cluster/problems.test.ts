// Tests that a cluster reports each problem of the site once.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { UnsecuredJWT } from 'jose';
import { expect, onTestFinished, test } from 'vitest';
import { freePorts } from '../../cli/demo/launch/ports.ts';
import { Database } from '../../services/provisioner/state/store/postgres/database.ts';
import { Secret } from '../../shared/trust/secret.ts';
import { KeySite } from '../support/e2e/node-keys/site.ts';
import { sharedPostgres } from '../support/postgres/fixture.ts';
import { startMember } from '../support/postgres/members.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { ChatRoom } from '../support/webhooks/chat-room.ts';

const postgres = sharedPostgres();
const patiently = { timeout: 120_000, interval: 250 };

async function startCluster(settings: object = {}) {
  const room = await ChatRoom.start();
  const { url } = await postgres().createDatabase();
  const start = (name: string) =>
    startMember(url, name, { webhooks: [room.settings('chat', { interval: '1s' })], ...settings });
  const a = await start('a');
  await start('b');
  const posted = (kind: string) => room.messages.join().match(new RegExp(`\\w+(?= problem \\(${kind})`, 'g'));
  return { a, room, posted };
}

test('an expired token is listed for both members, and posted once', async () => {
  const directory = temporaryDirectory();
  const token = join(directory, 'provisioning.jwt');
  writeFileSync(token, `\ufeff${new UnsecuredJWT({ exp: 1_000 }).encode()}\r\n`);
  const { a, posted } = await startCluster({ expiry_files: [token, join(directory, 'missing.pem')] });
  await expect.poll(() => posted('credential'), patiently).toEqual(['Critical']);
  const { ready, siteProblems } = JSON.parse((await a.run('status', '--json')).out);
  expect(ready).toBe(true);
  expect(
    siteProblems.problems.filter(({ subject }: { subject: string }) => subject.startsWith(directory)),
  ).toMatchObject([{ kind: 'CREDENTIAL_EXPIRY', subject: token, members: ['a', 'b'] }]);
});

test('a member that is down is a problem until it is forgotten', { tags: 'extended' }, async () => {
  const { url } = await postgres().createDatabase();
  const a = await startMember(url, 'a');
  const database = await Database.create(new Secret(url), 'lab');
  onTestFinished(() => database.close());
  await database.query(
    `insert into ${database.schema}.members
     select 'gone', 'instance', address, version, peer_token, 'DOWN', 1, past, past, past
     from ${database.schema}.members, (select now() - interval '1 year' as past) as times`,
  );
  const kinds = async () => {
    const { siteProblems } = JSON.parse((await a.run('status', '--json')).out);
    return siteProblems.problems.map(({ kind }: { kind: string }) => kind);
  };
  await expect.poll(kinds, patiently).toContain('MEMBER_DOWN');
  expect((await a.run('cluster', 'forget', 'a')).code).toBe(3);
  expect((await a.run('cluster', 'forget', 'gone')).code).toBe(0);
  await expect.poll(kinds, patiently).not.toContain('MEMBER_DOWN');
});

test('a database outage is posted while it lasts, and its end afterwards', { tags: 'extended' }, async () => {
  const { a, room, posted } = await startCluster();
  await a.run('pause');
  await expect.poll(() => room.messages, patiently).not.toEqual([]);
  await postgres().stop();
  await expect.poll(() => posted('store'), patiently).toEqual(['Critical']);
  await postgres().start();
  await expect.poll(() => posted('store'), patiently).toEqual(['Critical', 'Resolved']);
});

test('machines that wait for approval are posted once, and end once, without a listed problem', {
  tags: 'extended',
  timeout: 400_000,
}, async () => {
  const room = await ChatRoom.start();
  const { url } = await postgres().createDatabase();
  const webhooks = [room.settings('chat', { interval: '1s', types: ['problem-started', 'problem-ended'] })];
  const site = await KeySite.prepare({ node_keys: 'required', interval: '3s', webhooks });
  onTestFinished(({ task }) => site.close(task.result?.state === 'fail'));
  site.configure('discovery', { interval: '3s', report_interval: '3s' });
  await site.startDiscovery();
  for (const name of ['a', 'b']) {
    const { api, monitor } = await freePorts(['api', 'monitor']);
    const settings = {
      listen: `127.0.0.1:${api}`,
      monitor_port: monitor,
      data_dir: name,
      empty_store: 'open',
    };
    site.configure('provisioner', { ...settings, cluster: { name, url } }, name);
    site.service('provisioner', name);
    site.connectTo(api);
  }
  const token = await site.token('wait', ['--require-approval']);
  site.spawn('wait', [
    ...['mock-node', '--node-key', '--nodes', '4', '--identity', 'wait.test', '--call-home-keep-open'],
    ...['--start-within', '0s', '--discovery', `127.0.0.1:${site.ports.nodes}`, '--jwt-file', token],
  ]);
  const posted = () =>
    room.messages.join().match(/(Resolved p|P)roblem \((approval|node)[^)]*\)(, \d+ times)?/g);

  await expect.poll(posted, patiently).toEqual(['Problem (approval required)']);
  expect((await site.client.status()).siteProblems?.problems).toEqual([]);
  for (const number of [1, 2, 3, 4]) await site.client.approve(`wait-0000${number}.test`);
  await expect
    .poll(posted, patiently)
    .toEqual(['Problem (approval required)', 'Resolved problem (approval required)']);
});
