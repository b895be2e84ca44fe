import { expect, test } from 'vitest';
import { newCursor } from '../../services/provisioner/model/webhook.ts';
import { type ClusterMember, untilBalanced } from '../support/e2e/cluster.ts';
import { operatorEnvironment } from '../support/e2e/fleet-command.ts';
import { slipway } from '../support/fakes/fake-terminal.ts';
import { memberAt, sharedPostgres } from '../support/postgres/fixture.ts';
import { startMember } from '../support/postgres/members.ts';
import { commit, openTestStores, times } from '../support/store-suite.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { ChatRoom } from '../support/webhooks/chat-room.ts';
import { Receiver } from '../support/webhooks/receiver.ts';
import { expectWholeLog, makeUnreliable, untilUnanswered } from '../support/webhooks/unreliable.ts';
import { ClusterSite } from './support/site.ts';

const postgres = sharedPostgres();
const nodes = 60;

test('an unreliable receiver gets exactly the log while the delivering member is killed three times', {
  tags: 'extended',
}, async () => {
  const receiver = await Receiver.start();
  const sawEveryFault = makeUnreliable(receiver, 0.2, 2);
  const site = await ClusterSite.start(postgres(), {
    webhooks: [receiver.settings('cmdb', { timeout: '2s', batch: 10 })],
  });
  const [a, b] = [(await site.addMember('a')).member, (await site.addMember('b')).member];
  const at = ({ address }: ClusterMember) => ({
    ...operatorEnvironment(site.stack),
    SLIPWAY_PROVISIONER: address.replace('127.0.0.1', 'localhost'),
  });
  const isDelivering = async (member: ClusterMember) =>
    (await member.metrics())?.sum('slipway_provisioner_webhook_delivering') === 1;
  await Promise.all([a.start(), b.start()]);

  for (const kill of [1, 2, 3]) {
    await untilBalanced([a, b]);
    await expect.poll(async () => (await isDelivering(a)) !== (await isDelivering(b))).toBe(true);
    const [owner, other] = (await isDelivering(a)) ? [a, b] : [b, a];
    const interrupted = untilUnanswered(receiver);
    const swarm = await site.addSwarm(`round${kill}`, nodes / 3);
    await interrupted;
    await owner.end('SIGKILL');
    const before = receiver.stored.size;
    await expect.poll(() => isDelivering(other)).toBe(true);
    await expect.poll(() => receiver.stored.size, { timeout: 120_000 }).toBeGreaterThan(before);
    await expect.poll(() => swarm.committed(), { timeout: 120_000 }).toBeGreaterThanOrEqual(nodes / 3);
    if (kill < 3) {
      await owner.start();
      continue;
    }
    const events = await expectWholeLog(receiver, at(other), kill);
    expect(events).toBeGreaterThan(nodes * 6);
    process.stdout.write(`${events} events in ${receiver.requests.length} requests\n`);
  }
  expect(sawEveryFault()).toBe(true);
});

test('every member lists, tests and skips, and a member that leaves hands the cursor over', async () => {
  const receiver = await Receiver.start();
  receiver.answer = ({ events }) => (events[0]?.type === 'slipway.test' ? 202 : 500);
  const { url } = await postgres().createDatabase();
  const start = (name: string) =>
    startMember(url, name, { cluster: { url, name, lease: '10s' }, webhooks: [receiver.settings('CMDB')] });
  const members = { a: await start('a'), b: await start('b') };
  const statusAt = async (member: typeof members.a) =>
    JSON.parse((await member.run('webhooks', '--json')).out).webhooks[0];
  const shares = async () =>
    JSON.parse((await members.a.run('cluster', '--json')).out).members.map(
      ({ partitions }: { partitions: number }) => Math.abs(partitions - 128) < 40,
    );
  await expect.poll(shares).toEqual([true, true]);
  await members.a.run('pause');
  await members.b.run('resume');

  for (const [index, member] of Object.values(members).entries()) {
    await expect
      .poll(() => statusAt(member))
      .toMatchObject({
        state: 'WEBHOOK_STATE_RETRYING',
        lastError: 'HTTP 500',
        // A skip removes one event from the lag, and adds WEBHOOK_SKIPPED.
        lagEvents: '2',
      });
    expect((await member.run('webhooks', 'test', 'CMDB')).out).toContain('HTTP 202');
    expect((await member.run('webhooks', 'skip', 'CMDB')).out).toContain(`skipped event ${index + 1}:`);
    expect((await member.run('webhooks', 'skip', 'other')).err).toContain('has no webhook other');
  }

  const isA = (await statusAt(members.a)).owner === 'a';
  const [owner, other] = isA ? [members.a, members.b] : [members.b, members.a];
  await owner.app.stop();
  receiver.answer = () => 204;
  await other.run('pause');
  await expect.poll(() => receiver.sequences).toEqual(['5']);
  await expect.poll(() => statusAt(other)).toMatchObject({ owner: isA ? 'b' : 'a', lagEvents: '0' });
});

test('the next owner of a Slack webhook sends the summary that the previous one could not', async () => {
  const room = await ChatRoom.start();
  room.status = 503;
  const { url } = await postgres().createDatabase();
  const start = (name: string) =>
    startMember(url, name, { webhooks: [room.settings('chat', { interval: '1s' })] });
  const a = await start('a');
  await a.run('pause');
  await expect.poll(() => room.requests.length).toBeGreaterThan(0);
  const b = await start('b');
  await b.run('resume');
  await a.app.stop();
  room.status = 200;
  await expect
    .poll(() => room.messages)
    .toEqual([room.requests[0]?.text, expect.stringMatching(/: 1 event .*\n.*resumed/)]);
});

test('slipway cluster import carries the cursors over', async () => {
  const { url } = await postgres().createDatabase();
  const dataDir = temporaryDirectory();
  const source = await openTestStores({ dataDir });
  await commit(source.events, times(5));
  await source.webhooks.create(['cmdb'], newCursor(source.events.logId, 3));
  await source.close();
  const early = await openTestStores({ member: memberAt(url) });
  await early.webhooks.create(['cmdb'], newCursor(early.events.logId, 0));
  await early.close();

  const env = { SLIPWAY_CLUSTER_URL: url, SLIPWAY_SITE: 'lab' };
  expect((await slipway(['cluster', 'import', '--data-dir', dataDir], { env })).out).toMatch(
    /webhooks: +1\n/,
  );
  const receiver = await Receiver.start();
  await startMember(url, 'a', { webhooks: [receiver.settings('cmdb')] });
  await expect.poll(() => receiver.sequences).toEqual(['4', '5']);
});
