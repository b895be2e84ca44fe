// Tests what operators' commands leave in the event log, in the views and in the helper's input.

import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { slipway } from '../support/fakes/fake-terminal.ts';
import { provisionedEvent, Site, sighting, startDiscovery, startNodes } from './provisioner-support.ts';

/** Starts a provisioner whose helper defers unrequested returns, and confirms one node. */
async function setUp() {
  const [site, discovery, nodes] = [new Site(), await startDiscovery(), await startNodes()];
  const input = join(site.folder, 'input.json');
  site.write(
    'helper.sh',
    `#!/bin/sh\ncat >${input}\nif grep -q '"requested":false' ${input}; then echo '{"defer": true}'\nelse echo '{"configuration": {"a": "b"}}'; fi\n`,
  );
  const node = nodes.add('n1.example.net');
  let app = await site.start([discovery.address], { token: 's3cret' });
  await discovery.watched(1);
  const run = (...argv: string[]) =>
    slipway([...argv, '--insecure', '--provisioner', app.addresses.api ?? '']);
  const json = async (...argv: string[]) => JSON.parse((await run(...argv, '--json')).out);
  const boot = (provisioning: boolean, until: string) => {
    site.lines.length = 0;
    node.bootNumber += 1;
    node.answers.set('Identify', { provisioning });
    discovery.send((provisioning ? sighting : provisionedEvent)(nodes, node));
    return site.line(({ event }) => event === until);
  };
  const rebuild = async () => {
    await app.stop();
    rmSync(join(site.folder, 'data/nodes.journal'));
    app = await site.start([discovery.address], { token: 's3cret' });
    await discovery.watched(2);
  };
  await boot(true, 'run_finished');
  await boot(false, 'node_confirmed');
  const previous = () => JSON.parse(readFileSync(input, 'utf8')).previous;
  const commands = async () => {
    const { events = [] } = await json('events', '--earliest', '--type', 'operator-command');
    return events.map(({ operatorCommand }: { operatorCommand: object }) => operatorCommand);
  };
  return { site, node, run, json, boot, rebuild, previous, commands };
}

it('names the operator of each command, and emits nothing for a refused one', async () => {
  const { site, node, run, boot, commands } = await setUp();
  expect((await run('provision', node.identity)).code).not.toBe(0);
  for (const command of ['restart', 'release', 'shutdown', 'reprovision'])
    expect(await run(command, node.identity)).toMatchObject({ code: 0 });
  await boot(true, 'run_finished');
  expect((await run('reprovision', node.identity)).code).not.toBe(0);
  site.lines.length = 0;
  await run('provision', node.identity);
  await site.line(({ event }) => event === 'run_finished');
  const actions = ['RESTART', 'RELEASE', 'SHUTDOWN', 'REPROVISION', 'PROVISION'];
  await expect
    .poll(commands)
    .toMatchObject(actions.map((action) => ({ action: `OPERATOR_ACTION_${action}`, by: '127.0.0.1' })));
  expect((await run('events', '--earliest')).out).toMatch(/HOST_QUEUED .* reprovisioned by 127\.0\.0\.1/);
});

it('shows a shutdown in every view, also from the event log alone, until the node starts again', async () => {
  const { node, run, json, boot, rebuild } = await setUp();
  await run('shutdown', node.identity);
  for (const step of [async () => {}, rebuild]) {
    await step();
    const [record] = (await json('fleet')).records;
    expect(record.state).toBe('NODE_STATE_SHUT_DOWN');
    expect((await json('host', node.identity)).record).toEqual(record);
    expect((await run('why', node.identity)).out).toMatch(/^n1\S+ is inactive.*shut down.*\(127\.0\.0\.1\)/s);
    expect((await run('host', node.identity)).out).toMatch(/^ *state +shut down/m);
    expect((await run('status', '--verbose')).out).toMatch(/^states +1 node: 1 shut down$/m);
  }
  await boot(false, 'node_reconfirmed');
  expect((await run('host', node.identity)).out).toMatch(/^ *state +confirmed/m);
});

it('tells the helper that a return was requested, also from the event log alone', async () => {
  const { node, run, boot, rebuild, previous } = await setUp();
  await run('reprovision', node.identity);
  await rebuild();
  expect(await boot(true, 'run_finished')).toMatchObject({ outcome: 'PROVISIONED' });
  expect(previous()).toMatchObject({ requested: true });
  await boot(false, 'node_confirmed');
  expect(await boot(true, 'run_finished')).toMatchObject({ outcome: 'DEFERRED' });
  expect(previous()).toMatchObject({ requested: false });
});

it('confirms a node again after another machine with its name was deferred', async () => {
  const { node, run, json, boot } = await setUp();
  const { runId, configurationDigest } = node;
  expect(await boot(true, 'run_finished')).toMatchObject({ outcome: 'DEFERRED' });
  Object.assign(node, { runId, configurationDigest });
  await boot(false, 'node_reconfirmed');
  const confirmed = { state: 'NODE_STATE_CONFIRMED', confirmedRunId: runId, bootId: node.bootId };
  expect((await json('fleet')).records).toMatchObject([confirmed]);
  expect((await run('why', node.identity)).out).toMatch(/^n1\S+ is well.\s+It was configured by the helper/);
  expect(await run('restart', node.identity)).toMatchObject({ code: 0 });
});
