// Follows a node with several certificates from a helper through renewals, updates and a restore of the store.

import { createPrivateKey, generateKeyPairSync, X509Certificate } from 'node:crypto';
import { expect, test } from 'vitest';
import { Secret } from '../../../../shared/trust/secret.ts';
import { FakeClock } from '../../../support/fakes/fake-clock.ts';
import { newAuthority } from '../../simulation/issuer.ts';
import { Simulation } from '../../simulation/simulation.ts';
import { SimulatedStorage } from '../../simulation/storage.ts';
import { complete } from './scene.ts';
import { hourMs, minuteMs } from './site-configuration.ts';

const plain = { directory: '/plain', lifetime: '9h' };
const short = { bundle: '/short.pem', lifetime: '1h' };
const long = { cert_file: '/long.crt', key_file: '/keys/long.key', ca_file: '/ca.crt', lifetime: '20h' };
const files = {
  plain: ['/plain/cert.pem', '/plain/key.pem'],
  short: ['/short.pem'],
  long: ['/long.crt', '/keys/long.key'],
};

async function open(request: object = { tls: plain, certificates: [short, long] }) {
  const site = { request };
  const authorities = {
    tls: { current: await newAuthority(new FakeClock().now()) },
    ssh: { current: generateKeyPairSync('ed25519').privateKey },
  };
  const simulation = await Simulation.open({
    ...{ nodeKeys: true, isLongRunning: true, storage: new SimulatedStorage(), authorities },
    settings: { helper_dry_run: true },
    decide: () => ({ issue_certificate: site.request }),
  });
  const node = simulation.addNode(
    'n1.example.net',
    new Secret(await simulation.site.keys.token(simulation.clock.now() / 1_000, { maxUses: 1 })),
  );
  node.start();
  await simulation.advance(2 * minuteMs);
  const keys = new Set<string>();
  /** Checks that every certificate is usable, and returns those with a key that has not been seen before. */
  const replaced = () =>
    Object.entries(files).flatMap(([name, paths]) => {
      const [pem, key] = [paths[0], paths.at(-1)].map((path) => node.readText(`helper-files${path}`));
      if (pem === undefined || key === undefined) return [];
      const certificate = new X509Certificate(pem);
      expect(certificate.checkPrivateKey(createPrivateKey(key))).toBe(true);
      expect(Date.parse(certificate.validTo)).toBeGreaterThan(simulation.clock.now());
      const publicKey = String(certificate.publicKey.export({ type: 'spki', format: 'pem' }));
      return keys.size < keys.add(publicKey).size ? name : [];
    });
  const after = async (ms: number) => {
    await simulation.advance(ms);
    return replaced();
  };
  const plan = async () => {
    const page = { filter: {}, after: '', limit: 1, timeoutMs: 60_000 };
    return (
      await complete({ simulation }, simulation.provisioner?.planner.page(page, new AbortController().signal))
    ).nodes[0];
  };
  const update = async () => {
    const deadline = Math.round(simulation.clock.now() + hourMs);
    void simulation.provisioner?.updater.request(node.identity, {
      by: 'operator',
      force: false,
      revision: '',
      deadline,
    });
    return await after(3 * minuteMs);
  };
  return { simulation, site, authorities, node, first: replaced(), after, plan, update };
}

test('each certificate has its own key and schedule, and recovers after the node was off', async () => {
  const { node, first, after, plan } = await open();
  expect(first).toEqual(['plain', 'short', 'long']);
  expect(await after(4 * hourMs)).toEqual(['short']);
  expect(await after(3 * hourMs)).toEqual(['plain', 'short']);
  node.crash({ downMs: 14 * hourMs });
  expect(await after(14.2 * hourMs)).toEqual(first);
  await node.files.remove(`${node.directory}/helper-files/keys/long.key`);
  expect(await after(10 * minuteMs)).toEqual(['long']);
  expect(await plan()).toMatchObject({ result: 'UNCHANGED' });
});

test('a certificate keeps its schedule if one with a longer lifetime is renewed alone', async () => {
  const { node, after } = await open({ certificates: [short, long] });
  expect(await after(14 * minuteMs)).toEqual([]);
  await node.files.remove(`${node.directory}/helper-files/keys/long.key`);
  expect(await after(6 * minuteMs)).toEqual(['long']);
  // Two thirds of the short lifetime have now passed.
  expect(await after(18 * minuteMs)).toEqual(['short']);
});

test('each confirmation describes the certificates that the node has at that time', async () => {
  const { simulation, site, node, after, update } = await open();
  const onDisk = () =>
    Object.values(files).flatMap(([path]) => {
      const pem = node.readText(`helper-files${path}`);
      if (pem === undefined) return [];
      const { serialNumber: serial, validTo } = new X509Certificate(pem);
      const name = path === files.plain[0] ? '' : path;
      return {
        kind: 'TLS_CERTIFICATE',
        name,
        serial,
        names: [node.identity],
        expiresAt: Date.parse(validTo),
      };
    });
  const byName = (one: { name: string }, other: { name: string }) => one.name.localeCompare(other.name);
  const seen = [[simulation.history.events.find(({ type }) => type === 'NODE_CONFIRMED')?.node, onDisk()]];
  simulation.history.onEvent = (event) =>
    event.type === 'UPDATE_CONFIRMED' && seen.push([event.node, onDisk()]);
  await after(7 * hourMs);
  site.request = { certificates: [long] };
  expect(await update()).toEqual([]);
  expect(seen.length).toBeGreaterThan(7);
  expect(seen.at(-1)?.[1]).toHaveLength(1);
  for (const [summary, certificates] of seen)
    expect(summary).toMatchObject({ certificates: Object(certificates).sort(byName) });
  expect(simulation.history.events.map(({ type }) => type)).not.toContain('NODE_CHANGED');
});

