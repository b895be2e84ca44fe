// Runs the exported client against a real site with TLS.

import { expect, onTestFinished, test } from 'vitest';
import { connect, type SlipwayEvent } from '../../client/index.ts';
import { operatorEnvironment, untilConfirmed } from '../support/e2e/fleet-command.ts';
import { prepareStack } from '../support/e2e/workspace.ts';

test('the client controls a fleet, and its subscription outlasts a frozen provisioner', async () => {
  const stack = await prepareStack({ nodes: 3 });
  const { provisioner } = await stack.startAll();
  await untilConfirmed(stack, 3);
  const client = connect({ env: operatorEnvironment(stack) });
  onTestFinished(() => client.close());
  const events: SlipwayEvent[] = [];
  const outages: string[] = [];
  const subscription = (async () => {
    for await (const event of client.events({
      position: 'earliest',
      onDisconnect: ({ code }) => void outages.push(code),
    }))
      if (event.type !== 'GAP') events.push(event);
  })();

  const identities: string[] = [];
  for await (const node of client.nodes({ states: ['CONFIRMED'] })) identities.push(node.identity);
  const [first = '', second = '', third = ''] = identities;
  expect((await client.host(first)).runs).toMatchObject([
    { outcome: 'PROVISIONED', confirmation: 'CONFIRMED' },
  ]);
  expect(await client.testHelper({ identity: first })).toMatchObject({
    outcome: 'PROVISIONED',
    duration: expect.any(Number),
  });
  expect((await client.refusals()).refusals).toEqual([]);
  await expect(client.provision(first)).rejects.toMatchObject({ reason: 'NOT_PROVISIONING' });
  expect(await client.webhooks()).toEqual({ webhooks: [] });
  await expect(client.testWebhook('none')).rejects.toMatchObject({ code: 'NOT_FOUND' });
  await expect(client.skipWebhookEvent('none')).rejects.toMatchObject({ code: 'NOT_FOUND' });
  await expect(client.release('unknown')).rejects.toMatchObject({ code: 'NOT_FOUND' });
  expect((await client.restart(second)).runId).not.toBe('');
  await client.shutdown(third);
  await expect.poll(async () => (await client.totals({ states: ['SHUT_DOWN'] })).total).toBe(1);
  await client.reprovision(first);
  await expect.poll(() => events.filter(({ type }) => type === 'NODE_CONFIRMED').length).toBe(4);

  process.kill(provisioner.pid, 'SIGSTOP');
  try {
    await expect.poll(() => outages).toEqual(['UNAVAILABLE']);
  } finally {
    process.kill(provisioner.pid, 'SIGCONT');
  }
  await expect.poll(async () => (await client.pause('thawed')).pause?.paused).toBe(true);
  expect((await client.resume()).pause?.paused).toBe(false);
  await expect.poll(() => events.map(({ type }) => type)).toContain('RESUMED');
  expect(events).toContainEqual(
    expect.objectContaining({ paused: expect.objectContaining({ message: 'thawed' }) }),
  );
  expect(events.map(({ sequence }) => sequence)).toEqual(events.map((_, index) => index + 1));
  client.close();
  await subscription;
});
