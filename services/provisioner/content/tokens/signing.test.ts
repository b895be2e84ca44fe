import { generateKeyPairSync, randomBytes } from 'node:crypto';
import { mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { FakeClock } from '../../../../test/support/fakes/fake-clock.ts';
import { SiteKeys } from '../../../../test/support/site-keys.ts';
import { SigningFiles, type SigningState } from './signing.ts';

let folder: string;
const organisation = new SiteKeys();

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'slipway-signing-'));
});

afterEach(() => rmSync(folder, { recursive: true }));

function write(name: string, content: string): string {
  const path = join(folder, name);
  // Replace the file atomically, as key rotation tools do.
  writeFileSync(`${path}.new`, content, { mode: 0o600 });
  renameSync(`${path}.new`, path);
  return path;
}

function start(paths: { readonly key: string; readonly token?: string }) {
  const clock = new FakeClock();
  const logged: string[] = [];
  const log = {
    warn: (_fields: object, message: string) => logged.push(`warn ${message}`),
    info: (_fields: object, message: string) => logged.push(`info ${message}`),
  };
  const files = new SigningFiles({ key: paths.key, token: paths.token }, { clock, log });
  return { files, clock, logged, now: clock.now() / 1000 };
}

function problemOf(state: SigningState): string {
  return state.kind === 'UNUSABLE' ? `${state.setting} ${state.why}` : '';
}

describe('SigningFiles', () => {
  const seed = randomBytes(32).toString('hex');

  it('reloads the key only when the file has changed', async () => {
    const key = write('key', `${seed}\n`);
    const { files } = start({ key });
    const first = await files.current();
    const second = await files.current();
    expect(first.kind === 'USABLE' && second.kind === 'USABLE' && first.issuer === second.issuer).toBe(true);
    write('key', randomBytes(32).toString('hex'));
    const third = await files.current();
    expect(first.kind === 'USABLE' && third.kind === 'USABLE' && first.issuer !== third.issuer).toBe(true);
  });

  it('accepts an RSA key', async () => {
    const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
    const key = write('key', privateKey.export({ type: 'pkcs8', format: 'pem' }).toString());
    expect((await start({ key }).files.current()).kind).toBe('USABLE');
  });

  it('reports the expiry of the token once it is loaded', async () => {
    const key = write('key', seed);
    const { files, now } = start({ key, token: join(folder, 'token') });
    expect(files.expiresAt).toBeUndefined();
    write('token', await organisation.signingToken(seed, { expiresAt: now + 3_600 }));
    await files.current();
    expect(files.expiresAt).toBe(now + 3_600);
  });

  it('logs each problem once, and logs the recovery', async () => {
    const key = write('key', seed);
    const { files, logged } = start({ key });
    await files.current();
    rmSync(key);
    expect(problemOf(await files.current())).toMatch(/^jwt_signing_key .*key: cannot be read: ENOENT/);
    await files.current();
    write('key', 'nonsense');
    await files.current();
    await files.current();
    write('key', seed);
    await files.current();
    expect(logged).toEqual([
      expect.stringMatching(/^warn server tokens cannot be signed: jwt_signing_key .*ENOENT.*; runs wait/),
      expect.stringMatching(/^warn server tokens cannot be signed: jwt_signing_key .*; runs wait/),
      'info server tokens can be signed again',
    ]);
    expect(logged.join()).not.toContain(seed);
    expect(logged.join()).not.toContain('nonsense');
  });

  it('is unusable between the rotation of the key and that of the token', async () => {
    const { clock } = start({ key: '' });
    const now = clock.now() / 1000;
    const next = randomBytes(32).toString('hex');
    const key = write('key', seed);
    const token = write('token', await organisation.signingToken(seed, { expiresAt: now + 3_600 }));
    const { files } = start({ key, token });
    expect((await files.current()).kind).toBe('USABLE');
    write('key', next);
    expect(problemOf(await files.current())).toMatch(/^jwt_signing_token /);
    write('token', await organisation.signingToken(next, { expiresAt: now + 3_600 }));
    expect((await files.current()).kind).toBe('USABLE');
  });

  it.each([
    ['has expired', -1, 'choria_client_id', /expired/],
    ['expires at once', 59, 'choria_client_id', /expires within a minute/],
    ['has the wrong purpose', 3_600, 'choria_server', /purpose/],
  ])('is unusable with a token that %s', async (_name, validFor, purpose, why) => {
    const key = write('key', seed);
    const token = join(folder, 'token');
    const { files, now } = start({ key, token });
    write('token', await organisation.signingToken(seed, { expiresAt: now + validFor, purpose }));
    const logged = problemOf(await files.current());
    expect(logged).toMatch(/^jwt_signing_token /);
    expect(logged).toMatch(why);
  });

  it('becomes unusable when an unchanged token expires', async () => {
    const key = write('key', seed);
    const token = join(folder, 'token');
    const { files, clock, now } = start({ key, token });
    write('token', await organisation.signingToken(seed, { expiresAt: now + 120 }));
    expect((await files.current()).kind).toBe('USABLE');
    await clock.advance(120_000);
    expect(problemOf(await files.current())).toMatch(/expired/);
  });

  it('attributes the failure to the key if the key is invalid', async () => {
    const key = write('key', 'no key');
    const { files, now } = start({ key, token: join(folder, 'token') });
    write('token', await organisation.signingToken(seed, { expiresAt: now + 3_600 }));
    expect(problemOf(await files.current())).toMatch(/^jwt_signing_key /);
  });

  it('polls the files while idle', async () => {
    const key = write('key', seed);
    const { files, clock, logged } = start({ key });
    files.watch();
    rmSync(key);
    // File I/O takes real time, regardless of the fake clock.
    const end = performance.now() + 60_000;
    while (logged.length === 0 && performance.now() < end) await clock.advance(10_000);
    expect(logged).toHaveLength(1);
    files.close();
  });
});
