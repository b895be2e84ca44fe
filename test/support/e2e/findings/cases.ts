// The table of situations that produce each finding, with the part of its advice that is not a command.

import { randomBytes } from 'node:crypto';
import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { expect } from 'vitest';
import { JwtEndpoint, outage } from '../../issuers/jwt-endpoint.ts';
import { LocalIssuer } from '../../issuers/local.ts';
import { eventually } from '../node-keys/program.ts';
import { afterTrial } from '../packaged-agent.ts';
import type { FindingCase, Step } from './case.ts';
import { motd, type Scene, type SceneNode } from './scene.ts';
import { serviceCases } from './service-cases.ts';

const minute = 60_000;
const brokenTemplate = motd('{{ facts.missing }}');
const shortLived = { certificate: { directory: 'tls', lifetime: '1h' } };
const renamed = { certificate: { ...shortLived.certificate, names: ['new.example.net'] } };
const issuer = new LocalIssuer();
let jwtEndpoint: JwtEndpoint;

async function outdate(node: SceneNode, settings = {}): Promise<void> {
  await node.provision({}, settings);
  await node.setProfile(motd('second'));
}

async function failUpdate(
  node: SceneNode,
  { site }: Scene,
  ...hooks: ('activate' | 'rollback')[]
): Promise<void> {
  await outdate(node);
  for (const hook of hooks) node.setFlag(`${hook}.broken`);
  expect(await site.cli('update', node.identity)).toMatchObject({ code: 1 });
}

/** Keeps the default --wait, which also limits the update after the node's return. A stopped agent is absent sooner. */
async function missUpdate(node: SceneNode, { site }: Scene): Promise<void> {
  await outdate(node);
  await node.machine.stop();
  expect((await site.cli('update', '--match', node.identity, '--yes')).out).toContain('1 absent');
}

async function refuse(node: SceneNode): Promise<void> {
  await node.provision();
  await node.setProfile({ refuse: 'not ours' });
}

function switchOffFor(ms: number, profile = {}): Step {
  return async (node, scene) => {
    await node.provision(profile);
    await node.machine.stop();
    scene.advance(ms);
  };
}

