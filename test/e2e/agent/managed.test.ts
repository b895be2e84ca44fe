import { once } from 'node:events';
import { appendFileSync, existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer } from 'node:net';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { freePorts } from '../../../cli/demo/launch/ports.ts';
import { identity, ManagedNode } from './managed-node.ts';
import { timeoutMs } from './site.ts';

/** Forwards a new port to an address. */
async function forward(address: string, localAddress = '127.0.0.1') {
  const server = createServer((socket) => {
    const peer = connect({ port: Number(address.split(':')[1]), host: '127.0.0.1', localAddress });
    for (const each of [socket, peer])
      each.on('error', () => {}).on('close', () => [socket.destroy(), peer.destroy()]);
    socket.pipe(peer).pipe(socket);
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => void server.close());
  return { address: `127.0.0.1:${(server.address() as AddressInfo).port}`, close: () => server.close() };
}

test('a managed node gains, changes and drops services together with their files', async () => {
  const node = await ManagedNode.create();
  const file = (path: string, content = 'one') => ({ path: node.at(path), content });
  const own = { own: node.service('own'), a: node.service('a', 'local') };
  appendFileSync(join(node.site.directory, 'agent.yaml'), `services: ${JSON.stringify(own)}\n`);
  const a = node.service('a');
  await node.edit({ services: { a }, files: [file('a/f'), file('own/f')] });
  node.start();
  await node.site.confirmed();
  expect(node.takeHooks()).toEqual(['own.activate', 'a.activate']);

  const b = node.service('b', 'b', ['activate', 'deactivate']);
  const files = [file('a/f'), file('own/f'), file('b/f')];
  expect(await node.edit({ services: { a }, files })).toMatchObject({ refusedPaths: [node.at('b/f')] });
  expect(await node.edit({ services: { a, b }, files })).toMatchObject({
    added: ['(service b)', node.at('b/f')],
    effects: { services: ['b'] },
  });
  expect(await node.update()).toMatchObject({ code: 0 });
  expect(node.takeHooks()).toEqual(['b.activate']);

  // A new hook runs although no file has changed, and the installed hook undoes it.
  const broken = { ...a, activate: 'echo wrong hook; exit 3' };
  expect(await node.edit({ services: { a: broken, b }, files })).toMatchObject({
    changed: ['(service a)'],
    effects: { services: ['a'] },
  });
  expect(await node.update()).toMatchObject({ code: 1, text: expect.stringContaining('exited with code 3') });
  await expect.poll(() => node.takeHooks()).toEqual(['a.activate']);
  await node.edit({ services: { renamed: broken, b }, files });
  expect(await node.update()).toMatchObject({ code: 1, text: expect.stringContaining('ACTIVATION_FAILED') });
  // The node's own definition of `a` applies again, until the rollback.
  expect(node.takeHooks()).toEqual(['local.activate', 'a.activate']);

  expect(await node.edit({ services: { a }, files: [file('a/f', 'two'), file('own/f')] })).toMatchObject({
    removed: ['(service b)', node.at('b/f')],
    effects: { services: ['a'], possibleServices: ['b'], deleted: [node.at('b/f')] },
  });
  expect(await node.update()).toMatchObject({ code: 0 });
  expect(node.takeHooks()).toEqual(['b.deactivate', 'a.activate']);
  expect(existsSync(node.at('b/f'))).toBe(false);
  expect((await node.plan()).result).toContain('UNCHANGED');
});

test("a renewal runs the site's service, and reset --forget removes the key below its path", {
  tags: 'extended',
}, async () => {
  const node = await ManagedNode.create();
  await node.edit({
    services: { tls: node.service('tls') },
    certificate: { directory: node.at('tls') },
  });
  node.start();
  await node.site.confirmed();
  const first = readFileSync(node.at('tls/cert.pem'), 'utf8');
  await node.stop();
  node.takeHooks();
  rmSync(node.at('tls/cert.pem'));
  node.start();
  await expect.poll(() => node.takeHooks(), { timeout: timeoutMs }).toEqual(['tls.activate']);
  expect(readFileSync(node.at('tls/cert.pem'), 'utf8')).not.toBe(first);
  expect(await node.site.local('reset', '--forget')).toMatchObject({ code: 0 });
  expect(existsSync(node.at('tls/key.pem'))).toBe(false);
});

test('another node refuses the settings, and a delivered file cannot make it managed', async () => {
  const node = await ManagedNode.create();
  const settings = join(node.site.directory, 'agent.yaml');
  await node.edit({});
  node.start({ SLIPWAY_MANAGED: 'false', SLIPWAY_ALLOWED_PATHS: node.site.directory });
  await node.site.confirmed();
  expect(await node.edit({ services: { a: node.service('a') } })).toMatchObject({
    reason: 'FEATURE_MISSING',
  });
  expect((await node.site.operator('update', identity)).stdout).toContain('FEATURE_MISSING');
  await node.edit({ files: [{ path: settings, content: 'discovery: x\nmanaged: yes\n' }] });
  expect(await node.update()).toMatchObject({
    code: 1,
    text: expect.stringContaining('would make this node managed'),
  });

  await node.stop();
  node.start();
  await node.edit({ services: { a: node.service('a') } });
  await expect.poll(() => node.plan(), { timeout: timeoutMs }).toMatchObject({ added: ['(service a)'] });
});

test.each([
  ['calls home', { SLIPWAY_CALL_HOME: 'true', SLIPWAY_CALL_HOME_KEEP_OPEN: 'true' }],
  ['is dialled', { SLIPWAY_CALL_HOME: 'false', SLIPWAY_CALL_HOME_KEEP_OPEN: 'false' }],
])(
  'a node that %s follows its site to a new address, also after a restart and a reprovisioning',
  async (_, env) => {
    const node = await ManagedNode.create();
    const [old, next] = [await forward(node.site.nodes), await forward(node.site.nodes)];
    const start = () => node.start({ ...env, SLIPWAY_DISCOVERY: old.address });
    await node.edit({});
    start();
    await node.site.confirmed();
    expect(await node.edit({ discovery: next.address })).toMatchObject({
      added: [`(discovery ${next.address})`],
    });
    expect(await node.update()).toMatchObject({ code: 0 });
    expect(node.status()).toMatchObject({
      discovery: [next.address],
      lastReport: { discovery: next.address },
    });

    old.close();
    await node.stop();
    start();
    await expect.poll(() => node.status().lastReport).toMatchObject({ type: 'PROVISIONED' });
    expect(await node.site.local('reset')).toMatchObject({ code: 0 });
    await node.site.confirmed(2);

    // An edit on the node wins, so that a node that has missed a move can be repaired.
    await node.stop();
    node.start(env);
    await expect.poll(() => node.status().lastReport).toMatchObject({ discovery: node.site.nodes });
  },
);

test('a node keeps its address and its files if no provisioner watches the new one', {
  tags: 'extended',
}, async () => {
  const node = await ManagedNode.create();
  const ports = await freePorts(['nodes', 'api']);
  const address = `127.0.0.1:${ports.nodes}`;
  // Such a service accepts any node's report.
  const settings = readFileSync(join(node.site.directory, 'discovery.yaml'), 'utf8').replace(
    /^jwt_verify_cert:.*/m,
    '',
  );
  writeFileSync(join(node.site.directory, 'discovery.yaml'), settings);
  node.site.run('discovery', {
    SLIPWAY_MONITOR_PORT: '0',
    SLIPWAY_LISTEN: `127.0.0.1:${ports.api}`,
    SLIPWAY_LISTEN_NODES: address,
  });
  await node.edit({});
  node.start();
  await node.site.confirmed();
  await node.edit({ discovery: [node.site.nodes, address], files: [{ path: 'role', content: 'moved' }] });
  expect(await node.update()).toMatchObject({
    code: 1,
    text: expect.stringContaining(`${address}: no provisioner has sent`),
  });
  const { discovery, files } = node.status();
  expect(discovery).toEqual([node.site.nodes]);
  expect(
    readFileSync(
      files.find((path: string) => path.endsWith('/role')),
      'utf8',
    ),
  ).toBe('web');
});

test('a dialled node refuses an address that hides it behind a load balancer', {
  tags: 'extended',
}, async () => {
  const node = await ManagedNode.create();
  await node.edit({});
  node.start({ SLIPWAY_CALL_HOME: 'false', SLIPWAY_CALL_HOME_KEEP_OPEN: 'false' });
  await node.site.confirmed();
  await node.edit({ discovery: (await forward(node.site.nodes, '127.0.0.2')).address });
  expect(await node.update()).toMatchObject({
    code: 1,
    text: expect.stringContaining('sees the node at 127.0.0.2'),
  });
  expect(node.status().discovery).toEqual([node.site.nodes]);
});
