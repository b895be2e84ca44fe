// The situations that produce the findings about a node's services.

import { mkdirSync } from 'node:fs';
import { expect } from 'vitest';
import { freePorts } from '../../../../cli/demo/launch/ports.ts';
import { readOrEmpty } from '../../../../shared/files/text-file.ts';
import { routes } from '../node-keys/machine.ts';
import { eventually } from '../node-keys/program.ts';
import type { FindingCase, Step } from './case.ts';
import type { Scene, SceneNode } from './scene.ts';

/** Returns a profile with the service `shop` and its file, and with an unrelated file. */
function shopProfile(node: SceneNode, { site }: Scene, activate: string, content: string, motd = 'first') {
  const directory = site.path(`${node.identity}-shop`);
  const files = [
    { path: `${directory}/conf`, content },
    { path: 'motd', content: motd },
  ];
  return { services: { shop: { paths: [directory], activate } }, files };
}

const unlessBroken = (node: SceneNode) => `test ! -e ${node.machine.path('activate.broken')}`;

/** The rollback of `shop` fails, and the profile is reverted. An unrelated update then succeeds. */
async function breakShop(node: SceneNode, scene: Scene): Promise<void> {
  const { site } = scene;
  await node.provision(shopProfile(node, scene, 'true', 'one'), { managed: true });
  await node.setProfile(shopProfile(node, scene, unlessBroken(node), 'one'));
  await site.run('update', node.identity);
  node.setFlag('activate.broken');
  await node.setProfile(shopProfile(node, scene, unlessBroken(node), 'two'));
  expect(await site.cli('update', node.identity)).toMatchObject({ code: 1 });
  await node.setProfile(shopProfile(node, scene, unlessBroken(node), 'one'));
  await expectRetryToFail(node, scene);
  await node.setProfile(shopProfile(node, scene, unlessBroken(node), 'one', 'second'));
  const unrelated = await site.cli('update', node.identity);
  expect(unrelated).toMatchObject({ code: 1, out: expect.stringContaining('SERVICE_UNREPAIRED') });
  expect(readOrEmpty(node.machine.path('node/motd'))).toBe('second');
  expect((await site.cli('why', node.identity)).out).toMatch(/could not roll back the\s+service\s+shop/);
}

async function expectRetryToFail({ identity }: SceneNode, { site, isPublishing }: Scene): Promise<void> {
  const failure = { code: 1, err: expect.stringContaining(`no update is sent to ${identity}`) };
  expect(await site.cli('update', '--match', identity, '--yes')).toMatchObject(failure);
  const { err } = await site.cli('update', identity, '--dry-run');
  expect(err).toContain('a service already needs attention');
  if (!isPublishing) return;
  const apply = ['apply', site.path('profiles.yaml'), '--yes', '--match', identity];
  expect(await site.cli(...apply)).toMatchObject(failure);
}

async function setTargets({ site }: Scene, targets: readonly string[]): Promise<void> {
  site.configure('discovery', { targets });
  await site.discovery.end('SIGTERM');
  await site.startDiscovery();
}

const reopen: Step = (_, { site }) => site.run('identity', 'open', '--yes');

export const serviceCases: readonly FindingCase[] = [
  {
    code: 'ROLLBACK_FAILED',
    ends: 'with a forced update, and not with an unrelated one',
    cause: breakShop,
    commands: ['update'],
  },
  {
    code: 'ROLLBACK_FAILED',
    ends: "when the service's hooks succeed",
    cause: breakShop,
    repair: async (node, scene) => {
      node.setFlag('activate.broken', false);
      node.isBeingRepaired = false;
      await node.setProfile(shopProfile(node, scene, unlessBroken(node), 'three'));
      await scene.site.run('update', node.identity);
    },
  },
  {
    code: 'SERVICE_NOT_STOPPED',
    ends: 'with a forced update',
    cause: async (node, scene) => {
      const { site } = scene;
      const directory = site.path(`${node.identity}-worker`);
      mkdirSync(directory);
      const services = { worker: { paths: [directory], activate: 'true', deactivate: 'exit 1' } };
      await node.provision(
        { services, files: [{ path: `${directory}/unit`, content: 'x' }] },
        { managed: true },
      );
      await node.setProfile();
      expect(await site.cli('update', node.identity)).toMatchObject({
        code: 1,
        out: expect.stringMatching(/SERVICE_NOT_STOPPED.*has the new files/s),
      });
      await expectRetryToFail(node, scene);
    },
    commands: ['update'],
  },
  {
    code: 'SERVICE_UNVERIFIED',
    ends: 'with a forced update',
    cause: async (node, scene) => {
      await node.provision(shopProfile(node, scene, 'true', 'one'), { managed: true });
      const pidFile = node.machine.path('hook.pid');
      await node.setProfile(shopProfile(node, scene, `echo $$ >${pidFile}; exec sleep 300`, 'one'));
      const update = scene.site.cli('update', node.identity);
      await expect.poll(() => readOrEmpty(pidFile)).toMatch(/\n/);
      await node.machine.stop();
      process.kill(Number(readOrEmpty(pidFile)), 'SIGKILL');
      await node.start();
      expect(await update).toMatchObject({ code: 1, out: expect.stringContaining('SERVICE_UNVERIFIED') });
    },
    commands: ['update'],
  },
  {
    code: 'TARGET_UNCHECKED',
    ends: 'when the node answers',
    isExclusive: true,
    cause: async (node, scene) => {
      const { site } = scene;
      const { closed } = await freePorts(['closed']);
      const unheard = { ...routes.dialled, discovery: `127.0.0.1:${closed}`, ca: site.path('certs/ca.pem') };
      await node.setProfile();
      await setTargets(scene, [(await node.prepare(unheard)).address]);
      await node.start();
      await eventually('a well node', async () => (await site.record(node.identity))?.health === 'WELL');
      await setTargets(scene, []);
      const restore = await scene.backUp();
      await node.machine.stop();
      await restore(node.machine);
    },
    repair: (node) => node.start(),
    finish: reopen,
  },
  {
    code: 'NOT_SEEN_SINCE_RESTORE',
    ends: 'when the node checks in',
    isExclusive: true,
    cause: async (node, scene) => {
      await node.provision();
      const restore = await scene.backUp();
      await node.machine.stop();
      await restore(node.machine);
      expect((await scene.site.cli('why', node.identity)).out).toMatch(
        /has not checked in since a\s+restore/,
      );
    },
    repair: (node) => node.start(),
    finish: reopen,
  },
];
