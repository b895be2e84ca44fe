import { execFileSync, spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Encrypter, generateX25519Identity, identityToRecipient } from 'age-encryption';
import { expect, test } from 'vitest';
import { siteToBackUp, storesOf } from '../../../test/support/backup-suite.ts';
import { snapshot } from '../../../test/support/directory-snapshot.ts';
import { slipway } from '../../../test/support/fakes/fake-terminal.ts';
import { listFiles } from '../../site/restore/move-files.ts';

const hasAge = spawnSync('age', ['--version']).status === 0;

async function siteWithKey() {
  const fixture = await siteToBackUp();
  await (await storesOf(fixture.site)).close();
  // Several chunks of the age format.
  writeFileSync(join(fixture.site, 'large'), randomBytes(200_000));
  const identity = await generateX25519Identity();
  const keyFile = join(fixture.root, 'key.txt');
  writeFileSync(keyFile, `${identity}\n`);
  return { ...fixture, keyFile, recipient: await identityToRecipient(identity) };
}

test.skipIf(!hasAge)('exchanges backups with the age program, binary and armored', async () => {
  const { root, site, file, keyFile, recipient, ok } = await siteWithKey();
  expect(await ok('backup', file, '--recipient', recipient)).toContain('encrypted with age for 1 recipient.');
  const input = execFileSync('age', ['--decrypt', '--identity', keyFile, file]);
  for (const flags of [[], ['--armor']]) {
    const target = join(root, `restored${flags.length}`);
    writeFileSync(file, execFileSync('age', ['--recipient', recipient, ...flags], { input }));
    await ok('restore', file, target, '--identity', keyFile);
    expect(readFileSync(join(target, 'large')).equals(readFileSync(join(site, 'large')))).toBe(true);
  }
});

test('creates nothing for a missing or wrong identity, or a damaged file', async () => {
  const { root, file, target, keyFile, recipient, ok, run } = await siteWithKey();
  await ok('backup', file, '--recipient', recipient);
  const good = readFileSync(file);
  const wrongKey = join(root, 'wrong.txt');
  writeFileSync(wrongKey, await generateX25519Identity());
  const firstChunkEnd = good.indexOf('\n', good.indexOf('\n--- ') + 1) + 1 + 16 + (64 << 10) + 16;
  const cases: [Buffer, string[], string][] = [
    [good, [], 'it is encrypted; pass'],
    [good, ['--identity', wrongKey], 'no key in --identity matches'],
    [good.subarray(0, 10), ['--identity', keyFile], 'truncated'],
    [good.subarray(0, 100), ['--identity', keyFile], 'header is truncated'],
    [good.subarray(0, firstChunkEnd), ['--identity', keyFile], 'truncated or was altered'],
    [good.subarray(0, -1), ['--identity', keyFile], 'truncated or was altered'],
  ];
  for (const [content, flags, message] of cases) {
    writeFileSync(file, content);
    const modified = statSync(root).mtimeMs;
    const result = await run('restore', file, target, ...flags);
    expect(result).toEqual({ code: 1, out: '', err: expect.stringContaining(message) });
    expect(existsSync(join(root, 'new'))).toBe(false);
    if (content.length > 10) expect(statSync(root).mtimeMs).toBe(modified);
  }
  writeFileSync(file, good);
  await ok('restore', file, target, '--identity', wrongKey, '--identity', keyFile);
});

test('validates the recipients before it looks for the site', async () => {
  const result = await slipway(['backup', '/nonexistent/file', '--site', '/nonexistent', '--recipient', '']);
  expect(result).toMatchObject({ code: 2, err: expect.stringContaining('--recipient is empty') });
});

test('says so if a backup is not encrypted', async () => {
  const { file, target, keyFile, ok, run } = await siteWithKey();
  expect(await ok('backup', file)).toContain('is not encrypted');
  expect(await run('restore', file, target, '--identity', keyFile)).toMatchObject({
    code: 0,
    err: expect.stringContaining('is not encrypted, so --identity was not used'),
  });
});

test('names only ciphertext beside the file while it works', async () => {
  const { root, site, recipient } = await siteWithKey();
  // Enough to show progress.
  writeFileSync(join(site, 'large'), randomBytes(5 << 20));
  const directory = join(root, 'backups');
  mkdirSync(directory);
  const starts: string[] = [];
  const onErr = () => {
    for (const name of listFiles(directory))
      starts.push(readFileSync(join(directory, name), 'latin1').slice(0, 21));
  };
  const argv = ['backup', join(directory, 'b.age'), '--site', site, '--recipient', recipient];
  expect((await slipway(argv, { onErr, env: { HOME: root }, now: new Date() })).code).toBe(0);
  expect(new Set(starts.filter((start) => start !== ''))).toEqual(new Set(['age-encryption.org/v1']));
  expect(readdirSync(directory)).toEqual(['b.age']);
});

test("leaves out and replaces its own files in the site, but keeps the user's age files", async () => {
  const { site, file, target, keyFile, recipient, ok, run } = await siteWithKey();
  const encrypter = new Encrypter();
  encrypter.addRecipient(recipient);
  writeFileSync(join(site, 'secret.age'), await encrypter.encrypt('a password'));
  const earlier = join(site, 'earlier');
  await ok('backup', earlier, '--recipient', recipient);
  await ok('backup', earlier, '--recipient', recipient, '--force');
  expect(await run('backup', join(site, 'secret.age'), '--force')).toMatchObject({ code: 2 });
  expect(await ok('backup', file, '--recipient', recipient)).toContain('earlier: an earlier backup');
  await ok('restore', file, target, '--identity', keyFile);
  expect(snapshot(target)['secret.age']).toBe(snapshot(site)['secret.age']);
  expect(existsSync(join(target, 'earlier'))).toBe(false);
});

test('holds 20,100 node secrets', { tags: 'extended' }, async () => {
  const { site, file, target, keyFile, recipient, ok } = await siteWithKey();
  mkdirSync(join(site, 'secrets/password'), { recursive: true });
  for (let index = 0; index < 20_100; index++)
    writeFileSync(join(site, `secrets/password/n${index}`), `p${index}`);
  await ok('backup', file, '--recipient', recipient);
  await ok('restore', file, target, '--identity', keyFile);
  expect(readdirSync(join(target, 'secrets/password'))).toHaveLength(20_100);
  expect(readFileSync(join(target, 'secrets/password/n20099'), 'utf8')).toBe('p20099');
});
