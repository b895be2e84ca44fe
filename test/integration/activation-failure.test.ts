// Reports activation failures to a real provisioner with a real event log, across restarts.

import { expect, it } from 'vitest';
import { systemClock } from '../../shared/async/clock.ts';
import { NodeEventType } from '../../shared/gen/slipway/discovery/v1/discovery.ts';
import { eventMessage, synced, wireNode } from '../support/fakes/fake-discovery.ts';
import { slipway } from '../support/fakes/fake-terminal.ts';
import { contractClient } from './provisioner-client.ts';
import {
  metric,
  provisionedEvent,
  Site,
  sighting,
  startDiscovery,
  startNodes,
} from './provisioner-support.ts';

const message = 'hooks.activate exited with code 1\nnginx: [emerg] unknown directive';
const rolledBack = { confirmation: 'CONFIRMATION_ACTIVATION_FAILED', activation_message: message };

/** Starts a provisioner and lets it provision one node. */
async function setUp() {
  const [site, discovery, nodes] = [new Site(), await startDiscovery(), await startNodes()];
  const node = nodes.add('n1.example.net');
  // An agent can mask only a profile's secrets.
  site.write('profiles.yaml', 'profiles: [{ name: web, match: { identity: "*" }, configuration: { a: b } }]');
  const start = () => site.start([discovery.address], { profiles: 'profiles.yaml' });
  const app = await start();
  await discovery.watched(1);
  const logged = (name: string) => site.line(({ event }) => event === name);
  discovery.send(sighting(nodes, node));
  await logged('run_finished');
  /** Reboots the node and returns the STARTUP event that reports the rollback of its last run. */
  const rollBack = (changes = {}) => {
    node.bootNumber += 1;
    const { identity, bootId, runId } = node;
    const activationFailure = { runId, message, secretsMasked: true, ...changes };
    return eventMessage({
      type: NodeEventType.STARTUP,
      node: wireNode({ identity, bootId, address: nodes.addressOf(node), activationFailure }),
    });
  };
  return { site, discovery, nodes, node, app, start, logged, rollBack };
}

it('shows the failure, retries on request and resets the count after a confirmation', async () => {
  const { site, discovery, nodes, node, app, logged, rollBack } = await setUp();
  const { identity, runId } = node;
  const call = contractClient(app);
  discovery.send(rollBack());
  expect(await logged('activation_failed')).toMatchObject({
    level: 'warn',
    identity,
    run_id: runId,
    message,
  });
  expect(await metric(app, 'activation_failures_total')).toBe(1);
  expect(await metric(app, 'rollback_failures_total')).toBe(0);
  const host = {
    state: 'HOST_STATE_BACKING_OFF',
    failures_in_a_row: 1,
    last_confirmation: rolledBack.confirmation,
  };
  expect(await call('ListHosts', {})).toMatchObject({ hosts: [host] });
  expect(await call('GetHost', { identity })).toMatchObject({
    host,
    waits: [{ cause: 'WAIT_CAUSE_BACKOFF' }],
    runs: [{ outcome: 'OUTCOME_PROVISIONED', ...rolledBack }],
  });

  site.lines.length = 0;
  await call('ProvisionHost', { identity });
  await logged('run_finished');
  node.bootNumber += 1;
  discovery.send(provisionedEvent(nodes, node));
  await logged('node_confirmed');
  expect(await call('GetHost', { identity })).toMatchObject({
    host: { failures_in_a_row: 0 },
    runs: [{ confirmation: 'CONFIRMATION_CONFIRMED' }, rolledBack],
  });
});

it.each([
  ['the flag', { rollbackFailed: true }],
  ['only the message, as older agents do', { message: `rollback incomplete: /etc/a\n${message}` }],
])('gives a failed rollback its own reason if the node sets %s', async (_name, changes) => {
  const { discovery, app, logged, rollBack } = await setUp();
  discovery.send(rollBack(changes));
  await logged('activation_failed');
  expect(await metric(app, 'rollback_failures_total')).toBe(1);
  const run = async (...argv: string[]) =>
    (await slipway([...argv, '--insecure', '--provisioner', app.addresses.api ?? ''])).out;
  await expect
    .poll(() => run('fleet', '--reason', 'ROLLBACK_FAILED', '--json'), { timeout: 20_000 })
    .toContain('n1.example.net');
  expect(await run('why', 'n1.example.net', '--verbose')).toMatch(
    /health +failing\nfindings +ROLLBACK_FAILED.*may\s+be\s+down.*unknown\s+directive/s,
  );
  expect(await run('events', '--earliest', '--type', 'activation-failed')).toContain('ROLLBACK_FAILED');
  expect(await run('events', '--earliest', '--json')).toMatch(/"reason": ?"ROLLBACK_FAILED"/);
});

it('learns of a failure from the snapshot after a restart, and does not emit it again after another', async () => {
  const { site, discovery, node, app, start, logged, rollBack } = await setUp();
  await app.stop();
  const startup = rollBack();
  discovery.greet = () => [startup, synced()];

  const second = await start();
  await logged('activation_failed');
  expect(await contractClient(second)('GetHost', { identity: node.identity })).toMatchObject({
    host: { state: 'HOST_STATE_BACKING_OFF' },
  });
  await second.stop();

  site.lines.length = 0;
  const afterBackoff = { ...systemClock, now: () => Date.now() + 300_000 };
  const third = await site.start([discovery.address], {}, afterBackoff);
  await logged('run_finished');
  expect(await metric(third, 'activation_failures_total')).toBe(0);
  expect(await contractClient(third)('GetHost', { identity: node.identity })).toMatchObject({
    runs: [{ earlier: false }, { earlier: true, ...rolledBack }],
  });
});