test('an update replaces only the certificates that its plan lists', async () => {
  const { simulation, site, authorities, node, plan, update } = await open();
  site.request = { tls: plain, certificates: [{ ...long, usage: 'client' }, short] };
  expect(await plan()).toMatchObject({ added: [], changed: ['(TLS certificate /long.crt)'], removed: [] });
  expect(await update()).toEqual(['long']);
  site.request = { certificates: [plain, short] };
  expect(await plan()).toMatchObject({
    added: ['(TLS certificate /plain/cert.pem)'],
    removed: ['(TLS certificate /long.crt)'],
  });
  expect(await update()).toEqual(['plain']);
  expect(node.readText('helper-files/keys/long.key')).toBeUndefined();
  authorities.tls.current = await newAuthority(simulation.clock.now());
  expect((await plan())?.changed).toHaveLength(2);
  expect(await update()).toEqual(['plain', 'short']);
  expect(await plan()).toMatchObject({ result: 'UNCHANGED' });
});

test('renewal continues with a store from before the certificates', async () => {
  const { simulation, site, after, update } = await open({ tls: plain });
  const backup = { keyedStore: simulation.keyedStore.copy(), storage: await simulation.storage?.copy() };
  site.request = { tls: plain, certificates: [short, long] };
  expect(await update()).toEqual(['short', 'long']);
  simulation.crashProvisioner();
  Object.assign(simulation, backup);
  expect(await after(2 * hourMs)).toEqual(['short']);
  expect(await after(12 * hourMs)).toEqual(['plain', 'short', 'long']);
});

test('a combined file alone is a configuration', async () => {
  const { first, after } = await open({ tls: short });
  expect([first, await after(hourMs)]).toEqual([['short'], ['short']]);
});

const certificateAt = ({ node }: Awaited<ReturnType<typeof open>>, path: string) =>
  new X509Certificate(node.readText(`helper-files${path}`) ?? '');

test.each([
  ['moved into the list', { tls: plain }, { certificates: [plain, short] }, ['plain']],
  ['moved out of the list', { certificates: [plain] }, { tls: plain }, ['plain']],
  ['got an RSA key', { tls: plain }, { tls: { ...plain, key_type: 'rsa' } }, ['plain']],
  ['became a bundle', { tls: plain }, { tls: { ...short, bundle: '/new.pem' } }, ['plain']],
  [
    'moved beside another',
    { certificates: [long, short] },
    { certificates: [{ ...short, bundle: '/new.pem' }, long] },
    ['short'],
  ],
])('renews on a snapshot from before the certificate %s', async (_, before, next, renewed) => {
  const { site, node, after, update, plan } = await open(before);
  const snapshot = node.files.snapshot();
  site.request = next;
  await update();
  node.crash();
  node.files.restore(snapshot);
  expect(await after(8 * hourMs)).toEqual(renewed);
  expect(await plan()).toMatchObject({ result: 'CHANGED' });
  await update();
  expect(await plan()).toMatchObject({ result: 'UNCHANGED' });
});

test.each([[[long]], [[]]])(
  'a snapshot does not get a new certificate in place of a removed one, beside %j',
  async (others) => {
    const scene = await open({ certificates: [...others, { ...short, names: ['old.example.net'] }] });
    const { simulation, site, node, update } = scene;
    const [snapshot, { serialNumber }] = [node.files.snapshot(), certificateAt(scene, '/short.pem')];
    site.request = { certificates: [...others, { bundle: '/new.pem', names: ['new.example.net'] }] };
    await update();
    node.crash();
    node.files.restore(snapshot);
    await simulation.advance(2 * hourMs);
    expect(certificateAt(scene, '/short.pem').serialNumber).toBe(serialNumber);
  },
);

test.each([
  ['moved into the list', { tls: plain }, { certificates: [plain] }, 'plain'],
  ['moved out of the list', { certificates: [plain] }, { tls: plain }, 'plain'],
  ['became a bundle', { tls: plain }, { tls: short }, 'short'],
  ['got other files', { tls: { ...long, key_file: '/old.key', ca_file: '/old.crt' } }, { tls: long }, 'long'],
])('renews with a store and a helper from before the certificate %s', async (_, before, next, name) => {
  const { simulation, site, after, update } = await open(before);
  const backup = { keyedStore: simulation.keyedStore.copy(), storage: await simulation.storage?.copy() };
  site.request = next;
  await update();
  simulation.crashProvisioner();
  Object.assign(simulation, backup);
  site.request = before;
  expect([await after(15 * hourMs), await after(15 * hourMs)]).toEqual([[name], [name]]);
});
