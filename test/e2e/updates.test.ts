// Tests updates and renewals of real agents on every route.

import { createPrivateKey, X509Certificate } from 'node:crypto';
import { existsSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, test } from 'vitest';
import { Machine, routes } from '../support/e2e/node-keys/machine.ts';
import { eventually } from '../support/e2e/node-keys/program.ts';
import { collect, KeySite, type Settings } from '../support/e2e/node-keys/site.ts';

const allRoutes = { ...routes, 'check-in': { call_home: true, call_home_keep_open: false } };

let site: KeySite;

beforeAll(async () => {
  site = await KeySite.prepare({ node_keys: 'required' });
  await site.startDiscovery();
  await site.startProvisioner();
});

// biome-ignore lint/correctness/noEmptyPattern: vitest requires the first argument to be destructured.
afterAll(({}, suite) => site?.close(suite.tasks.some(({ result }) => result?.state === 'fail')));

function reply(identity: string, content: string, more: object = {}): void {
  const certificate = { issue_certificate: { tls: { directory: 'tls' } } };
  site.reply(identity, { files: [{ path: 'app.conf', content }], ...certificate, ...more });
}

/** The machine's hook logs the kind of each run. It fails if app.conf says so, and waits while `hold` exists. */
async function provisioned(identity: string, settings: Settings, more: object = {}) {
  reply(identity, 'first', more);
  const [log, hold] = [site.path(`${identity}.hooks`), site.path(`${identity}.hold`)];
  const activate = `echo $SLIPWAY_RUN_KIND >>${log}; while [ -e ${hold} ]; do sleep 0.1; done; ! grep broken $SLIPWAY_CONFIG_DIR/app.conf`;
  const machine = await Machine.prepare(site, identity, {
    ...settings,
    hooks: { activate, rollback: 'true' },
  });
  await machine.start();
  await site.confirmed(identity);
  await eventually(`a check-in of ${identity}`, async () => (await site.record(identity))?.lastSeenAt);
  const read = (name: string) => readFileSync(machine.path(`node/${name}`), 'utf8');
  return {
    machine,
    hold,
    read,
    hooks: () => readFileSync(log, 'utf8').trim().split('\n'),
    credentials: () => ['server.jwt', 'server.seed', 'tls/cert.pem', 'tls/key.pem'].map(read),
    keyMatches: () =>
      new X509Certificate(read('tls/cert.pem')).checkPrivateKey(createPrivateKey(read('tls/key.pem'))),
  };
}

async function update(identity: string) {
  const { runId } = await site.client.update(identity);
  return await eventually(`the result of ${runId}`, async () => {
    const status = (await site.record(identity))?.update;
    return status?.runId === runId && !['PENDING', 'SENT'].includes(status.state) ? status : undefined;
  });
}

const renewed = (identity: string) =>
  eventually(
    `a renewal of ${identity}`,
    async () => (await site.record(identity))?.renewal?.state === 'CONFIRMED',
  );

/** Returns the types of the events since the first update or renewal, without duplicates. */
async function laterTypes(identity: string): Promise<string[]> {
  const types = (await collect(site.client.listEvents({ filter: { identity } }))).map(({ type }) => type);
  // No run emits these: the hold after the first run ends by itself, and a check-in can arrive before an update's event.
  return [...new Set(types.slice(types.indexOf('UPDATE_STARTED')))]
    .filter((type) => type !== 'HOST_RELEASED' && type !== 'NODE_CHANGED')
    .sort();
}

