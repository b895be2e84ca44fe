// Scenarios of node keys that each concern only their own names, and so can run concurrently.

import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { type Machine, routes } from './machine.ts';
import { eventually } from './program.ts';
import type { Scene } from './scene.ts';

const ownProcess = true;
const files = [{ path: 'hello.txt', content: 'hello' }];

export function nameScenarios(scene: Scene): void {
  const { boot, provisioned, keyless } = scene;
  const stop = (...machines: { stop(): Promise<void> }[]) => Promise.all(machines.map((each) => each.stop()));
  /** Unlike a power cut, this ends the node's lease, so that its successor need not wait for the expiry. */
  const shutDown = async (machine: Machine) => {
    await eventually('a shutdown', () => scene.site.client.shutdown(machine.identity));
    await eventually('the end of the agent', () => machine.agent.output.includes('Shutdown accepted'));
    await machine.stop();
  };

  test('gives nothing to another key or to none, until an operator approves the replacement', async () => {
    const { site } = scene;
    const first = await provisioned('db', { ownProcess });
    expect(await first.local('status')).toContain(first.key);
    expect(await site.run('identity', 'list', '--match', 'db')).toContain(`db bound ${first.key}`);
    await first.stop();
    const record = await site.record('db');

    const [second, third] = await Promise.all([boot('db', { ownProcess }), keyless('db')]);
    await site.refused('db', 'KEY_MISMATCH', second.key, 2);
    await site.refused('db', 'KEY_MISMATCH', undefined);
    await third.end();
    expect(second.hasDelivery).toBe(false);
    expect(site.helperCalls('db')).toMatchObject([{ node_key: first.key }]);
    const findings = [expect.objectContaining({ code: 'NAME_CLAIMED' })];
    await expect.poll(() => site.record('db')).toEqual({ ...record, health: 'WAITING', findings });
    expect(await site.run('why', 'db')).toContain(`slipway identity approve db ${second.key}`);
    expect(await site.run('identity', 'pending')).toContain(`db ${second.key} 127.0.0.1 KEY_MISMATCH`);
    await expect(site.client.approve('db')).rejects.toMatchObject({ reason: 'FINGERPRINT_REQUIRED' });

    // The real node returns while the stranger still reports, and receives the command.
    await first.start();
    await eventually('a restart of the real node', () => site.client.restart('db'));
    await first.agent.logged(/stop_accepted/);
    expect(second.agent.output).not.toContain('stop_accepted');

    await site.run('identity', 'approve', 'db', second.key);
    await site.confirmed('db', 2);
    expect(second.hasDelivery).toBe(true);
    await site.refused('db', 'KEY_MISMATCH', first.key);
    expect(await site.binding('db')).toMatchObject({ nodeKey: second.key, state: 'BOUND' });
    expect(await site.changes('db')).toEqual(['ENROLLED', 'APPROVED']);
    expect((await site.record('db'))?.unexpectedReturnAt).toBeUndefined();
    await stop(first, second);
  });

  test('sends no command to a stranger at an address that the operator gives', async () => {
    const { site } = scene;
    const [real, stranger] = await Promise.all([
      provisioned('addressed'),
      scene.prepare('addressed', routes.dialled),
    ]);
    await real.stop();
    await stranger.start();
    const { address } = stranger;
    for (const command of ['shutdown', 'restart', 'reprovision', 'provision'] as const)
      await expect(site.client[command]('addressed', { address })).rejects.toMatchObject({
        reason: 'KEY_MISMATCH',
      });
    expect((await site.cli('shutdown', 'addressed', '--address', address)).err).toContain(
      'was sent no command',
    );
    expect(await stranger.status()).toMatchObject({ mode: 'provisioning', enrolled: false });
    expect(stranger.agent.output).not.toContain('stop_accepted');
    expect(site.helperCalls('addressed')).toHaveLength(1);
    await stranger.stop();
  });

  test('waits for approval if its token requires it, and needs the fingerprint if two machines claim it', async () => {
    const { site } = scene;
    const jwt_file = await site.token('approval', ['--require-approval', '--extensions', '{"rack":7}']);
    const [alone, rival] = await Promise.all([
      boot('alone', { jwt_file, ownProcess }),
      boot('contested', { jwt_file }),
    ]);
    await site.refused('alone', 'APPROVAL_REQUIRED', alone.key);
    await site.refused('contested', 'APPROVAL_REQUIRED', rival.key);
    const wanted = await boot('contested', { jwt_file });
    await eventually('two claimants', async () =>
      (await site.client.pending()).machines.some(({ refusal }) => refusal?.nodeKey === wanted.key),
    );
    expect(await site.run('identity', 'pending')).toContain(`alone ${alone.key} 127.0.0.1 APPROVAL_REQUIRED`);
    expect(await site.run('why', 'alone')).toContain(`slipway identity approve alone ${alone.key}`);
    expect([await site.binding('alone'), site.helperCalls('alone')]).toEqual([undefined, []]);
    expect((await site.cli('identity', 'approve', 'contested')).err).toContain(
      'several machines claim the name',
    );

    await site.run('identity', 'approve', 'alone');
    expect(await site.client.approve('contested', wanted.key)).toMatchObject({ wasPending: true });
    await Promise.all([site.confirmed('alone'), site.confirmed('contested')]);
    expect(site.helperCalls('alone')).toMatchObject([{ jwt: { extensions: { rack: 7 } } }]);
    expect([alone, wanted, rival].map(({ hasDelivery }) => hasDelivery)).toEqual([true, true, false]);
    await stop(alone, wanted, rival);
  });

  test('spends the one use of a token once, although the node crashes after its claim', async () => {
    const { site } = scene;
    const jwt_file = await site.token('once', ['--uses', '1']);
    const answer = site.holdHelper('once');
    const first = await boot('once', { jwt_file, ownProcess });
    await eventually('the helper call', () => site.helperCalls('once').length > 0);
    await first.stop();
    answer();
    await first.start();
    await site.confirmed('once');
    expect(await site.changes('once')).toEqual(['ENROLLED']);

    const [late, old] = await Promise.all([boot('twice', { jwt_file }), keyless('once-keyless', jwt_file)]);
    await site.refused('twice', 'TOKEN_EXHAUSTED', late.key);
    await site.refused('once-keyless', 'TOKEN_INVALID', undefined);
    expect(await site.run('why', 'twice', '--verbose')).toContain('no use left');
    expect([late.hasDelivery, site.helperCalls('twice')]).toEqual([false, []]);
    await Promise.all([late.stop(), old.end()]);

    expect(await site.run('identity', 'retire', '--token', jwt_file, '--yes')).toMatch(
      /^Retired once\. Its server token is valid until \S+Z\. Slipway cannot revoke credentials\. [^.]*\. $/,
    );
    await site.refused('once', 'NODE_RETIRED', first.key);
    await first.stop();
  });

  test('needs neither its token nor the secret once enrolled, even after its credentials expire', async () => {
    const { site } = scene;
    const jwt_file = await site.token('revoked', ['--uses', '2', '--extensions', '{"rack":9}']);
    const node = await provisioned('lasting', { jwt_file });
    await site.run('token', 'revoke', jwt_file, '--revoked-tokens', site.path('revoked-tokens.txt'));
    await Promise.all(
      [site.discovery, site.provisioner].map((service) => service.logged(/revoked_tokens_reloaded/)),
    );
    await site.run('reprovision', 'lasting');
    await site.confirmed('lasting', 2);

    // An expired token whose secret the site does not have.
    await node.stop();
    writeFileSync(site.path('removed.secret'), 'a-secret-that-the-site-has-removed\n');
    const expired = await site.token(
      'expired',
      ['--uses', '1', '--secret-file', site.path('removed.secret')],
      new Date(Date.now() - 3 * 86_400_000),
    );
    await node.start({ jwt_file: expired });
    await eventually('a reprovisioning', () => site.client.reprovision('lasting'));
    await site.confirmed('lasting', 3);

    await node.stop();
    rmSync(expired);
    site.reply('lasting', { files, server_claims: { exp: 170 } });
    await node.start();
    await eventually('a reprovisioning', () => site.client.reprovision('lasting'));
    await site.confirmed('lasting', 4);
    await node.stop();
    site.reply('lasting', { files });
    await node.start({}, 180_000);
    await eventually('a renewal', async () => (await site.events('UPDATE_CONFIRMED', 'lasting')).length > 0);
    expect(await site.events('NODE_CONFIRMED', 'lasting')).toHaveLength(4);
    expect(site.helperCalls('lasting').at(-1)).toMatchObject({
      node_key: node.key,
      jwt: { extensions: { rack: 9 } },
    });
    expect(await site.changes('lasting')).toEqual(['ENROLLED']);
    await node.stop();
  });

  test('receives no configuration if it is retired during the helper call, and is free once forgotten', async () => {
    const { site } = scene;
    const answer = site.holdHelper('retired');
    const node = await boot('retired', { ownProcess });
    await eventually('the helper call', () => site.helperCalls('retired').length > 0);
    await site.run('identity', 'retire', 'retired');
    answer();
    await site.refused('retired', 'NODE_RETIRED', node.key);
    await eventually(
      'the end of the run',
      async () => (await site.events('RUN_FINISHED', 'retired')).length > 0,
    );
    expect(await node.status()).toMatchObject({ mode: 'provisioning' });
    expect(await site.record('retired')).toMatchObject({ state: 'SHUT_DOWN', reason: 'NODE_RETIRED' });
    expect(await site.run('why', 'retired')).toContain('slipway identity forget retired');
    await expect(site.client.approve('retired', node.key)).rejects.toMatchObject({ reason: 'NODE_RETIRED' });
    await expect(site.client.provision('retired')).rejects.toMatchObject({ reason: 'NODE_RETIRED' });
    expect(node.hasDelivery).toBe(false);

    await site.client.forget('retired');
    await site.confirmed('retired');
    expect(await site.changes('retired')).toEqual(['ENROLLED', 'RETIRED', 'FORGOTTEN', 'ENROLLED']);
    await node.stop();
  });

  test('goes to exactly one of two new keys in a rebind window', async () => {
    const { site } = scene;
    await shutDown(await provisioned('wiped'));
    const rivals = await Promise.all([boot('wiped'), boot('wiped')]);
    for (const { key } of rivals) await site.refused('wiped', 'KEY_MISMATCH', key);
    expect((await site.client.allowRebind('wiped', { forMs: 0 })).binding?.state).toBe('BOUND');
    await site.run('identity', 'allow-rebind', 'wiped', '--for', '10m');
    await site.confirmed('wiped', 2);
    const winners = rivals.filter(({ hasDelivery }) => hasDelivery);
    expect([await site.binding('wiped')]).toMatchObject(
      winners.map(({ key }) => ({ nodeKey: key, state: 'BOUND' })),
    );
    const loser = rivals.find(({ hasDelivery }) => !hasDelivery);
    await eventually('the loser as pending', async () =>
      (await site.client.pending()).machines.some(({ refusal }) => refusal?.nodeKey === loser?.key),
    );
    expect(await site.changes('wiped')).toEqual(['ENROLLED', 'REBIND_ALLOWED', 'REBIND_ALLOWED', 'REBOUND']);
    await stop(...rivals);
  });

  test('lets a diskless node return with a new key if its token is rebindable', async () => {
    const { site } = scene;
    const jwt_file = await site.token('diskless', ['--rebindable', '--identity', 'diskless']);
    await shutDown(await provisioned('diskless', { jwt_file }));
    const next = await boot('diskless', { jwt_file });
    await site.confirmed('diskless', 2);
    expect(await site.binding('diskless')).toMatchObject({ nodeKey: next.key, state: 'REBINDABLE' });
    await next.stop();
  });

  test('does not pass its key or credentials to an image that starts under another name', async () => {
    const { site } = scene;
    const original = await provisioned('golden');
    await original.stop();
    const answer = site.holdHelper('clone');
    const [seed, key] = [readFileSync(original.path('node/server.seed'), 'utf8'), original.key];
    await original.start({ identity: 'clone' });
    expect(original.key).not.toBe(key);
    expect(existsSync(original.path('node/server.jwt'))).toBe(false);
    answer();
    await site.confirmed('clone');
    expect(readFileSync(original.path('node/server.seed'), 'utf8')).not.toBe(seed);
    expect(await site.binding('golden')).toMatchObject({ nodeKey: key });

    await original.stop();
    await original.local('reset', '--forget');
    expect(
      ['state/node-key.json', 'node/server.seed', 'node/server.jwt'].filter((file) =>
        existsSync(original.path(file)),
      ),
    ).toEqual([]);
  });

  test('stays free if the helper refuses its first enrolment, which spends one use and keeps its backoff', async () => {
    const { site } = scene;
    const jwt_file = await site.token('two', ['--uses', '2']);
    site.reply('unwanted', { refuse: true, msg: 'not in the inventory' });
    const node = await boot('unwanted', { jwt_file });
    const refusals = await eventually('three refused runs', async () => {
      const runs = await site.events('RUN_FINISHED', 'unwanted');
      return runs.length >= 3 && runs;
    });
    await eventually('a free name', async () => (await site.binding('unwanted')) === undefined);
    expect((await site.changes('unwanted')).slice(0, 4)).toEqual([
      'ENROLLED',
      'WITHDRAWN',
      'ENROLLED',
      'WITHDRAWN',
    ]);
    await node.stop();
    const starts = await site.events('RUN_STARTED', 'unwanted');
    for (const [index, { runFinished }] of refusals.slice(0, 2).entries())
      expect(Number(starts[index + 1]?.time)).toBeGreaterThanOrEqual(Number(runFinished.nextStateUntil));
    // The token's second use is left.
    await (await provisioned('wanted', { jwt_file })).stop();
  });
}
