import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { FakeClock } from '../../../../test/support/fakes/fake-clock.ts';
import { encodings } from '../../../../test/support/text-encodings.ts';
import { readTokenFile, TokenFile, TokenFileError } from './token-file.ts';

let folder: string;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'slipway-token-file-'));
});

afterEach(() => rmSync(folder, { recursive: true }));

function open(content: string) {
  const path = join(folder, 'tokens');
  writeFileSync(path, content, { mode: 0o600 });
  const clock = new FakeClock();
  const logged: string[] = [];
  const log = {
    warn: (_fields: object, message: string) => logged.push(message),
    info: (_fields: object, message: string) => logged.push(message),
  };
  const file = new TokenFile(path, readTokenFile(path), { clock, log });
  const current = () => file.current.map((token) => token.reveal());
  /** Advances the clock until `done` returns true. */
  const advanceUntil = async (done: () => boolean) => {
    // File I/O takes real time, regardless of the fake clock.
    const end = performance.now() + 60_000;
    while (!done() && performance.now() < end) await clock.advance(1_000);
    expect(done()).toBe(true);
  };
  /** Runs one poll. It has finished once the next poll is scheduled. */
  const poll = async () => {
    await clock.advance(1_000);
    await vi.waitUntil(() => clock.pendingTimers === 1, 5_000);
  };
  return { path, clock, logged, file, current, advanceUntil, poll };
}

describe('a token file', () => {
  it('has one secret per line, ignoring whitespace and empty lines', () => {
    const { current } = open(' new \n\n\told\r\n');
    expect(current()).toEqual(['new', 'old']);
  });

  it('is reloaded when it changes, without logging its content', async () => {
    const { path, logged, current, advanceUntil } = open('old\n');
    writeFileSync(path, 'new\nold\n');
    await advanceUntil(() => logged.length > 0);
    expect(current()).toEqual(['new', 'old']);
    expect(logged).toEqual([expect.stringContaining('has changed')]);
    expect(logged.join()).not.toContain('old');
  });

  it('takes effect only after two polls read the same content', async () => {
    const { path, current, poll } = open('old\n');
    for (const half of ['n', 'ne', 'new\nol', 'new\nold\n']) {
      writeFileSync(path, half);
      await poll();
      expect(current()).toEqual(['old']);
    }
    await poll();
    expect(current()).toEqual(['new', 'old']);
  });

  it('keeps its previous secrets and warns once if it becomes invalid', async () => {
    const { path, logged, file, current, advanceUntil, clock } = open('old\n');
    rmSync(path);
    await advanceUntil(() => logged.length > 0);
    for (let turn = 0; turn < 5; turn += 1) await clock.advance(1_000);
    expect(current()).toEqual(['old']);
    expect(logged).toEqual([expect.stringMatching(/cannot be read.*stay in use/)]);
    writeFileSync(path, '\n');
    await advanceUntil(() => logged.length > 1);
    expect(logged[1]).toMatch(/contains no provisioning secret/);
    expect(file.problem).toMatch(/To withdraw them/);
    writeFileSync(path, 'new\n');
    await advanceUntil(() => current()[0] === 'new');
    expect(file.problem).toBeUndefined();
  });

  it('is not polled after close()', () => {
    const { file, clock } = open('old\n');
    file.close();
    expect(clock.pendingTimers).toBe(0);
  });

  it('is rejected without being quoted if it contains a token instead of a secret', () => {
    const path = join(folder, 'node.jwt');
    const [header, claims] = ['{"alg":"EdDSA"}', '{"cht":"s"}'].map((part) =>
      Buffer.from(part).toString('base64url'),
    );
    writeFileSync(path, `${header}.${claims}.c2ln\n`);
    expect(() => readTokenFile(path)).toThrow(/expected the token's secret .*FILE\.secret/);
    expect(() => readTokenFile(path)).not.toThrow(/eyJ/);
  });

  it('is rejected if it is empty or missing', () => {
    writeFileSync(join(folder, 'empty'), ' \n\n');
    expect(() => readTokenFile(join(folder, 'empty'))).toThrow(TokenFileError);
    expect(() => readTokenFile(join(folder, 'missing'))).toThrow(/cannot be read/);
  });
});

describe('readTokenFile', () => {
  const read = (content: Buffer) => {
    writeFileSync(join(folder, 'tokens'), content);
    return readTokenFile(join(folder, 'tokens')).map((secret) => secret.reveal());
  };

  it.each(Object.entries(encodings))('reads the same secrets from %s', (_name, encode) => {
    expect(read(encode('new\nold\n'))).toEqual(['new', 'old']);
  });

  it('rejects a file above the size limit', () => {
    expect(() => read(Buffer.alloc(2 ** 20 + 1, 'a'))).toThrow('the limit is 1048576');
  });
});
