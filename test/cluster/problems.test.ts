// Tests that a cluster reports each problem of the site once.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { UnsecuredJWT } from 'jose';
import { expect, test } from 'vitest';
import { sharedPostgres } from '../support/postgres/fixture.js';
import { startMember } from '../support/postgres/members.js';
import { temporaryDirectory } from '../support/temporary-directory.js';
import { ChatRoom } from '../support/webhooks/chat-room.js';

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

test('a database outage is posted while it lasts, and its end afterwards', { tags: 'extended' }, async () => {
  const { a, room, posted } = await startCluster();
  await a.run('pause');
  await expect.poll(() => room.messages, patiently).not.toEqual([]);
  await postgres().stop();
  await expect.poll(() => posted('store'), patiently).toEqual(['Critical']);
  await postgres().start();
  await expect.poll(() => posted('store'), patiently).toEqual(['Critical', 'Resolved']);
});
