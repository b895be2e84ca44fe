// Scenarios of node keys that restart the site's services or change its store, and so run in order.

import { randomUUID } from 'node:crypto';
import { readFileSync, rmSync } from 'node:fs';
import { credentials } from '@grpc/grpc-js';
import { expect, test } from 'vitest';
import { scrape } from '../../../../cli/demo/launch/scrape.ts';
import { proveNodeKey } from '../../../../shared/trust/node-key.ts';
import { ed25519KeyFromSeed } from '../../../../shared/trust/raw-keys.ts';
import { encode, RawChannel } from '../raw-grpc.ts';
import { deliver, newSigner, signEnvelope } from '../raw-reports.ts';
import type { Machine } from './machine.ts';
import { eventually } from './program.ts';
import type { Scene } from './scene.ts';

/** They start with node_keys off, and leave it optional. */
export function migrationScenarios(scene: Scene): void {
  const { boot, provisioned } = scene;
  let nodes: Machine[] = [];

  test('retires and forgets dead machines, and refuses limited tokens, while the setting is off', async () => {
    const { site } = scene;
    const [dead, gone, limited, ...others] = await Promise.all([
      provisioned('old-dead'),
      provisioned('old-gone'),
      boot('limited', { jwt_file: await site.token('early', ['--uses', '1']) }),
      provisioned('old-live'),
      provisioned('quiet', { call_home_keep_open: false }),
      provisioned('replaced'),
    ]);
    nodes = others;
    await eventually('a failed run', async () => (await site.record('limited'))?.state === 'FAILED');
    expect(await site.run('why', 'limited')).toContain('node_keys');
    expect(site.helperCalls('limited')).toEqual([]);
    expect(site.helperCalls('old-live')[0]).not.toHaveProperty('node_key');
    await Promise.all([dead, gone, limited].map((machine) => machine.stop()));

    expect((await site.client.retire('old-dead')).binding?.state).toBe('RETIRED');
    await site.run('identity', 'forget', 'old-gone', 'limited');
    expect((await site.cli('identity', 'retire', 'mistyped')).code).not.toBe(0);
    await site.run('restart', '--match', 'old-*', '--yes');
    expect(await site.events('OPERATOR_COMMAND', 'old-live')).toHaveLength(1);

    // Discovery still retains the confirmations, and sends them to the new process.
    await site.restartProvisioner();
    await dead.start();
    await site.refused('old-dead', 'NODE_RETIRED', dead.key);
    await dead.stop();
    expect(await site.record('old-dead')).toMatchObject({ state: 'SHUT_DOWN', reason: 'NODE_RETIRED' });
    expect([await site.record('old-gone'), await site.record('limited')]).toEqual([undefined, undefined]);
  });

  test('adopts upgraded agents without provisioning them, and makes another key wait for approval', async () => {
    const { site } = scene;
    const [live, quiet, replaced] = nodes as [Machine, Machine, Machine];
    await Promise.all(nodes.map((node) => node.stop()));
    // An agent from before node keys has none, and discovery has only its keyless reports.
    for (const node of nodes) rmSync(node.path('state/node-key.json'));
    await site.discovery.end();
    await site.startDiscovery();
    await site.restartProvisioner({ node_keys: 'optional' });
    expect(await site.run('identity', 'list', '--unbound')).toContain('3 confirmed nodes without a binding');

    const [stranger] = await Promise.all([boot('replaced'), live.start(), quiet.start()]);
    await Promise.all([live.enrolled(), quiet.enrolled()]);
    for (const { identity, key } of [live, quiet]) {
      expect(await site.binding(identity)).toMatchObject({ nodeKey: key });
      expect([await site.changes(identity), site.helperCalls(identity).length]).toEqual([['ADOPTED'], 1]);
    }
    await site.refused('replaced', 'APPROVAL_REQUIRED', stranger.key);
    expect(stranger.hasDelivery).toBe(false);

    // The stranger holds the name's lease, so the real node needs an approval too.
    await replaced.start();
    await site.run('identity', 'approve', 'replaced', replaced.key);
    await replaced.enrolled();
    await site.refused('replaced', 'KEY_MISMATCH', stranger.key);
    expect(site.helperCalls('replaced')).toHaveLength(1);
    expect(await site.run('identity', 'list', '--unbound')).toContain('every confirmed node is bound');
    await Promise.all([stranger, ...nodes].map((node) => node.stop()));
  });
}

