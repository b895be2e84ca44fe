// Tests `slipway plan` and the client's plan against a provisioner, with fake discovery and nodes.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { connect } from '../../client/index.ts';
import { slipway } from '../support/fakes/fake-terminal.ts';
import { provisionedEvent, Site, snapshotOf, startDiscovery, startNodes } from './provisioner-support.ts';

const profiles = (zone: string) => `
profiles:
  - name: web
    match: { identity: "web-*" }
    configuration: { plugin.choria.server.provision: false, zone: ${zone} }
`;

it('plans an edit that was just saved, after a restart, and dry-runs the helper', async () => {
  const [site, discovery, nodes] = [new Site(), await startDiscovery(), await startNodes()];
  const fleet = ['other', 'web-1', 'web-2'].map((identity) => nodes.add(identity));
  const inputs = join(site.folder, 'inputs');
  const reply = '{"configuration": {"plugin.choria.server.provision": "false"}}';
  site.write('helper.sh', `#!/bin/sh\ncat >> '${inputs}'\necho '${reply}'\n`);
  site.write('profiles.yaml', profiles('eu'));
  discovery.greet = snapshotOf(nodes, ...fleet);
  const settings = { profiles: 'profiles.yaml', helper_dry_run: true };
  const first = await site.start([discovery.address], settings);
  for (const node of fleet) {
    await site.line(({ event, identity }) => event === 'run_finished' && identity === node.identity);
    discovery.send(provisionedEvent(nodes, node));
    await site.line(({ event, identity }) => event === 'node_confirmed' && identity === node.identity);
  }
  await first.stop();
  discovery.greet = snapshotOf(nodes);
  const provisioner = (await site.start([discovery.address], settings)).addresses.api ?? '';
  const run = (...args: string[]) => slipway([...args, '--insecure', '--provisioner', provisioner]);

  site.write('profiles.yaml', profiles('us'));
  const { out } = await run('plan');
  expect(out).toMatch(
    /2 nodes would change \(profile web\):\n {2}changed {2}server.conf\n.*not known.*\n +web-1, web-2/,
  );
  expect(out).toContain(`slipway reprovision --all --provisioner ${provisioner} --insecure\n`);
  const calls = readFileSync(inputs, 'utf8').trim().split('\n');
  expect(calls.map((line) => JSON.parse(line).dry_run)).toEqual([undefined, true]);

  const json = JSON.parse((await run('plan', 'other', '--json')).out);
  expect(json.nodes).toMatchObject([{ identity: 'other', result: 'PLAN_RESULT_UNCHANGED' }]);
  expect(await run('plan', 'nobody')).toMatchObject({ code: 3 });
  expect((await run('helper', 'test', 'web-1', '--json')).out).toContain('"zone": "us"');

  const client = connect({ provisioner, insecure: true, env: {} });
  onTestFinished(() => client.close());
  const { value } = await client.plan({ match: 'web-*' }).next();
  expect(value).toMatchObject({ result: 'CHANGED', changed: ['server.conf'], revision: json.revision });

  expect((await client.delivery('web-1')).delivery).toMatchObject({
    paths: ['server.conf'],
    credentials: [],
  });
  expect(await client.delivery('nobody')).toEqual({});
  expect(await client.problems()).toEqual({ groups: [], unavailable: [] });

  // An update, too, uses an edit that was just saved.
  site.write('profiles.yaml', profiles('asia'));
  await expect(client.update('web-1')).rejects.toMatchObject({ reason: 'NOT_ENROLLED' });
  expect((await client.status()).profiles?.revision).not.toBe(json.revision);
  site.write('profiles.yaml', profiles('us'));
  expect((await client.startRollout('UPDATE', ['web-1'])).rollout?.revision).toBe(json.revision);
});
