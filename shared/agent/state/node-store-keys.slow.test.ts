import * as fc from 'fast-check';
import { beforeAll, describe, expect, test } from 'vitest';
import { makeCertificate, type TestCertificate } from '../../../test/support/certificates.ts';
import { CrashingFiles, PowerLossError } from '../../../test/support/fakes/crashing-files.ts';
import { MockNodeStore } from '../../../test/support/fakes/mock-node-store.ts';
import { readNodeState } from '../../../test/support/node-state/read-node-state.ts';
import { Semaphore } from '../../async/semaphore.ts';
import { newRunId, parseIdentity } from '../../model/identity.ts';
import { ed25519KeyFromSeed, rawPublicKey } from '../../trust/raw-keys.ts';
import type { FileContent } from './files.ts';
import { commitConfiguration, withdrawConfiguration, withStage } from './node-state.ts';

const identity = parseIdentity('node-1.example.net') ?? expect.fail();
const directory = '/nodes/node-1.example.net';
const now = 1_900_000_000_000;

/** Certificates with their keys, used both as the node's own keys and as keys from a helper. */
let pairs: TestCertificate[];

beforeAll(async () => {
  pairs = await Promise.all(Array.from({ length: 6 }, () => makeCertificate()));
});

function pair(index: number): TestCertificate {
  return pairs[index % pairs.length] ?? expect.fail();
}

function seedOf(index: number): string {
  return Buffer.alloc(32, index + 1).toString('hex');
}

function tokenFor(seed: string): string {
  const publicKey = rawPublicKey(ed25519KeyFromSeed(Buffer.from(seed, 'hex'))).toString('hex');
  const part = (value: object) => Buffer.from(JSON.stringify(value)).toString('base64url');
  return `${part({ alg: 'EdDSA' })}.${part({ public_key: publicKey })}.AA`;
}

function newStore(files: CrashingFiles): MockNodeStore {
  return new MockNodeStore({ identity, directory, files, disk: new Semaphore(4) });
}

async function start(files: CrashingFiles): Promise<MockNodeStore> {
  const store = newStore(files);
  await store.start(false, now);
  return store;
}

async function makeSeed(store: MockNodeStore, index: number): Promise<void> {
  const seed = { path: 'server.seed', content: seedOf(index), mode: 0o600 };
  const change = (state: MockNodeStore['state']) => withStage(state, newRunId(), 'KEYED', now);
  await store.replaceKeys([seed], ['server.jwt'], change, () => {});
}

async function makeCsr(store: MockNodeStore, index: number): Promise<void> {
  const keys = [
    { path: 'ssl/private.pem', content: pair(index).keyPem, mode: 0o600 },
    { path: 'ssl/csr.pem', content: `request ${index}`, mode: 0o644 },
  ];
  const obsoletePaths = ['ssl/certificate.pem', 'ssl/csr.pem', 'ssl/private.pem'];
  await store.replaceKeys(
    keys,
    obsoletePaths,
    (state) => withStage(state, newRunId(), 'KEYED', now),
    () => {},
  );
}

interface ConfigurationSpec {
  readonly version: number;
  /** The value of plugin.choria.server.provision. */
  readonly provision: boolean;
  readonly token: boolean;
  /** `own`: a certificate for the node's CSR key. `sent`: a key and its certificate from the helper. */
  readonly tls: 'none' | 'own' | 'sent';
  readonly folder: 'ssl' | 'etc/site/ssl' | '';
}

/** Returns the files of a configuration that matches the node's current keys. */
async function filesFor(store: MockNodeStore, spec: ConfigurationSpec): Promise<FileContent[]> {
  const { version, provision, token, tls, folder } = spec;
  const settings = `plugin.choria.server.provision = ${provision}\nversion = ${version}\n`;
  const files: FileContent[] = [{ path: 'server.conf', content: settings, mode: 0o600 }];
  const { seed, csrKeyPem } = await store.readOwnKeys();
  if (token && seed !== undefined) {
    files.push({ path: 'server.jwt', content: tokenFor(seed), mode: 0o600 });
  }
  const at = (name: string) => (folder === '' ? name : `${folder}/${name}`);
  const own = pairs.find(({ keyPem }) => keyPem === csrKeyPem);
  if (tls === 'sent') {
    files.push({ path: at('private.pem'), content: pair(version).keyPem, mode: 0o600 });
    files.push({ path: at('certificate.pem'), content: pair(version).certificatePem, mode: 0o644 });
  } else if (tls === 'own' && own !== undefined && folder === 'ssl') {
    files.push({ path: 'ssl/certificate.pem', content: own.certificatePem, mode: 0o644 });
  }
  if (tls !== 'none') files.push({ path: at('ca.pem'), content: `ca ${version}`, mode: 0o644 });
  return files;
}

