import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { FakeClock } from '../../test/support/fakes/fake-clock.ts';
import { testFolder } from '../../test/support/fakes/fake-terminal.ts';
import { SiteKeys } from '../../test/support/site-keys.ts';
import { encodings } from '../../test/support/text-encodings.ts';
import { loggerTo, silentLogger } from '../telemetry/logger.ts';
import { readProvisioningToken } from './provisioning-token.ts';
import { RevokedTokens } from './revoked-tokens.ts';

const token = { fingerprint: 'ab'.repeat(32), id: '' };
const entry = `sha256:${token.fingerprint}\n`;

async function open(content: string | Buffer | undefined) {
  const path = join(testFolder(), 'revoked');
  if (content !== undefined) writeFileSync(path, content);
  const warnings: string[] = [];
  const log = loggerTo(
    { write: (line) => warnings.push(line) },
    { service: 'test', site: '', level: 'warn' },
  );
  const list = await RevokedTokens.open(path, { clock: new FakeClock(), log });
  onTestFinished(() => list?.close());
  const isRevokedNow = async () => {
    await list?.refresh();
    return list?.has(token);
  };
  return { path, list, warnings, isRevokedNow };
}

it.each(Object.entries(encodings))('reads fingerprints, IDs and comments from %s', async (_name, encode) => {
  const { list } = await open(encode(`# list\n\n  SHA256:${'AB'.repeat(32)} # rack 7\njti:2yY8\n`));
  expect(list?.has(token)).toBe(true);
  expect(list?.has({ fingerprint: 'cd', id: '2yY8' })).toBe(true);
  expect(list?.has({ fingerprint: 'cd', id: '' })).toBe(false);
});

it('revokes the unlimited tokens that were issued up to a time', async () => {
  const { list } = await open('unlimited:50\nUnlimited: 100 # a trial\n');
  const times = [0, 100, 101, undefined];
  const listed = times.map((unlimitedSince) => list?.listedAt({ ...token, unlimitedSince }) !== undefined);
  expect(listed).toEqual([true, true, false, false]);
});

it('fails at start if the file is missing, or has an invalid line, which it does not quote', async () => {
  await expect(open(undefined)).rejects.toThrow('does not exist');
  await expect(open(`${entry}eyJsecret`)).rejects.toThrow(/^(?![\s\S]*eyJsecret)[\s\S]*line 2/);
});

it('applies an addition at once, and a removal only when the file has settled', async () => {
  const { path, isRevokedNow } = await open('');
  writeFileSync(path, entry);
  expect(await isRevokedNow()).toBe(true);
  writeFileSync(path, '');
  expect(await isRevokedNow()).toBe(true);
  expect(await isRevokedNow()).toBe(false);
});

it('keeps the list and warns once per problem while the file is invalid or missing', async () => {
  const { path, isRevokedNow, warnings } = await open(entry);
  writeFileSync(path, 'sha256:ab');
  expect([await isRevokedNow(), await isRevokedNow()]).toEqual([true, true]);
  rmSync(path);
  expect([await isRevokedNow(), await isRevokedNow()]).toEqual([true, true]);
  expect(warnings).toHaveLength(2);
});

it('applies a valid entry although another line is invalid, and reports the problem until it is fixed', async () => {
  const { path, list, isRevokedNow } = await open('');
  writeFileSync(path, `sha256:ab\n${entry}`);
  expect([await isRevokedNow(), await isRevokedNow()]).toEqual([true, true]);
  expect(list?.problem).toContain('line 1');
  writeFileSync(path, entry);
  expect(await isRevokedNow()).toBe(true);
  expect(list?.problem).toBeUndefined();
});

it('identifies a token by its signed part alone', async () => {
  const site = new SiteKeys();
  const text = await site.token(1_800_000_000);
  const { fingerprint } = readProvisioningToken(text);
  expect(readProvisioningToken(` ${text}\r\n`).fingerprint).toBe(fingerprint);
  expect(readProvisioningToken(text.replace(/[^.]*$/, 'AAAA')).fingerprint).toBe(fingerprint);
  expect(() => readProvisioningToken(text.replace(/\.([^.]*)$/, '=.$1'))).toThrow('base64url');
  expect(readProvisioningToken(await site.token(1_800_000_000)).fingerprint).not.toBe(fingerprint);
});

it('dates a new entry when it is found, even if its file was staged earlier', async () => {
  const path = join(testFolder(), 'revoked');
  writeFileSync(path, '');
  const clock = new FakeClock(Date.now() + 3_600_000);
  const list = await RevokedTokens.open(path, { clock, log: silentLogger() });
  onTestFinished(() => list?.close());
  writeFileSync(path, entry);
  await list?.refresh();
  expect(list?.listedAt(token)).toBe(clock.now());
});
