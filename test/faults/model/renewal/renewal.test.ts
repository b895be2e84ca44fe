// Tests the rules of renewal that a random history cannot show.

import { generateKeyPairSync } from 'node:crypto';
import { expect, test } from 'vitest';
import { newAuthority } from '../../simulation/issuer.ts';
import { restoreBackup, takeBackup } from './backups.ts';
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
  const scene = await openScene(await SiteConfiguration.open(true, identities[0]));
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
  const { simulation, site } = await openScene(await SiteConfiguration.open(true, identities[0]));
  simulation.faults.choose = (call) => (call.point === point ? [{ kind: 'LOSE_REQUEST' }] : []);
  await simulation.advance(2 * lifetimesMs.ssh);
  for (const node of simulation.nodes)
    expect(readDisk(node, site, simulation.clock.now()).problems).toEqual(problems);
});

test('a released agent renews after a restore although its claims and directory were edited', async () => {
  const scene = await openScene(await SiteConfiguration.open(true, identities[0]));
  const { simulation, site } = scene;
  const backup = { keyedStore: simulation.keyedStore.copy(), storage: await simulation.storage?.copy() };
  await simulation.advance(lifetimesMs.tls);
  simulation.crashProvisioner();
  Object.assign(simulation, backup);
  site.grant = () => site.latest;
  await site.edit({ collective: 'unreleased', directory: 'srv/tls' });
  await expectValidFor(scene, 3 * lifetimesMs.ssh);
});

test.each(['waits', 'fails'])(
  'a released agent renews a certificate that %s between two restores',
  async (fate) => {
    const scene = await openScene(await SiteConfiguration.open(true, identities[0], 1));
    const { simulation } = scene;
    const { node, workload } = scene.monitors[0] ?? expect.fail();
    const backup = await takeBackup(scene);
    await complete(scene, scene.operator()?.update(node.identity, true));
    await simulation.advance(reportingMs);
    await restoreBackup(scene, backup, fate === 'waits' ? 'dump' : 'undetected');
    workload.hookFails = fate === 'fails';
    // The token is renewed meanwhile, and the site does not know when the certificate expires.
    await simulation.advance(lifetimesMs.tls * 0.6);
    await restoreBackup(scene, backup, 'dump');
    workload.hookFails = false;
    await expectValidFor(scene, lifetimesMs.ssh);
    expectNoViolations(scene);
  },
);

test('a node with a secret does not renew while its agent is too old to protect it', async () => {
  const scene = await openScene(await SiteConfiguration.open(true, undefined, 1));
  const { simulation, site } = scene;
  const [node = expect.fail()] = simulation.nodes;
  site.overrides[node.identity] = {
    secrets: 'password',
    configuration: { password: '{{ secrets.password }}' },
  };
  await site.edit({});
  await complete(scene, scene.operator()?.update(node.identity, true));
  await simulation.advance(lifetimesMs.tls);
  site.released = node.identity;
  await simulation.advance(lifetimesMs.tls);
  expect(readDisk(node, site, simulation.clock.now()).problems).toContain('tls has expired');
  expect(scene.describe(node.identity)).toContain('FEATURE_MISSING');
  site.released = undefined;
  await simulation.advance(recoveryMs);
  await expectValidFor(scene, lifetimesMs.tls);
});

test('a failing hook releases no edit after a restore has lost the last delivery', async () => {
  const scene = await openScene(await SiteConfiguration.open(false, undefined));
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