async function configure(store: MockNodeStore, spec: ConfigurationSpec): Promise<void> {
  const digest = spec.version.toString(16).padStart(64, '0');
  await store.saveWithFiles(await filesFor(store, spec), (state, staged) =>
    commitConfiguration(state, newRunId(), { ...staged, digest }, now),
  );
}

type Step =
  | { readonly kind: 'seed' | 'request'; readonly index: number }
  | { readonly kind: 'configure'; readonly spec: ConfigurationSpec }
  | { readonly kind: 'start' | 'withdraw' };

async function runStep(store: MockNodeStore, files: CrashingFiles, step: Step): Promise<MockNodeStore> {
  switch (step.kind) {
    case 'seed':
      await makeSeed(store, step.index);
      return store;
    case 'request':
      await makeCsr(store, step.index);
      return store;
    case 'configure':
      await configure(store, step.spec);
      return store;
    case 'withdraw':
      await store.save(withdrawConfiguration);
      return store;
    case 'start':
      return await start(files);
  }
}

async function expectNoKeyMismatch(files: CrashingFiles): Promise<void> {
  const { problems } = await readNodeState(directory, files);
  expect(problems.filter((problem) => / (?:does not match|is not a valid) /.test(problem))).toEqual([]);
}

/** Runs the work and returns true if it ended in a power loss. */
async function crashes(work: () => Promise<unknown>): Promise<boolean> {
  return await work().then(
    () => false,
    (error) => {
      if (!(error instanceof PowerLossError)) throw error;
      return true;
    },
  );
}

const sent: ConfigurationSpec = { version: 1, provision: true, token: true, tls: 'sent', folder: 'ssl' };
const own: ConfigurationSpec = { ...sent, tls: 'own' };

const histories: Readonly<Record<string, readonly Step[]>> = {
  'a new seed while a token is installed': [
    { kind: 'seed', index: 0 },
    { kind: 'configure', spec: { ...sent, tls: 'none' } },
    { kind: 'start' },
    { kind: 'seed', index: 1 },
    { kind: 'start' },
  ],
  'a new seed while a token is committed': [
    { kind: 'seed', index: 0 },
    { kind: 'configure', spec: { ...sent, tls: 'none' } },
    { kind: 'seed', index: 1 },
    { kind: 'start' },
  ],
  'a new CSR while a certificate is installed': [
    { kind: 'request', index: 0 },
    { kind: 'configure', spec: own },
    { kind: 'start' },
    { kind: 'request', index: 1 },
    { kind: 'configure', spec: { ...own, version: 2 } },
    { kind: 'start' },
  ],
  "a helper's key replaces the CSR key": [
    { kind: 'request', index: 0 },
    { kind: 'configure', spec: own },
    { kind: 'start' },
    { kind: 'configure', spec: { ...sent, version: 2 } },
    { kind: 'start' },
  ],
  "a CSR key replaces a helper's key": [
    { kind: 'configure', spec: sent },
    { kind: 'start' },
    { kind: 'request', index: 3 },
    { kind: 'start' },
    { kind: 'configure', spec: { ...own, version: 2 } },
    { kind: 'start' },
  ],
  "a helper's key is replaced, moved and removed": [
    { kind: 'configure', spec: sent },
    { kind: 'start' },
    { kind: 'configure', spec: { ...sent, version: 2 } },
    { kind: 'start' },
    { kind: 'configure', spec: { ...sent, version: 3, folder: 'etc/site/ssl' } },
    { kind: 'start' },
    { kind: 'configure', spec: { ...sent, version: 4, tls: 'none' } },
    { kind: 'start' },
    { kind: 'withdraw' },
    { kind: 'start' },
  ],
};

