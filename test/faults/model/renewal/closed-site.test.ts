// Follows a node's certificates after a restore has undone an edit of their names.

import { generateKeyPairSync, randomUUID, X509Certificate } from 'node:crypto';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { sshPublicKeyOf } from '../../../../services/provisioner/content/certificates/ssh-authority.ts';
import { sshAuthorityOf } from '../../../../services/provisioner/model/ca-approvals.ts';
import * as runIds from '../../../../services/provisioner/model/run-id.ts';
import { diagnose } from '../../../../services/provisioner/monitoring/diagnosis/diagnose.ts';
import { Secret } from '../../../../shared/trust/secret.ts';
import { quietSite } from '../../../support/diagnosis.ts';
import { FakeClock } from '../../../support/fakes/fake-clock.ts';
import { newAuthority } from '../../simulation/issuer.ts';
import { Simulation } from '../../simulation/simulation.ts';
import { SimulatedStorage } from '../../simulation/storage.ts';
import { complete } from './scene.ts';
import { hourMs, minuteMs } from './site-configuration.ts';

/** The node asks for its certificates by minute 400, and they are overdue at minute 450. */
const backedUp = { names: ['old.example.net'], lifetime: '10h' };
const edited = { ...backedUp, names: ['new.example.net'] };

interface Options {
  /** The settings of the update that the restore loses. */
  readonly lost?: typeof edited;
  /** Undefined if the site issues no tokens. */
  readonly tokenHours?: number | undefined;
}

async function restoredSite({ lost = edited, tokenHours }: Options = {}) {
  const site = { terms: backedUp };
  const sshCa = { current: generateKeyPairSync('ed25519').privateKey };
  const simulation = await Simulation.open({
    nodeKeys: true,
    isLongRunning: true,
    storage: new SimulatedStorage(),
    features: { ed25519: tokenHours !== undefined },
    settings: { server_jwt_validity: (tokenHours ?? 1) * hourMs },
    authorities: {
      tls: { current: await newAuthority(new FakeClock().now()) },
      ssh: sshCa,
    },
    decide: () => ({
      issue_certificate: {
        tls: { directory: '/tls', ...site.terms },
        ssh: site.terms,
        certificates: [{ bundle: '/named.pem', ...site.terms }],
      },
    }),
  });
  const { clock } = simulation;
  const token = await simulation.site.keys.token(clock.now() / 1_000, { maxUses: 1 });
  const node = simulation.addNode('n1.example.net', new Secret(token));
  node.start();
  await simulation.advance(2 * minuteMs);
  const storage = (await simulation.storage?.copy()) ?? expect.fail();
  storage.logId = randomUUID();
  const backup = { keyedStore: simulation.keyedStore.copy(), storage };

  site.terms = lost;
  const updatedAt = Math.round(clock.now());
  // Run IDs have the real time, not the simulated one.
  const createdAt = vi.spyOn(runIds, 'createdAt').mockReturnValue(updatedAt);
  onTestFinished(() => createdAt.mockRestore());
  const request = { by: 'operator', force: true, revision: '', deadline: updatedAt + hourMs };
  await complete({ simulation }, simulation.provisioner?.updater.request(node.identity, request));
  await simulation.advance(3 * minuteMs);
  simulation.crashProvisioner();
  Object.assign(simulation, backup);
  site.terms = backedUp;

  const results: string[] = [];
  simulation.history.onEvent = (event) => {
    if (event.type === 'UPDATE_FINISHED') results.push(event.reason || event.state);
  };
  const read = (path: string) => String(node.files.snapshot().get(`${node.directory}/${path}`)?.content);
  const paths = ['tls/cert.pem', 'etc/ssh/ssh_host_ed25519_key-cert.pub', 'named.pem'];
  const readAll = () => paths.map((path) => read(`helper-files/${path}`));
  const original = readAll();
  return {
    simulation,
    site,
    node,
    results,
    read,
    /** Returns the distinct states of the certificates at a minute after the lost update: "kept", or their new name. */
    async at(minute: number): Promise<string> {
      await simulation.advance(updatedAt + minute * minuteMs - clock.now());
      return [...new Set(readAll().map((text) => (original.includes(text) ? 'kept' : nameIn(text))))].join();
    },
    async rotateSshCa(): Promise<void> {
      sshCa.current = generateKeyPairSync('ed25519').privateKey;
      const approval = { authority: sshAuthorityOf(sshPublicKeyOf(sshCa.current)), since: clock.now() };
      await simulation.keyedStore.put(
        'site',
        'approved-cas',
        { SSH_HOST_CERTIFICATE: approval },
        { ifVersion: null },
      );
    },
    findings(): string[] {
      const record = simulation.provisioner?.records.get(node.identity) ?? expect.fail();
      return diagnose(record, { ...quietSite, isEnrolmentClosed: true }, clock.now()).findings.map(
        ({ code }) => code,
      );
    },
  };
}

