import { beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { commitConfiguration } from '../../../shared/agent/state/node-state.ts';
import { Semaphore } from '../../../shared/async/semaphore.ts';
import { newRunId, parseIdentity } from '../../../shared/model/identity.ts';
import { ed25519KeyFromSeed, rawPublicKey } from '../../../shared/trust/raw-keys.ts';
import { makeCertificate, type TestCertificate } from '../certificates.ts';
import { CrashingFiles } from '../fakes/crashing-files.ts';
import { MockNodeStore } from '../fakes/mock-node-store.ts';
import { readNodeState } from './read-node-state.ts';

const identity = parseIdentity('node-1.example.net') ?? expect.fail();
const directory = '/nodes/node-1.example.net';
const now = 1_900_000_000_000;
const seed = '01'.repeat(32);

let own: TestCertificate;
let other: TestCertificate;
let files: CrashingFiles;

beforeAll(async () => {
  [own, other] = await Promise.all([makeCertificate(), makeCertificate()]);
});

/** Installs a token, a key and a certificate that all match. */
beforeEach(async () => {
  files = new CrashingFiles();
  const store = await start();
  await store.replaceKeys(
    [{ path: 'server.seed', content: seed, mode: 0o600 }],
    [],
    (state) => state,
    () => {},
  );
  const contents = [
    { path: 'server.conf', content: 'a = 1\n', mode: 0o600 },
    { path: 'server.jwt', content: tokenFor(seed), mode: 0o600 },
    { path: 'ssl/private.pem', content: own.keyPem, mode: 0o600 },
    { path: 'ssl/certificate.pem', content: own.certificatePem, mode: 0o644 },
  ];
  const digest = '0'.repeat(64);
  await store.saveWithFiles(contents, (state, staged) =>
    commitConfiguration(state, newRunId(), { ...staged, digest }, now),
  );
  expect(await problems()).toEqual([]);
  await start();
  expect(await problems()).toEqual([]);
});

async function start(): Promise<MockNodeStore> {
  const store = new MockNodeStore({ identity, directory, files, disk: new Semaphore(4) });
  await store.start(false, now);
  return store;
}

function tokenFor(hexSeed: string): string {
  const publicKey = rawPublicKey(ed25519KeyFromSeed(Buffer.from(hexSeed, 'hex'))).toString('hex');
  const claims = Buffer.from(JSON.stringify({ public_key: publicKey })).toString('base64url');
  return `${Buffer.from('{"alg":"EdDSA"}').toString('base64url')}.${claims}.AA`;
}

async function problems(): Promise<readonly string[]> {
  return (await readNodeState(directory, files)).problems;
}

function write(path: string, content: string, mode: number): Promise<void> {
  return files.write(`${directory}/${path}`, content, mode);
}

describe('reports as a problem', () => {
  test('a token for another seed', async () => {
    await write('server.seed', '02'.repeat(32), 0o600);
    expect(await problems()).toEqual(['server.jwt does not match server.seed']);
  });

  test('a malformed seed', async () => {
    await write('server.seed', `${seed}\n`, 0o600);
    expect(await problems()).toEqual([
      'server.seed is not a valid seed',
      'server.jwt does not match server.seed',
    ]);
  });

  test('a certificate for another key', async () => {
    await write('ssl/private.pem', other.keyPem, 0o600);
    expect(await problems()).toEqual([
      'ssl/private.pem differs',
      'ssl/certificate.pem does not match ssl/private.pem',
    ]);
  });

  test('a file with wrong permissions', async () => {
    await write('server.seed', seed, 0o644);
    await write('ssl/certificate.pem', own.certificatePem, 0o600);
    expect(await problems()).toEqual([
      'ssl/certificate.pem has mode 0600 instead of 0644',
      'server.seed has mode 0644 instead of 0600',
    ]);
  });

  test("a CSR beside a helper's key", async () => {
    await write('ssl/csr.pem', 'request', 0o644);
    expect(await problems()).toEqual(['ssl/csr.pem is left over']);
  });

  test('a file that is missing', async () => {
    await files.remove(`${directory}/server.jwt`);
    expect(await problems()).toEqual(['server.jwt is missing']);
  });
});

test('reports no problem if a start moves files during the read', async () => {
  const store = await start();
  const contents = [
    { path: 'server.conf', content: 'a = 2\n', mode: 0o600 },
    { path: 'server.jwt', content: tokenFor(seed), mode: 0o600 },
  ];
  await store.saveWithFiles(contents, (state, staged) =>
    commitConfiguration(state, newRunId(), { ...staged, digest: '1'.repeat(64) }, now),
  );
  const read = files.read.bind(files);
  files.read = async (path) => {
    const content = await read(path);
    const [, index] = /staging-\d+\/(\d)$/.exec(path) ?? [];
    const place = contents[Number(index)]?.path;
    if (content !== undefined && place !== undefined) await files.rename(path, `${directory}/${place}`);
    return content;
  };
  expect(await problems()).toEqual([]);
});