/** They start with node_keys optional. */
export function outageScenarios(scene: Scene): void {
  const { boot, provisioned, keyless } = scene;
  /** Enrolled, and later left with an expired token. */
  let node: Machine;

  test('refuses a signature of the node key that was copied from another boot', async () => {
    const { site } = scene;
    node = await provisioned('kept');
    const { seed } = JSON.parse(readFileSync(node.path('state/node-key.json'), 'utf8'));
    const [signer, other] = await Promise.all([newSigner(), newSigner()]);
    const registry = new RawChannel(
      `127.0.0.1:${site.ports.nodes}`,
      credentials.createSsl(readFileSync(site.path('certs/ca.pem'))),
      { 'grpc.ssl_target_name_override': 'localhost' },
    );
    const { publicKey, signature } = proveNodeKey(
      { identity: 'kept', certificateSha256: other.sha256 },
      ed25519KeyFromSeed(Buffer.from(seed, 'hex')),
    );
    const report = encode('slipway.discovery.v1.NodeReport', {
      ...{ event_id: randomUUID(), type: 'REPORT_TYPE_STARTUP', identity: 'kept', version: '0.1.0' },
      ...{ boot_id: randomUUID(), sequence: '1', port: 7430, node_key: { public_key: publicKey, signature } },
    });
    const token = readFileSync(site.path('provisioning.jwt'), 'utf8').trim();
    await expect(deliver({ registry, token }, signEnvelope(report, signer))).rejects.toThrow(
      /has not signed/,
    );
  });

  test('evicts a stranger that reports first after a restart of discovery, and readmits a node whose token has expired', async () => {
    const { site } = scene;
    await node.stop();
    await node.start({
      jwt_file: await site.token('lapsed', ['--uses', '1'], new Date(Date.now() - 3 * 86_400_000)),
    });
    // A boot that has never been accepted would back off for up to a minute.
    await node.agent.logged(/discovery_reached/);
    // Without a provisioner, discovery has no bindings.
    await site.provisioner.end('SIGTERM');
    await site.discovery.end();
    await site.startDiscovery();
    const stranger = await boot('kept');
    await stranger.agent.logged(/discovery_reached/);
    await site.discovery.logged(/KEY_UNKNOWN/);

    await site.startProvisioner({ node_keys: 'required' });
    await site.refused('kept', 'KEY_MISMATCH', stranger.key);
    await eventually('a reprovisioning', () => site.client.reprovision('kept'));
    await site.confirmed('kept', 2);
    expect(site.helperCalls('kept').map(({ node_key }) => node_key)).toEqual([node.key, node.key]);
    expect(stranger.hasDelivery).toBe(false);
    await stranger.stop();

    // A running provisioner sends its bindings to a new discovery process.
    await site.discovery.end();
    await site.startDiscovery();
    await eventually('a reprovisioning', () => site.client.reprovision('kept'));
    await site.confirmed('kept', 3);
  });

  test('spends one use if the provisioner is killed after a claim, and keeps a forgotten name gone', async () => {
    const { site } = scene;
    const jwt_file = await site.token('crash', ['--uses', '1']);
    const answer = site.holdHelper('crash');
    const [claimant, forgotten, old] = await Promise.all([
      boot('crash', { jwt_file }),
      provisioned('forgotten'),
      keyless('keyless'),
    ]);
    await site.refused('keyless', 'KEY_REQUIRED', undefined);
    await Promise.all([forgotten.stop(), old.end()]);
    await site.run('identity', 'forget', 'forgotten');
    await eventually('the helper call', () => site.helperCalls('crash').length > 0);
    await site.provisioner.end();
    answer();

    site.configure('provisioner', { node_keys: 'off' }, 'off');
    const off = site.service('provisioner', 'off');
    expect(await off.exited).not.toBe(0);
    expect(off.output).toContain('node_keys is off, but names are bound');

    await site.startProvisioner();
    await site.confirmed('crash');
    expect(await site.binding('crash')).toMatchObject({ nodeKey: claimant.key });
    expect([await site.record('forgotten'), await site.binding('forgotten')]).toEqual([undefined, undefined]);
    expect(site.helperCalls('keyless')).toEqual([]);
    await claimant.stop();
  });

  test('closes enrolment after a restore, while bound nodes and approvals work, until an operator opens it', async () => {
    const { site, store } = scene;
    const restore = await store.backUp(site);
    const recent = await provisioned('recent');
    await restore();
    await eventually('closed enrolment', async () => (await site.client.status()).nodeKeys?.enrolmentClosed);
    await eventually(
      'the recent binding',
      async () => (await site.binding('recent'))?.nodeKey === recent.key,
    );
    expect(await site.run('status')).toContain('slipway identity open');

    const [approved, waiting] = await Promise.all([boot('approved'), boot('waiting')]);
    for (const { identity, key } of [approved, waiting])
      await site.refused(identity, 'ENROLMENT_CLOSED', key);
    expect(await site.run('why', 'waiting')).toContain('slipway identity open');
    await site.run('identity', 'approve', 'approved');
    await site.confirmed('approved');
    const before = (await site.events('NODE_CONFIRMED', 'kept')).length;
    await eventually('a reprovisioning', () => site.client.reprovision('kept'));
    await site.confirmed('kept', before + 1);
    expect(waiting.hasDelivery).toBe(false);

    expect(await site.run('identity', 'open', '--yes')).toContain('Enrolment is open');
    await site.confirmed('waiting');
    expect(await site.client.openEnrolment()).toEqual({ wasClosed: false });
    await Promise.all([recent, approved, waiting].map((machine) => machine.stop()));
  });

  test('frees every name and use if its store is lost, and reports the enrolled nodes that it does not know', async () => {
    const { site, store } = scene;
    await site.provisioner.end('SIGTERM');
    await store.lose(site);
    await site.startProvisioner();
    // An earlier scenario in this group has bound the name and spent the token.
    const taker = await boot('crash', { jwt_file: site.path('crash.jwt') });
    await eventually(
      'the alert',
      async () =>
        (await scrape(site.ports.monitor))?.sum('slipway_provisioner_unknown_node_keys_total') || undefined,
    );
    await site.refused('kept', 'KEY_UNKNOWN', node.key);
    // Discovery's copy protects the names until it expires or discovery restarts.
    await site.refused('crash', 'KEY_MISMATCH', taker.key);
    await site.discovery.end();
    await site.startDiscovery();
    await site.confirmed('crash');
    expect(await site.binding('crash')).toMatchObject({ nodeKey: taker.key });

    await site.run('identity', 'approve', 'kept', node.key);
    await eventually('a record', async () => (await site.record('kept'))?.state === 'CONFIRMED');
    await eventually('a restart', () => site.client.restart('kept'));
    expect(site.helperCalls('kept')).toHaveLength(4);
  });
}