function nameIn(text: string): string | undefined {
  const bytes = text.startsWith('ssh-')
    ? Buffer.from(text.split(' ')[1] ?? '', 'base64')
    : new X509Certificate(text).raw;
  return ['old', 'new'].find((name) => bytes.includes(`${name}.example.net`));
}

describe.each([{ tokenHours: undefined }, { tokenHours: 3 }])('with %j', (options) => {
  test('the certificates wait quietly, and get the repeated edit after the reopening', async () => {
    const { simulation, site, at, findings, results, read } = await restoredSite(options);
    const token = read('server.jwt');
    expect(await at(410)).toBe('kept');
    simulation.crashProvisioner();
    expect(await at(430)).toBe('kept');
    expect(findings()).toEqual(['RENEWAL_WAITING', 'CONTENT_UNKNOWN', 'CONDITION_UNKNOWN']);
    expect(results.filter((each) => each !== 'SENT').join()).toMatch(/^UNCHANGED(,UNCHANGED)?$/);
    expect(results.length).toBeLessThan(8);
    if (options.tokenHours === 3) expect(read('server.jwt')).not.toBe(token);
    site.terms = edited;
    await complete({ simulation }, simulation.provisioner?.bindingCommands.openEnrolment('operator'));
    expect(await at(437)).toBe('new');
    expect(findings()).toEqual(['CONTENT_UNKNOWN', 'CONDITION_UNKNOWN']);
  });

  test('a CA rotation waits for the reopening', async () => {
    const { simulation, site, at, results, rotateSshCa } = await restoredSite(options);
    await rotateSshCa();
    expect([await at(60), results]).toEqual(['kept', ['UNCHANGED']]);
    site.terms = edited;
    await complete({ simulation }, simulation.provisioner?.bindingCommands.openEnrolment('operator'));
    expect(await at(67)).toBe('kept,new');
  });

  test('the wait ends when the certificates are overdue', async () => {
    const { at } = await restoredSite(options);
    expect(await at(448)).toBe('kept');
    expect(await at(457)).toBe('old');
  });

  test('expired certificates do not wait', async () => {
    const { node, at } = await restoredSite(options);
    node.crash({ downMs: 700 * minuteMs });
    expect(await at(706)).toBe('old');
  });

  test.each([false, true])(
    'certificates with a shortened lifetime do not expire (rotation: %s)',
    async (rotates) => {
      const { at, rotateSshCa } = await restoredSite({ ...options, lost: { ...edited, lifetime: '1h' } });
      if (rotates) await rotateSshCa();
      expect(await at(52)).toBe('old');
    },
  );
});

test('a waiting certificate is repaired if it is lost, and the others keep waiting', async () => {
  const { node, at } = await restoredSite();
  await at(410);
  await node.files.remove(`${node.directory}/helper-files/tls/key.pem`);
  expect(await at(420)).toBe('old,kept');
});

test('certificates do not wait if the lost update kept their names', async () => {
  const { at, results } = await restoredSite({ lost: backedUp, tokenHours: 1_000 });
  expect(await at(410)).toBe('old');
  expect(results).not.toContain('UNCHANGED');
});