export const cases: readonly FindingCase[] = [
  {
    code: 'AGENT_FELL_BACK',
    ends: 'with an update after a revert',
    cause: async (node) => {
      const agent = await node.installPackage();
      await node.setProfile({ agent_release: await agent.release('1.1.0', afterTrial('process.exit(1);')) });
      agent.start();
    },
    repair: (node) => node.setProfile(),
    commands: ['update'],
  },
  {
    code: 'AGENT_TOO_OLD',
    ends: 'with an update that names a later agent',
    cause: async (node, { site }) => {
      const agent = await node.installPackage();
      await node.setProfile();
      agent.start();
      await eventually('the node', async () => (await site.record(node.identity))?.health === 'WELL');
      await agent.stop();
      agent.makeTooOld();
      agent.start();
    },
    repair: async (node) => node.setProfile({ agent_release: await node.packagedAgent.release('1.1.0') }),
    commands: ['update'],
  },
  {
    code: 'ROLLBACK_FAILED',
    ends: 'with a forced update, also after a revert',
    cause: (node, scene) => failUpdate(node, scene, 'activate', 'rollback'),
    repair: async (node) => {
      node.setFlag('activate.broken', false);
      await node.setProfile();
    },
    failsApply: true,
    commands: ['update'],
  },
  {
    code: 'UPDATE_FAILED',
    ends: 'with an update after the hook is fixed',
    cause: (node, scene) => failUpdate(node, scene, 'activate'),
    repair: (node) => node.setFlag('activate.broken', false),
    commands: ['update'],
  },
  {
    code: 'UPDATE_FAILED',
    ends: 'with a revert',
    cause: (node, scene) => failUpdate(node, scene, 'activate'),
    repair: (node) => node.setProfile(),
  },
  {
    code: 'PROVISIONING_FAILED',
    ends: 'with a run after the template is fixed',
    cause: async (node) => {
      await node.setProfile(brokenTemplate);
      await node.boot();
    },
    repair: (node) => node.setProfile(),
    commands: ['provision'],
  },
  {
    code: 'NODE_REFUSED',
    ends: 'when the profile accepts the node',
    cause: refuse,
    repair: (node) => node.setProfile(),
  },
  {
    code: 'NODE_REFUSED',
    ends: 'with a retirement',
    cause: refuse,
    commands: ['identity retire'],
    result: 'INACTIVE',
  },
  {
    code: 'PROFILE_LOST',
    ends: 'when the match is corrected',
    cause: async (node) => {
      await node.provision();
      await node.setProfile({ match: { identity: 'mistyped' } });
    },
    repair: (node) => node.setProfile(),
  },
  {
    code: 'SECRET_MISSING',
    ends: 'when the file appears',
    isExclusive: true,
    cause: async (node) => {
      await node.provision();
      await node.setProfile({ secrets: ['late'], ...motd('{{ secrets.late }}') });
    },
    repair: (node) => node.setSecret('late', 'value'),
    result: 'OUTDATED',
  },
  {
    code: 'UPDATE_BLOCKED',
    ends: 'when the template is fixed',
    cause: async (node) => {
      await node.provision();
      await node.setProfile(brokenTemplate);
    },
    repair: (node) => node.setProfile(),
    commands: ['plan'],
  },
  {
    code: 'FROZEN',
    ends: 'when defer is removed',
    cause: async (node) => {
      await node.provision();
      await node.setProfile({ defer: 'until the audit' });
    },
    repair: (node) => node.setProfile(),
  },
  {
    code: 'UPGRADE_IGNORED',
    ends: 'with an update after the request is removed',
    cause: (node) => node.provision({ upgrade: '99.0.0' }),
    repair: (node) => node.setProfile(),
    commands: ['update'],
  },
  {
    code: 'UPGRADE_IGNORED',
    ends: 'with an update, after it came from updates and outlasted a crash',
    isExclusive: true,
    cause: async (node, { site }) => {
      await site.restartProvisioner();
      await node.provision();
      for (const upgrade of ['98.0.0', '99.0.0<b>\u202e']) {
        await node.setProfile({ upgrade, ...motd(upgrade) });
        await site.run('update', node.identity);
      }
      expect(site.provisioner.output.match(/"upgrade_ignored".*features\.upgrades/g)).toHaveLength(1);
      await site.provisioner.end('SIGKILL');
      await site.startProvisioner();
      await expect
        .poll(() => site.run('why', node.identity))
        .toMatch(/is well\..* version 99\.0\.0<b>\\u\{202e\} was ignored.* set features\.upgrades to true/);
      await node.setProfile({ upgrade: '99.0.0' });
      await site.run('update', node.identity);
    },
    repair: (node) => node.setProfile(),
    commands: ['update'],
  },
  ...serviceCases,
  { code: 'UPDATE_MISSED', ends: 'when the node returns', cause: missUpdate, repair: (node) => node.start() },
  {
    code: 'UPDATE_MISSED',
    ends: 'with a retirement',
    cause: missUpdate,
    commands: ['identity retire'],
    result: 'INACTIVE',
  },
  {
    code: 'ENROLMENT_PENDING',
    ends: 'with an approval',
    cause: async (node, { site }) => {
      await node.setProfile();
      await node.boot({ jwt_file: await site.token(node.identity, ['--require-approval']) });
    },
    commands: ['identity approve'],
  },
  {
    code: 'ISSUER_UNAVAILABLE',
    ends: 'when the issuer returns',
    isExclusive: true,
    cause: async (node, { site }) => {
      await site.restartProvisioner({ join: [issuer.rule(site.path('keys.json'), node.identity)] });
      await node.setProfile();
      jwtEndpoint = await JwtEndpoint.start(outage);
      await node.boot({ join_command: jwtEndpoint.command });
    },
    repair: ({ identity }) => {
      jwtEndpoint.mint = (audience) => issuer.mint(identity, audience);
    },
  },
  {
    code: 'PROVISIONING_DEFERRED',
    ends: 'with a run after a profile is added',
    cause: (node) => node.boot(),
    repair: (node) => node.setProfile(),
    commands: ['provision'],
  },
  {
    code: 'FILES_MODIFIED',
    ends: 'with a forced update',
    cause: async (node) => {
      await node.provision();
      writeFileSync(node.machine.path('node/motd'), 'edited');
    },
    commands: ['update'],
  },
  {
    code: 'PROVISIONING_REFUSED',
    ends: 'with a run after the profile accepts the node',
    cause: async (node) => {
      await node.setProfile({ refuse: 'not ours' });
      await node.boot();
    },
    repair: (node) => node.setProfile(),
    commands: ['provision'],
  },
  {
    code: 'SHUT_DOWN',
    ends: 'when the agent starts again',
    cause: async (node) => {
      await node.setProfile({ shutdown: 'not needed' });
      await node.boot({ ownProcess: true });
      await node.machine.agent.exited;
    },
    repair: (node) => node.setProfile(),
    finish: (node) => node.start(),
  },
  {
    code: 'RETIRED',
    ends: 'when the name is forgotten',
    cause: async (node, { site }) => {
      await node.provision();
      await site.run('identity', 'retire', node.identity, '--yes');
    },
    repair: (node) => node.machine.stop(),
    commands: ['identity forget'],
    result: 'GONE',
  },
  {
    code: 'OUTDATED',
    ends: 'with an update',
    isExclusive: true,
    cause: (node) => outdate(node),
    commands: ['plan', 'update'],
  },
  {
    code: 'PROVISIONING',
    ends: 'by itself',
    isExclusive: true,
    cause: async (node) => {
      await node.setProfile();
      await node.prepare();
      node.setFlag('hold');
      await node.start();
    },
    repair: (node) => node.setFlag('hold', false),
  },
  {
    code: 'UPDATE_UNCONFIRMED',
    ends: 'by itself',
    isExclusive: true,
    cause: async (node, { site }) => {
      await outdate(node);
      node.setFlag('hold');
      await site.client.update(node.identity);
    },
    repair: (node) => node.setFlag('hold', false),
  },
  {
    code: 'UPDATE_WAITING',
    ends: 'when the node checks in',
    isExclusive: true,
    cause: async (node, { site }) => {
      await outdate(node);
      await node.machine.stop();
      await site.client.update(node.identity);
    },
    repair: (node) => node.start(),
  },
  {
    code: 'UPDATE_UNANSWERED',
    ends: 'when the node returns',
    isExclusive: true,
    cause: async (node, scene) => {
      const { site } = scene;
      await outdate(node, { ownProcess: true });
      node.setFlag('hold');
      await site.client.update(node.identity);
      await eventually(
        'a sent update',
        async () => (await site.record(node.identity))?.update?.state === 'SENT',
      );
      await node.machine.stop();
      await scene.missConfirmation(node.identity);
    },
    repair: async (node) => {
      node.setFlag('hold', false);
      await node.start();
    },
  },
  {
    code: 'RENEWAL_FAILED',
    ends: 'by itself after the hook is fixed',
    isExclusive: true,
    cause: async (node) => {
      await node.provision();
      node.setFlag('activate.broken');
      rmSync(node.machine.path('node/tls/cert.pem'));
    },
    repair: async (node, scene) => {
      node.setFlag('activate.broken', false);
      await node.machine.stop();
      // Skips the backoff, which grows with each attempt that failed while the views were read.
      scene.advance(11 * minute);
      await node.start();
    },
  },
  {
    code: 'CREDENTIALS_UNUSABLE',
    ends: 'with a forced update after the pause',
    isExclusive: true,
    cause: async (node, { site }) => {
      await node.provision();
      await site.run('pause');
      rmSync(node.machine.path('node/tls/cert.pem'));
    },
    commands: ['resume', 'update'],
  },
  {
    code: 'CONDITION_UNKNOWN',
    ends: 'with an update after the digest key was replaced',
    isExclusive: true,
    cause: async (node, { site }) => {
      await node.provision();
      writeFileSync(site.path('digest.key'), randomBytes(32).toString('hex'));
      await site.restartProvisioner();
    },
    commands: ['update'],
  },
  {
    code: 'BEING_CHECKED',
    ends: 'when the node checks in',
    isExclusive: true,
    cause: async (node, scene) => {
      const { site } = scene;
      await node.provision();
      await node.machine.stop();
      await site.provisioner.end('SIGTERM');
      await site.discovery.end('SIGTERM');
      await scene.dropInstallation(node.identity);
      await site.startDiscovery();
      await site.startProvisioner();
    },
    repair: (node) => node.start(),
  },
  {
    code: 'NAME_CLAIMED',
    ends: 'when the other machine has gone',
    isExclusive: true,
    cause: async (node) => {
      await node.provision();
      await node.boot();
    },
    repair: async (node, scene) => {
      await Promise.all([node.newcomer.stop(), node.machine.stop()]);
      scene.advance(4 * minute);
      await node.start();
    },
  },
  {
    code: 'REPLACEMENT_PENDING',
    ends: 'with an approval',
    isExclusive: true,
    cause: async (node, scene) => {
      await switchOffFor(2 * minute)(node, scene);
      await node.boot();
    },
    commands: ['identity approve'],
  },
  {
    code: 'CLONE_RUNNING',
    ends: 'after the copy is switched off',
    isExclusive: true,
    cause: async (node) => {
      await node.provision();
      const copy = await node.prepare();
      for (const directory of ['node', 'state'])
        cpSync(node.machine.path(directory), copy.path(directory), {
          recursive: true,
          filter: (path) => !/\.(sock|lock)$/.test(path),
        });
      await node.start(copy);
    },
    repair: async (node, scene) => {
      await Promise.all([node.newcomer.stop(), node.machine.stop()]);
      scene.advance(17 * minute);
      await node.start();
    },
  },
  {
    code: 'CREDENTIALS_EXPIRING',
    ends: 'with a forced update',
    isExclusive: true,
    cause: switchOffFor(52 * minute, shortLived),
    repair: (node) => node.start(),
    commands: ['update'],
  },
  {
    code: 'CREDENTIALS_EXPIRED',
    ends: 'with a forced update',
    isExclusive: true,
    cause: switchOffFor(61 * minute, shortLived),
    repair: (node) => node.start(),
    commands: ['update'],
  },
  {
    code: 'NOT_CHECKING_IN',
    ends: 'when the node returns',
    isExclusive: true,
    cause: switchOffFor(121 * minute),
    repair: (node) => node.start(),
  },
  {
    code: 'RENEWAL_WAITING',
    ends: 'when the site is reopened',
    isExclusive: true,
    cause: async (node, scene) => {
      await node.provision(shortLived);
      const restore = await scene.backUp();
      await node.setProfile(renamed);
      await scene.site.run('update', node.identity);
      await node.machine.stop();
      await restore(node.machine);
      scene.advance(40 * minute);
      await node.start();
    },
    repair: (node) => node.setProfile(renamed),
    // The node also has content that is newer than the store.
    failsApply: true,
    commands: ['identity open'],
    finish: async ({ identity }, { site }) => {
      const codes = async () => (await site.record(identity))?.findings.map(({ code }) => code);
      await expect.poll(codes).not.toContain('RENEWAL_WAITING');
      await eventually('an update by name', async () => (await site.cli('update', identity)).code === 0);
    },
  },
  {
    code: 'CONTENT_UNKNOWN',
    ends: 'with an update that names the node',
    isExclusive: true,
    cause: async (node, scene) => {
      const { site } = scene;
      await node.provision();
      const restore = await scene.backUp();
      await node.setProfile({ files: [{ path: 'motd', content: 'newer' }] });
      await site.run('update', node.identity);
      await restore(node.machine);
      await eventually('the report of the newer content', async () =>
        (await site.run('identity', 'open', '--yes')).includes(`slipway update ${node.identity}`),
      );
      for (const command of ['update', 'reprovision'])
        expect(await site.cli(command, '--match', node.identity, '--force', '--yes')).toMatchObject({
          code: 1,
          out: expect.stringMatching(/CONTENT_UNKNOWN.*slipway\s+update/s),
        });
      expect(readFileSync(node.machine.path('node/motd'), 'utf8')).toBe('newer');
    },
    commands: ['update'],
  },
];