describe('a configured node', { concurrent: true }, () => {
  for (const [route, settings] of Object.entries(allRoutes)) {
    const tags = route === 'call-home' ? [] : ['extended'];
    test(`${route}: is changed only by an update that works`, { tags }, async ({ expect }) => {
      const identity = `update.${route}`;
      const node = await provisioned(identity, settings);
      const before = node.credentials();
      const inode = () => statSync(node.machine.path('node/app.conf')).ino;
      const firstInode = inode();

      expect(await update(identity)).toMatchObject({ state: 'UNCHANGED' });
      site.reply(identity, { defer: true, msg: 'not today' });
      expect(await update(identity)).toMatchObject({
        state: 'FAILED',
        reason: 'DEFERRED',
        message: 'not today',
      });
      site.reply(identity, { files: 'none' });
      expect(await update(identity)).toMatchObject({ state: 'FAILED', reason: 'HELPER_INVALID' });
      expect([node.hooks(), inode()]).toEqual([['provision'], firstInode]);

      reply(identity, 'broken');
      expect(await update(identity)).toMatchObject({ state: 'FAILED', reason: 'ACTIVATION_FAILED' });
      expect([node.read('app.conf'), ...node.credentials()]).toEqual(['first', ...before]);

      reply(identity, 'second');
      expect(await update(identity)).toMatchObject({ state: 'CONFIRMED' });
      expect([node.read('app.conf'), node.keyMatches()]).toEqual(['second', true]);
      expect(node.hooks()).toEqual(['provision', 'update', 'update']);
      expect(site.helperCalls(identity).at(-1)).toMatchObject({ previous: { requested: true } });
      expect(await laterTypes(identity)).toEqual([
        'UPDATE_CONFIRMED',
        'UPDATE_FAILED',
        'UPDATE_FINISHED',
        'UPDATE_STARTED',
      ]);
      expect(await site.record(identity)).toMatchObject({ state: 'CONFIRMED' });
    });

    test(`${route}: renews only its credentials, without its token`, { tags: 'extended' }, async ({
      expect,
    }) => {
      const identity = `renew.${route}`;
      const token = await site.token(identity, ['--uses', '1']);
      const node = await provisioned(
        identity,
        { ...settings, jwt_file: token },
        { server_claims: { exp: 60 } },
      );
      const before = node.credentials();
      await node.machine.stop();
      rmSync(token);
      await node.machine.start();
      reply(identity, 'edited', {
        issue_certificate: { tls: { directory: 'moved', names: ['other.test'] } },
      });

      await renewed(identity);
      expect(node.credentials().filter((each) => before.includes(each))).toEqual([]);
      expect([node.read('app.conf'), node.keyMatches(), existsSync(node.machine.path('node/moved'))]).toEqual(
        ['first', true, false],
      );
      expect(new X509Certificate(node.read('tls/cert.pem')).subjectAltName).toBe(`DNS:${identity}`);
      expect(await laterTypes(identity)).toEqual(['UPDATE_CONFIRMED', 'UPDATE_FINISHED', 'UPDATE_STARTED']);
      await node.machine.stop();
    });
  }

  test('does not receive the update of a rollout that was stopped while it was off', {
    tags: 'extended',
  }, async ({ expect }) => {
    const node = await provisioned('stopped.test', allRoutes['check-in']);
    await node.machine.stop();
    reply('stopped.test', 'second');
    const id = (await site.cli('update', 'stopped.test', '--detach')).out.trim();
    expect((await site.cli('rollout', 'stop', id)).out).toMatch(/0 updated, 1 (untouched|absent)/);

    const late = await site.cli('update', 'stopped.test', '--wait', '2s');
    expect(late).toMatchObject({ code: 1, out: expect.stringContaining('stopped.test absent') });
    expect((await site.record('stopped.test'))?.update).toBeUndefined();
    await node.machine.start();
    reply('stopped.test', 'third');
    expect((await site.cli('update', 'stopped.test')).code).toBe(0);
    expect([node.read('app.conf'), node.hooks()]).toEqual(['third', ['provision', 'update']]);
    await node.machine.stop();
  });

  test('stays configured and renews after it was off past expiry', async ({ expect }) => {
    const node = await provisioned('expired.test', allRoutes['check-in'], { server_claims: { exp: 60 } });
    const before = node.read('server.jwt');
    await node.machine.stop();
    await node.machine.start({}, 120_000);
    await renewed('expired.test');
    expect(node.read('server.jwt')).not.toBe(before);
    expect(await site.events('NODE_CONFIRMED', 'expired.test')).toHaveLength(1);
    await node.machine.stop();
  });
});

test('an update that a killed provisioner has sent is confirmed once, as an update', {
  tags: 'extended',
}, async ({ expect }) => {
  const node = await provisioned('restart.test', routes.dialled);
  reply('restart.test', 'second');
  writeFileSync(node.hold, '');
  await site.client.update('restart.test');
  await eventually('the hook', () => node.hooks().includes('update'));
  await site.provisioner.end();
  rmSync(node.hold);
  await site.startProvisioner();

  await eventually(
    'the result',
    async () => (await site.record('restart.test'))?.update?.state === 'CONFIRMED',
  );
  expect(node.hooks()).toEqual(['provision', 'update']);
  expect(await site.events('UPDATE_CONFIRMED', 'restart.test')).toHaveLength(1);
  expect(await site.events('NODE_CONFIRMED', 'restart.test')).toHaveLength(1);
});
