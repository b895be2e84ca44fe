import { hash, randomBytes, X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import {
  copyFileSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { create, extract } from 'tar';
import { expect, onTestFinished, test } from 'vitest';
import { publishRevision, siteToBackUp, storesOf } from '../../../test/support/backup-suite.ts';
import { snapshot } from '../../../test/support/directory-snapshot.ts';
import { type SlipwayOptions, slipway } from '../../../test/support/fakes/fake-terminal.ts';
import { checkedInRecord } from '../../../test/support/node-records.ts';
import { editSettings } from '../../../test/support/secret-site.ts';
import { temporaryDirectory } from '../../../test/support/temporary-directory.ts';
import type { Manifest } from '../../site/backup/archive.ts';
import { readArchive } from '../../site/backup/read-archive.ts';
import { newKeyPair } from '../../site/key-pair.ts';
import { listFiles } from '../../site/restore/move-files.ts';

const profiles = {
  secrets_dir: 'secrets',
  profiles: [
    {
      name: 'web',
      match: { identity: '*' },
      secrets: ['shared', 'own'],
      files: [{ path: 'passwords', content: '{{ secrets.shared }} {{ secrets.own }}' }],
    },
  ],
};

/** Also checks that the command leaves neither a temporary file nor a context. */
async function dryRun(file: string, options: SlipwayOptions = {}, ...flags: string[]) {
  const home = temporaryDirectory();
  const env = { ...options.env, HOME: home, XDG_CONFIG_HOME: home, TMPDIR: home };
  const result = await slipway(['restore', file, '--dry-run', ...flags], {
    now: new Date(),
    ...options,
    env,
  });
  expect(readdirSync(home)).toEqual([]);
  expect(result.out + result.err).not.toContain(home);
  return result;
}

async function siteWithSecrets() {
  const fixture = await siteToBackUp();
  const { site } = fixture;
  mkdirSync(join(site, 'secrets/own'), { recursive: true });
  for (const name of ['shared', 'own/a', 'own/b'])
    writeFileSync(join(site, 'secrets', name), 'a password', { mode: 0o600 });
  writeFileSync(join(site, 'profiles.yaml'), JSON.stringify(profiles));
  return fixture;
}

async function publish(site: string, text: string): Promise<void> {
  editSettings(site, { publish: true, profiles: undefined, secrets_dir: join(site, 'secrets') });
  await publishRevision(site, text);
}

/** Replaces a backup's settings, which `backup` itself would act on. */
async function editArchivedSettings(file: string, changes: object): Promise<void> {
  const cwd = temporaryDirectory();
  const manifest: Manifest = await readArchive(file);
  await extract({ file, cwd });
  editSettings(join(cwd, 'site'), changes);
  const content = readFileSync(join(cwd, 'site/provisioner.yaml'));
  const edited = { size: content.length, sha256: hash('sha256', content) };
  const files = manifest.files.map((each) =>
    each.path === 'site/provisioner.yaml' ? { ...each, ...edited } : each,
  );
  writeFileSync(join(cwd, 'slipway-backup.json'), JSON.stringify({ ...manifest, files }));
  await create({ cwd, file }, ['.']);
}

test('prints what a publishing site would have, and does not touch DIR', async () => {
  const { root, site, file, ok } = await siteWithSecrets();
  await publish(site, JSON.stringify(profiles));
  const stores = await storesOf(site);
  const bindings = { a: { nodeKey: 'k1' }, b: { nodeKey: 'k2' }, c: { retired: { at: 1, by: 'ann' } } };
  for (const [name, binding] of Object.entries(bindings))
    await stores.keyed.put('bindings', name, { changedAt: 1, ...binding }, { ifVersion: null });
  const position = { logId: stores.events.logId, sequence: 0 };
  await stores.records.write({ records: [checkedInRecord('a', 1)], position, partitions: [] });
  await stores.close();
  await ok('backup', file);
  const before = snapshot(root);
  const { code, out, err } = await dryRun(file, {}, site, '--force');
  expect(code, err).toBe(0);
  expect(out.replaceAll(/ +/g, ' ').split('\n')).toEqual(
    expect.arrayContaining([
      ` site: default, from ${site}`,
      ' names: 2 bound, 1 retired',
      ' node records: 1',
      expect.stringMatching(/^ profiles: 1, from revision 01234567\w*, which ann published/),
      ' secrets: 2, with 2 files for single nodes',
      'It left out:',
    ]),
  );
  expect(snapshot(root)).toEqual(before);
});

test('contacts no database, Vault, discovery or webhook, and ignores the environment', async () => {
  const { root, site, file, ok } = await siteWithSecrets();
  let connections = 0;
  const server = createServer((socket) => {
    connections += 1;
    socket.destroy();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  writeFileSync(join(site, 'helper.sh'), `#!/bin/sh\ntouch ${root}/helper-ran\n`);
  await ok('backup', file);
  const url = `postgres://slipway@${address}/slipway`;
  await editArchivedSettings(file, {
    cluster: { url },
    data_dir: join(root, 'live-data'),
    discovery: address,
    certificates: {
      vault: { url: `http://${address}`, role: 'nodes', token_file: join(root, 'vault.token') },
    },
    webhooks: [{ name: 'hook', format: 'slack', url: `http://${address}/` }],
  });
  const before = snapshot(root);
  const env = { SLIPWAY_CLUSTER_URL: url, SLIPWAY_DATA_DIR: join(root, 'other'), SLIPWAY_SITE: 'other' };
  const { code, out, err } = await dryRun(file, { env });
  expect(code, err).toBe(0);
  expect(out).toMatch(/site: +default.*in Vault, which was not contacted/s);
  expect(connections).toBe(0);
  expect(snapshot(root)).toEqual(before);
});

test.each(['--compose', '--kubernetes'])('accepts the backup of a %s site', async (flag) => {
  const { root, site, file, ok } = await siteWithSecrets();
  await publish(site, JSON.stringify(profiles));
  await ok('backup', file);
  const converted = join(root, 'converted');
  await ok('restore', file, converted, flag);
  // The real store of such a site is out of reach, so the archive is put together from the restored files.
  const cwd = temporaryDirectory();
  const pending = join(converted, flag === '--compose' ? 'provisioner' : '', 'pending-restore');
  renameSync(join(pending, 'store.jsonl'), join(cwd, 'store.jsonl'));
  renameSync(converted, join(cwd, 'site'));
  const files = listFiles(cwd).map((path) => {
    const content = readFileSync(join(cwd, path));
    return { path, mode: 0o600, size: content.length, sha256: hash('sha256', content) };
  });
  const manifest = { ...(await readArchive(file)), directory: converted, directories: [], files };
  writeFileSync(join(cwd, 'slipway-backup.json'), JSON.stringify(manifest));
  await create({ cwd, file }, ['.']);
  const { code, out, err } = await dryRun(file);
  expect(code, err).toBe(0);
  expect(out).toContain('with 2 files for single nodes');
});

const noNames = expect.stringMatching(/^warning: the backup has no names[^\n]*\n$/);

test('accepts a site without its CA key, token, user data and helper', async () => {
  const { site, file, ok } = await siteWithSecrets();
  for (const name of ['certs/ca-key.pem', 'provisioning.jwt', 'cloud-init.yaml', 'helper.sh'])
    rmSync(join(site, name));
  editSettings(site, { helper: undefined, features: { jwt: true, files: true } });
  await ok('backup', file);
  expect(await dryRun(file)).toMatchObject({ code: 0, err: noNames });
});

test("uses the backup's files for absolute paths, and never the live site's", async () => {
  const { root, site, file, ok, run } = await siteWithSecrets();
  const key = join(site, 'digest.key');
  editSettings(site, { digest_key_file: key });
  writeFileSync(
    join(site, 'profiles.yaml'),
    JSON.stringify({ ...profiles, secrets_dir: join(site, 'secrets') }),
  );
  renameSync(key, join(root, 'digest.key'));
  renameSync(join(site, 'secrets/shared'), join(root, 'shared'));
  expect((await run('backup', file)).code).toBe(1);
  renameSync(join(root, 'digest.key'), key);
  renameSync(join(root, 'shared'), join(site, 'secrets/shared'));
  const { code, err } = await dryRun(file);
  expect(code).toBe(1);
  expect(err).toContain(key);
  expect(err).toContain(`the secret shared: ${site}/secrets/shared does not exist`);
  await ok('backup', `${file}2`);
  rmSync(site, { recursive: true });
  expect(await dryRun(`${file}2`)).toMatchObject({ code: 0, err: noNames });
});

test('fails for a key outside the site, but only warns about secrets outside it', async () => {
  const { root, site, file, ok } = await siteWithSecrets();
  renameSync(join(site, 'secrets'), join(root, 'secrets'));
  writeFileSync(join(site, 'profiles.yaml'), JSON.stringify({ ...profiles, secrets_dir: '../secrets' }));
  await ok('backup', file);
  expect(await dryRun(file)).toMatchObject({
    code: 0,
    err: expect.stringContaining(`${root}/secrets is outside the site`),
  });
  renameSync(join(site, 'digest.key'), join(root, 'digest.key'));
  editSettings(site, { digest_key_file: join(root, 'digest.key') });
  await ok('backup', `${file}2`);
  expect(await dryRun(`${file}2`)).toMatchObject({
    code: 1,
    err: expect.stringMatching(/digest_key_file: .*no files from outside the site/),
  });
});

test('reports each key that does not match, and each missing file', async () => {
  const { site, file, ok, run } = await siteWithSecrets();
  await ok('backup', file);
  const stranger = (await siteToBackUp()).site;
  const replaced = ['ca-key', 'discovery-key', 'provisioner-key', 'operator-key', 'viewer', 'viewer-key'];
  for (const name of [...replaced.map((each) => `certs/${each}.pem`), 'node-ca-key.pem'])
    copyFileSync(join(stranger, name), join(site, name));
  writeFileSync(join(site, 'site.public'), newKeyPair().publicKey);
  rmSync(join(site, 'helper.sh'));
  expect((await run('backup', `${file}2`)).code).toBe(1);
  const { code, out, err } = await dryRun(`${file}2`);
  expect(code).toBe(1);
  expect(out).not.toContain('working site');
  for (const problem of [
    'certs/ca-key.pem is not the key of',
    `discovery.yaml: tls.key: ${site}/certs/discovery-key.pem`,
    `tls.key: ${site}/certs/provisioner-key.pem`,
    'certs/operator-key.pem is not the key of',
    'certs/viewer.pem does not chain',
    'certificates.ca_cert: ',
    'site.seed is not the key of site.public',
    `helper: ${site}/helper.sh does not exist`,
  ])
    expect(err).toContain(problem);
});

test("warns before the services' certificates expire, and fails afterwards", async () => {
  const { site, file, ok } = await siteWithSecrets();
  await ok('backup', file);
  const expiry = Date.parse(new X509Certificate(readFileSync(join(site, 'certs/provisioner.pem'))).validTo);
  expect(await dryRun(file, { now: new Date(expiry - 86_400_000) })).toMatchObject({
    code: 0,
    err: expect.stringMatching(/warning: certs\/provisioner.pem .*expires at/),
  });
  expect(await dryRun(file, { now: new Date(expiry + 1_000) })).toMatchObject({
    code: 1,
    err: expect.stringMatching(/\n {2}tls.cert: .*expired/),
  });
});

test('fails if the revision does not load, or the settings are invalid', async () => {
  const { site, file, run } = await siteWithSecrets();
  await publish(site, 'profiles: 7');
  expect((await run('backup', file)).code).toBe(1);
  expect(await dryRun(file)).toMatchObject({ code: 1, err: expect.stringContaining('profiles.yaml') });
  await editArchivedSettings(file, { workers: 'many' });
  expect(await dryRun(file)).toMatchObject({
    code: 1,
    err: expect.stringContaining('provisioner.yaml: workers'),
  });
});

test('removes everything after a stop signal or for a damaged archive', async () => {
  const { site, file, ok } = await siteToBackUp();
  // Enough to show progress.
  writeFileSync(join(site, 'large'), randomBytes(5 << 20));
  await ok('backup', file);
  for (const step of ['Unpacking the archive', '100%']) {
    const stop = new AbortController();
    const onErr = (err: string) => {
      if (err.includes(step)) stop.abort();
    };
    const result = await dryRun(file, { stop: stop.signal, onErr });
    expect(result).toEqual({ code: 1, out: '', err: expect.stringContaining('interrupted') });
  }
  writeFileSync(file, readFileSync(file).subarray(0, -100));
  expect(await dryRun(file)).toEqual({ code: 1, out: '', err: expect.stringContaining('truncated') });
});

test('still requires DIR without --dry-run', async () => {
  expect(await slipway(['restore', 'backup.tar.gz'])).toMatchObject({
    code: 2,
    err: expect.stringContaining("missing required argument 'DIR'"),
  });
});
