// Tests the rules of renewal that a random history cannot show.

import { generateKeyPairSync } from 'node:crypto';
import { expect, test } from 'vitest';
import { newAuthority } from '../../simulation/issuer.ts';
import { readDisk } from './disk.ts';
import {
  eventually,
  expectNoViolations,
  expectValidFor,
  healthProblems,
  recoveryMs,
  reportingMs,
} from './recovery.ts';
import { complete, openScene } from './scene.ts';
import { identities, lifetimesMs, SiteConfiguration } from './site-configuration.ts';

// In a random history, another fault could always explain a renewal.
test.each(['tls', 'ssh'] as const)('a new %s CA makes nodes outdated, and renews nothing', async (kind) => {
  const scene = await openScene(await SiteConfiguration.open(true));
  const { simulation, site } = scene;
  if (kind === 'tls') site.authorities.tls.current = await newAuthority(simulation.clock.now());
  else site.authorities.ssh.current = generateKeyPairSync('ed25519').privateKey;
  await simulation.advance(lifetimesMs.tls / 3);
  expect(identities.map((identity) => simulation.faults.count(identity, 'Configure'))).toEqual([1, 1, 1]);
  await eventually(scene, 'new CA', 0, healthProblems);
});

test.each([
  ['Signing', ['token has expired']],
  ['Signer', ['tls has expired']],
])('an outage of the %s holds back no other credential', async (point, problems) => {
  const { simulation, site } = await openScene(await SiteConfiguration.open(true));
  simulation.faults.choose = (call) => (call.point === point ? [{ kind: 'LOSE_REQUEST' }] : []);
  await simulation.advance(2 * lifetimesMs.ssh);
  for (const node of simulation.nodes)
    expect(readDisk(node, site, simulation.clock.now()).problems).toEqual(problems);
});

test('a node with a secret renews while its agent is too old for an update', async () => {
  const scene = await openScene(await SiteConfiguration.open(true, 1));
  const { simulation, site } = scene;
  const [node = expect.fail()] = simulation.nodes;
  site.overrides[node.identity] = {
    secrets: 'password',
    configuration: { password: '{{ secrets.password }}' },
  };
  await site.edit({});
  await complete(scene, scene.operator()?.update(node.identity, true));
  await simulation.advance(reportingMs);
  site.oldAgent = node.identity;
  await complete(scene, scene.operator()?.update(node.identity, true));
  await simulation.advance(reportingMs);
  expect(simulation.faults.count(node.identity, 'Configure')).toBe(2);
  expect(simulation.provisioner?.records.get(node.identity)?.update?.reason).toBe('AGENT_TOO_OLD');
  await expectValidFor(scene, 2 * lifetimesMs.ssh);
});

test('a failing hook releases no edit after a restore has lost the last delivery', async () => {
  const scene = await openScene(await SiteConfiguration.open(false));
  const { simulation, site } = scene;
  const { node, workload } = scene.monitors[0] ?? expect.fail();
  const backup = { keyedStore: simulation.keyedStore.copy(), storage: await simulation.storage?.copy() };
  await complete(scene, scene.operator()?.update(node.identity, true));
  await simulation.advance(reportingMs);
  simulation.crashProvisioner();
  Object.assign(simulation, backup);
  await simulation.advance(lifetimesMs.tls);
  await site.edit({ collective: 'unreleased', names: ['unreleased.example.net'] });
  workload.hookFails = true;
  await simulation.advance(lifetimesMs.ssh);
  expect(readDisk(node, site, simulation.clock.now()).problems).toEqual(['tls has expired']);
  workload.hookFails = false;
  await simulation.advance(recoveryMs);
  await expectValidFor(scene, lifetimesMs.tls);
  expectNoViolations(scene);
});