describe('a crash during any operation never leaves a credential beside the wrong key', {
  timeout: 60_000,
}, () => {
  test.each(Object.entries(histories))('%s', async (_what, history) => {
    for (const kept of [(n: number) => n, (n: number) => n >> 1]) {
      let crashed = true;
      for (let operation = 1; crashed; operation++) {
        const files = new CrashingFiles();
        let store = await start(files);
        files.crashAt(operation);
        crashed = await crashes(async () => {
          for (const step of history) store = await runStep(store, files, step);
        });
        files.reboot(kept);
        await expectNoKeyMismatch(files);
        // Crash again during the next start.
        files.crashAt(1 + (operation % 7));
        await crashes(() => start(files));
        files.reboot(kept);
        await expectNoKeyMismatch(files);
        await start(files);
        expect((await readNodeState(directory, files)).problems).toEqual([]);
      }
    }
  });

  const specs: fc.Arbitrary<ConfigurationSpec> = fc.record({
    version: fc.nat(5),
    provision: fc.boolean(),
    token: fc.boolean(),
    tls: fc.constantFrom('none', 'own', 'sent'),
    folder: fc.constantFrom('ssl', 'ssl', 'etc/site/ssl', ''),
  });
  const steps: fc.Arbitrary<Step> = fc.oneof(
    { weight: 3, arbitrary: fc.record({ kind: fc.constantFrom('seed', 'request'), index: fc.nat(5) }) },
    { weight: 3, arbitrary: fc.record({ kind: fc.constant('configure'), spec: specs }) },
    { weight: 2, arbitrary: fc.constant<Step>({ kind: 'start' }) },
    { weight: 1, arbitrary: fc.constant<Step>({ kind: 'withdraw' }) },
  );

  test('for any sequence of steps', async () => {
    await fc.assert(
      fc.property(
        fc.array(steps, { minLength: 1, maxLength: 8 }),
        fc.nat(1000),
        fc.nat(1000),
        fc.nat(1000),
        async (history, crashAt, crashAgainAt, kept) => {
          const files = new CrashingFiles();
          let store = await start(files);
          files.crashAt(1 + (crashAt % 100));
          await crashes(async () => {
            for (const step of history) store = await runStep(store, files, step);
          });
          files.reboot((unsynced) => kept % (unsynced + 1));
          await expectNoKeyMismatch(files);
          files.crashAt(1 + (crashAgainAt % 12));
          await crashes(() => start(files));
          files.reboot((unsynced) => (kept * 7) % (unsynced + 1));
          await expectNoKeyMismatch(files);
          await start(files);
          expect((await readNodeState(directory, files)).problems).toEqual([]);
          expect(await files.list(`${directory}/state`)).not.toContainEqual(
            expect.stringContaining('staging-'),
          );
        },
      ),
      { numRuns: 150 },
    );
  });
});

describe('generated keys', () => {
  test('withdraw a committed configuration, so the next start is in provisioning mode', async () => {
    const files = new CrashingFiles();
    const store = await start(files);
    await makeSeed(store, 0);
    await configure(store, { ...sent, provision: false, tls: 'none' });
    await makeSeed(store, 1);
    expect(store.state.configuration?.status).toBe('WITHDRAWN');
    files.reboot((unsynced) => unsynced);
    expect(await newStore(files).start(false, now)).toEqual({ provisioning: true, upgraded: false });
    expect((await files.list(directory)).sort()).toEqual(['server.seed', 'state']);
  });

  test('survive the installation and removal of a configuration', async () => {
    const files = new CrashingFiles();
    let store = await start(files);
    await makeSeed(store, 2);
    await makeCsr(store, 2);
    await configure(store, { ...own, provision: false });
    store = await start(files);
    expect((await files.list(`${directory}/ssl`)).sort()).toEqual([
      'ca.pem',
      'certificate.pem',
      'csr.pem',
      'private.pem',
    ]);
    await store.save(withdrawConfiguration);
    store = await start(files);
    expect((await files.list(`${directory}/ssl`)).sort()).toEqual(['csr.pem', 'private.pem']);
    expect(await store.readOwnKeys()).toEqual({
      seed: seedOf(2),
      csrKeyPem: pair(2).keyPem,
      csrPem: 'request 2',
    });
  });

  test('are not replaced if the dependent files cannot be removed', async () => {
    const files = new CrashingFiles();
    let store = await start(files);
    await makeSeed(store, 0);
    await configure(store, { ...sent, tls: 'none' });
    store = await start(files);
    files.beforeRemove = (path) =>
      path.endsWith('server.jwt') ? Promise.reject(new Error('not permitted')) : Promise.resolve();
    await expect(makeSeed(store, 1)).rejects.toThrow('not permitted');
    expect((await store.readOwnKeys()).seed).toBe(seedOf(0));
  });

  test('are not written if beforeCommit throws', async () => {
    const files = new CrashingFiles();
    const store = await start(files);
    await configure(store, sent);
    const cancel = () => {
      throw new Error('cancelled');
    };
    const seed = { path: 'server.seed', content: seedOf(1), mode: 0o600 };
    await expect(store.replaceKeys([seed], ['server.jwt'], (state) => state, cancel)).rejects.toThrow(
      'cancelled',
    );
    expect(store.state.configuration?.status).toBe('COMMITTED');
    expect(await store.readOwnKeys()).toEqual({ seed: undefined, csrKeyPem: undefined });
  });
});

test("a helper's key replaces the CSR and its key", async () => {
  const files = new CrashingFiles();
  let store = await start(files);
  await makeCsr(store, 0);
  await configure(store, { ...sent, version: 1, folder: 'etc/site/ssl' });
  store = await start(files);
  expect(await files.list(directory)).not.toContain('ssl');
  expect((await store.readOwnKeys()).csrKeyPem).toBeUndefined();
  expect((await files.list(`${directory}/etc/site/ssl`)).sort()).toEqual([
    'ca.pem',
    'certificate.pem',
    'private.pem',
  ]);
});
