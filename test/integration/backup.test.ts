import { execFileSync, spawnSync } from 'node:child_process';
import {
  appendFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { gunzipSync, gzipSync } from 'node:zlib';
import { create, extract } from 'tar';
import { describe, expect, test, vi } from 'vitest';
import { builtFile } from '../../cli/demo/launch/programs.ts';
import { assertWithinLimits } from '../../cli/site/backup/limits.ts';
import { readArchive } from '../../cli/site/backup/read-archive.ts';
import { readRotations, rotationSteps, saveRotation } from '../../cli/site/ca/rotation.ts';
import { createRotation, currentCa, missingWrites } from '../../cli/site/ca/rotation-files.ts';
import { reissueSiteCredentials } from '../../cli/site/certs/renew.ts';
import { type CaKind, caKinds } from '../../cli/site/file-table.ts';
import { siteFile } from '../../cli/site/layout.ts';
import { createApp } from '../../services/provisioner/app.ts';
import { loadProvisionerConfig } from '../../services/provisioner/config.ts';
import { maxNodeSecrets } from '../../services/provisioner/content/profiles/secret-values.ts';
import { sshAuthorityOf } from '../../services/provisioner/model/ca-approvals.ts';
import { silentLogger } from '../../shared/telemetry/logger.ts';
import { describeBackups, siteToBackUp, storesOf } from '../support/backup-suite.ts';
import { newCa } from '../support/ca-statements.ts';
import { snapshot } from '../support/directory-snapshot.ts';
import { slipway } from '../support/fakes/fake-terminal.ts';
import { nodeRecord } from '../support/node-records.ts';
import { commit } from '../support/store-suite.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

vi.setConfig({ testTimeout: 120_000 });

describeBackups(async () => undefined);

test('restores the files with their modes, and lists those that it left out', async () => {
  const { root, site, file, ok, run } = await siteToBackUp();
  mkdirSync(join(site, 'empty'), { mode: 0o750 });
  writeFileSync(join(site, `@ü ${'x'.repeat(200)}`), '', { mode: 0o440 });
  writeFileSync(join(root, 'motd'), 'hello');
  const profile = { name: 'a', match: { identity: '*' }, files: [{ path: 'motd', source: '../motd' }] };
  writeFileSync(join(site, 'profiles.yaml'), JSON.stringify({ profiles: [profile] }));
  rmSync(join(site, 'certs/ca-key.pem'));
  const before = snapshot(site);
  symlinkSync('../motd', join(site, 'link'));
  await ok('backup', join(site, 'earlier'));
  expect(await ok('backup', file)).toMatch(/THE STORE.*earlier:.*link:.*motd: outside.*ca-key.pem/s);
  expect(statSync(file).mode & 0o777).toBe(0o600);
  expect((await run('backup', file)).err).toContain('already exists');
  expect((await run('backup', file, '--force')).err).toContain('has no store');
  expect((await run('backup', join(site, 'site.seed'), '--force')).code).toBe(2);
  expect((await run('restore', file, site)).err).toContain('not empty');
  rmSync(site, { recursive: true });
  await ok('restore', file, site);
  rmSync(join(site, 'data'), { recursive: true });
  expect(snapshot(site)).toEqual(before);
});

describe('the time of a store that was read without its provisioner', () => {
  const recordTime = '2020-02-03T04:05:06.000Z';

  async function siteWithRecord() {
    const fixture = await siteToBackUp();
    const stores = await storesOf(fixture.site);
    const records = [
      nodeRecord('a', { updatedAt: Date.parse(recordTime) }),
      nodeRecord('b', { updatedAt: 1 }),
    ];
    const position = { logId: stores.events.logId, sequence: 0 };
    await stores.records.write({ records, position, partitions: [] });
    return { ...fixture, stores };
  }

  test('is that of its last event, in the backup, the dry run and the restore', async () => {
    const { file, target, ok, stores } = await siteWithRecord();
    await commit(stores.events, ['a']);
    const publishedAt = Date.now();
    await commit(stores.events, ['b']);
    const committedAt = Date.now();
    await stores.close();
    const backup = await ok('backup', file);
    const time = (await readArchive(file)).offlineRead?.lastEntryAt;
    expect(Date.parse(time ?? '')).toBeGreaterThanOrEqual(publishedAt);
    expect(Date.parse(time ?? '')).toBeLessThanOrEqual(committedAt);
    const restore = await ok('restore', file, target);
    for (const out of [backup, await ok('restore', file, '--dry-run'), restore])
      expect(out).toContain(`The store was read offline, and its content is from ${time}.`);
    expect(restore).toContain(`lacks your changes since ${time}.`);
  });

  test('is that of its newest node record if the event log is lost', async () => {
    const { site, file, target, ok, stores } = await siteWithRecord();
    await stores.keyed.put('bindings', 'a', { changedAt: 1 }, { ifVersion: null });
    await commit(stores.events, ['a']);
    await stores.close();
    rmSync(join(site, 'data/events'), { recursive: true });
    await ok('backup', file);
    expect(await ok('restore', file, target)).toContain(`lacks your changes since ${recordTime}.`);
  });

  test('is unknown if it has neither', async () => {
    const { site, file, target, ok } = await siteToBackUp();
    await (await storesOf(site)).close();
    await ok('backup', file);
    expect(await ok('restore', file, target)).toMatch(
      /its content has no date.*lacks your changes since a provisioner last used it/s,
    );
  });

  test('is that of the backup if a provisioner has the store open', async () => {
    const { file, target, ok } = await siteWithRecord();
    await ok('backup', file);
    const { created } = await readArchive(file);
    const out = await ok('restore', file, target);
    expect(out).toContain(`lacks your changes since ${created}.`);
    expect(out).not.toContain('offline');
  });
});

test('has room for five full directories of node secrets beside the other files', () => {
  const size = { files: 5 * maxNodeSecrets.files + 20_000, siteBytes: 5 * maxNodeSecrets.bytes + 2 ** 29 };
  expect(() => assertWithinLimits(size)).not.toThrow();
});

test('warns near the directory limit, and keeps the previous backup above it', async () => {
  const { site, file, run } = await siteToBackUp();
  const addDirectories = (from: number, to: number) => {
    for (let index = from; index < to; index += 1) mkdirSync(join(site, `d${index}`));
  };
  addDirectories(0, 16_000);
  expect(await run('backup', file)).toMatchObject({
    code: 0,
    err: expect.stringContaining('80% of the limit of 20000 directories'),
  });
  const archive = readFileSync(file);
  addDirectories(16_000, 20_001);
  expect(await run('backup', file, '--force')).toMatchObject({
    code: 1,
    err: expect.stringContaining('exceeds the limit of 20000 directories'),
  });
  expect(readFileSync(file).equals(archive)).toBe(true);
});

test('refuses a damaged archive, and changes nothing', async () => {
  const { root, site, file, ok, run } = await siteToBackUp();
  await ok('backup', file);
  const [good, manifest, cwd] = [readFileSync(file), await readArchive(file), temporaryDirectory()];
  await extract({ file, cwd });
  const paths = manifest.files.map(({ path }) => path);
  symlinkSync('site.seed', join(cwd, 'site/link'));
  writeFileSync(join(cwd, 'site/extra'), '');
  const repack = (names: string[], over = {}) => {
    writeFileSync(join(cwd, 'slipway-backup.json'), JSON.stringify({ ...manifest, ...over }));
    return buffer(create({ cwd, gzip: true }, ['slipway-backup.json', ...names]));
  };
  const listing = (over: object) =>
    repack(paths, { files: [...manifest.files, { ...manifest.files[0], ...over }] });
  const tar = gunzipSync(good);
  const cases: [Buffer, string][] = [
    [Buffer.alloc(0), 'truncated'],
    [good.subarray(0, -1), 'truncated'],
    [Buffer.concat([good, Buffer.from('appended')]), 'altered'],
    [gzipSync(tar.subarray(0, tar.length >> 1)), 'lacks'],
    [gzipSync(Buffer.concat([tar, Buffer.alloc(4 << 20)])), 'outside its entries'],
    [gzipSync(Buffer.from(tar.toString('latin1').replace('set -eu', 'set -ex'), 'latin1')), 'altered'],
    [await repack(paths.slice(1)), 'lacks'],
    [await repack([...paths, 'site/site.seed']), 'repeated'],
    [await repack([...paths, 'site/extra']), 'not in the manifest'],
    [await repack([...paths, 'site/link']), 'not a regular file'],
    [await repack(paths, { format: 2 }), 'later release'],
    [await listing({ path: 'site/../../x' }), 'outside the site'],
    [await listing({ path: join(root, 'x') }), 'outside the site'],
    [await listing({ path: 'site/large', size: 2 ** 31 }), 'limit'],
  ];
  for (const [bytes, why] of cases) {
    writeFileSync(file, bytes);
    const before = snapshot(root);
    expect(await run('restore', file, site, '--force')).toMatchObject({
      code: 1,
      err: expect.stringContaining(why),
    });
    expect(snapshot(root)).toEqual(before);
  }
  expect(await run('restore', cwd, site, '--force')).toMatchObject({
    code: 2,
    err: expect.stringContaining('is a directory'),
  });
});

test('puts the files back if the store cannot be loaded', async () => {
  const { root, site, file, target, ok } = await siteToBackUp();
  await ok('backup', file);
  appendFileSync(join(site, 'profiles.yaml'), '# edited\n');
  const before = snapshot(root);
  for (const directory of [site, target]) {
    const { code } = await slipway(['restore', file, directory, '--force'], {
      env: { SLIPWAY_CLUSTER_URL: 'invalid' },
    });
    expect([code, snapshot(root)]).toEqual([2, before]);
  }
});

test('keeps the last backup if the store has lost writes, and warns of lost revocations when it restores', async () => {
  const { root, site, file, run, ok } = await siteToBackUp();
  await (await storesOf(site)).close();
  await ok('backup', file);
  const [backup, journal] = [readFileSync(file), readFileSync(join(site, 'data/keyed.journal'))];
  const stores = await storesOf(site);
  await stores.keyed.put('revoked-tokens', 'a', { name: '', by: 'ann', at: 1 }, { ifVersion: null });
  await stores.close();
  writeFileSync(join(site, 'data/keyed.journal'), journal);
  const loss = { err: expect.stringContaining('keyed.journal') };
  expect(await run('backup', file, '--site', site, '--force')).toMatchObject({ code: 1, ...loss });
  expect(readFileSync(file).equals(backup)).toBe(true);
  expect(await run('backup', join(root, 'rest.tar.gz'), '--site', site)).toMatchObject({
    code: 0,
    ...loss,
  });
  expect(await run('restore', file, site, '--force')).toMatchObject({ code: 0, ...loss });
});

test('replaces a damaged store, and keeps the retirements that are still readable', async () => {
  const { site, file, ok } = await siteToBackUp();
  await ok('backup', file);
  const old = await storesOf(site);
  await old.keyed.put('bindings', 'a', { changedAt: 1, retired: { at: 1, by: '' } }, { ifVersion: null });
  await old.close();
  appendFileSync(join(site, 'data/keyed.journal'), 'damaged\n');
  writeFileSync(join(site, 'data/events/data.mdb'), 'damaged');
  await ok('restore', file, site, '--force');
  expect(await (await storesOf(site)).keyed.count('bindings')).toBe(1);
});

test.each([[[]], [['--compose']]])('keeps the retirements of a store in another place: %j', async (flags) => {
  const { root, site, file, ok } = await siteToBackUp();
  await ok('backup', file);
  const settings = join(site, 'provisioner.yaml');
  writeFileSync(settings, readFileSync(settings, 'utf8').replace(/^data_dir:.*/m, `data_dir: ${root}/moved`));
  const old = await storesOf(site, join(root, 'moved'));
  await old.keyed.put('bindings', 'a', { changedAt: 1, retired: { at: 1, by: '' } }, { ifVersion: null });
  await old.close();
  await ok('restore', file, site, '--force', ...flags);
  expect(await (await storesOf(site)).keyed.count('bindings')).toBe(1);
});

test('a compose site finishes an interrupted load, and is backed up only while it runs', async () => {
  const { site, file, target, ok, run } = await siteToBackUp();
  const old = await storesOf(site);
  await commit(old.events, ['a']);
  await old.close();
  await ok('backup', file);
  await ok('restore', file, target, '--compose');
  const volume = temporaryDirectory();
  await (await storesOf(target, volume)).close();
  mkdirSync(join(volume, 'restore.moving'));
  renameSync(join(volume, 'events'), join(volume, 'restore.moving/events'));
  expect((await storesOf(target, volume)).events.last).toBe(1);
  expect((await run('backup', join(target, 'public/backup'), '--site', target)).code).toBe(2);
  expect([(await run('backup', `${file}2`, '--site', target)).code, existsSync(`${file}2`)]).toEqual([
    4,
    false,
  ]);
});

async function rotate(site: string, cas: CaKind[]) {
  const rotation = await createRotation(site, cas, readRotations(site).at(-1), new Date());
  for (const step of rotationSteps)
    for (const { path, text } of missingWrites(site, { ...rotation, step })) writeFileSync(path, text);
  if (cas.includes('site')) await reissueSiteCredentials(site, new Date());
  await saveRotation({ ...rotation, step: 'finish', written: true });
}

test.each([[[]], [['--compose']]])(
  '--force keeps later CAs, operators and the runtime: %j',
  async (flags) => {
    const { root, file, target, ok } = await siteToBackUp();
    await ok('backup', file);
    await ok('restore', file, target, ...flags);
    await rotate(target, ['site', 'ssh']);
    await rotate(target, ['site', 'node']);
    for (const number of '12') rmSync(join(target, 'certs/rotations', number, 'old'), { recursive: true });
    await ok('operator', 'add', 'ops-2', '--site', target, '--output', join(root, 'access'));
    const credentials = () =>
      Object.entries(snapshot(target)).filter(([path]) =>
        /^(?!replaced).*(\.pem|\.jwt|statements.json|progress.json|compose.yml)$/.test(path),
      );
    const before = Object.fromEntries(credentials());
    expect(await ok('restore', file, target, '--force')).toContain(
      'current site CA, node CA and SSH host CA',
    );
    expect(Object.fromEntries(credentials())).toEqual(before);

    for (const name of ['node-ca-key.pem', 'certs/ca.pem']) truncateSync(siteFile(target, name), 100);
    expect(await ok('restore', file, target, '--force')).not.toContain('damaged');
    expect(Object.fromEntries(credentials())).toEqual(before);
  },
);

test('a finished rotation stays approved, although only the files have it', async () => {
  const { site, file, ok, address } = await siteToBackUp();
  await ok('backup', file);
  const old = currentCa(site, 'ssh').signer;
  await rotate(site, ['node', 'ssh']);
  const { signer } = currentCa(site, 'ssh');
  const stores = await storesOf(site);
  const atSwitch = {
    SSH_HOST_CERTIFICATE: { authority: sshAuthorityOf(signer), since: 1 },
    sshTrusted: [old, signer],
  };
  await stores.keyed.put('site', 'approved-cas', atSwitch, { ifVersion: null });
  await stores.close();
  await ok('restore', file, site, '--force');

  const { config } = loadProvisionerConfig({ file: join(site, 'provisioner.yaml'), env: {} });
  const app = await createApp(config, silentLogger(), { env: {} });
  try {
    await expect
      .poll(() => ok('ca', 'show', '--ssh', '*.example.net', '--provisioner', address), { timeout: 60_000 })
      .not.toContain(old);
  } finally {
    await app.stop();
  }
  const { keyed } = await storesOf(site);
  expect((await keyed.get('site', 'approved-cas'))?.value).toHaveProperty('TLS_CERTIFICATE');
});

test('--force keeps no CA or rotation of an unrelated site', async () => {
  const [{ site, file, ok }, other] = [await siteToBackUp(), await siteToBackUp()];
  await ok('backup', file);
  await rotate(other.site, [...caKinds]);
  await ok('restore', file, other.site, '--force');
  for (const kind of caKinds) expect(currentCa(other.site, kind).signer).toBe(currentCa(site, kind).signer);
  expect(readRotations(other.site)).toEqual([]);
});

test("backs up the site's own files behind links, and restores without touching their targets", async () => {
  const { site, file, ok } = await siteToBackUp();
  const [before, elsewhere] = [snapshot(site), temporaryDirectory()];
  for (const name of ['certs', 'site.seed']) {
    renameSync(join(site, name), join(elsewhere, name));
    symlinkSync(join(elsewhere, name), join(site, name));
  }
  const targets = snapshot(elsewhere);
  await ok('backup', file);
  await ok('restore', file, site, '--force');
  for (const name of ['data', 'replaced']) rmSync(join(site, name), { recursive: true });
  expect([snapshot(site), snapshot(elsewhere)]).toEqual([before, targets]);
});

test('--force restores a rotated site with damaged and linked files, and names the keys that it reverts', async () => {
  const { root, site, file, ok } = await siteToBackUp();
  await ok('backup', file);
  await rotate(site, [...caKinds]);
  await ok('certs', 'dev', join(site, 'certs'), '--operator', 'dashboard');
  const { signer } = currentCa(site, 'node');
  renameSync(join(site, 'node-ca-key.pem'), join(root, 'key'));
  symlinkSync('../key', join(site, 'node-ca-key.pem'));
  symlinkSync('missing', join(site, 'certs/operators/gone.pem'));
  for (const name of ['ca-statements.json', 'provisioning.jwt', 'certs/provisioner-key.pem'])
    truncateSync(join(site, name), 100);
  writeFileSync(join(site, 'provisioning.secret'), 'newer');
  if (process.geteuid?.() === 0) execFileSync('chown', ['-hR', '4242', root]);
  expect(await ok('restore', file, site, '--force')).toMatch(
    /match: ca-statements.json\..*\n.*site's provisioning.secret\./,
  );
  expect(currentCa(site, 'node').signer).toBe(signer);
  await ok('config', 'check', 'provisioner', join(site, 'provisioner.yaml'));
  expect(readdirSync(join(site, 'certs/operators')).join()).toContain('dashboard');
  for (const name of ['node-ca-key.pem', 'certs/rotations/1']) {
    const { uid, mode } = statSync(join(site, name));
    expect([name, uid, mode & 0o077]).toEqual([name, statSync(site).uid, 0]);
  }
  writeFileSync(join(site, 'certs/rotations/1/progress.json'), '');
  expect(await ok('restore', file, site, '--force')).toMatch(
    /replaced site's .*node-ca-key.pem, ssh-ca-key.pem/,
  );
});

test('--compose names the files that no container sees', async () => {
  const { site, file, target, ok, run } = await siteToBackUp();
  writeFileSync(join(site, 'hosts.csv'), '');
  await ok('backup', file);
  expect((await run('restore', file, target, '--compose')).err).toMatch(
    /^warning: no container sees hosts.csv.*\n$/,
  );
});

test('--force takes a damaged CA file from the backup if the last rotation preceded it', async () => {
  const { site, file, ok } = await siteToBackUp();
  await rotate(site, ['site']);
  const [bundle, key] = [join(site, 'certs/ca.pem'), join(site, 'certs/ca-key.pem')];
  appendFileSync(bundle, (await newCa('added')).pem);
  const before = readFileSync(bundle, 'utf8');
  await ok('backup', file);
  await ok('ca', 'trust', bundle, '--key', key, '--site', site);
  truncateSync(bundle, 100);
  expect(await ok('restore', file, site, '--force')).toContain('may not match: certs/ca.pem.');
  expect(readFileSync(bundle, 'utf8')).toBe(before);
});

test.skipIf(process.geteuid?.() !== 0)(
  'a restore fails if root cannot give the store to its owner',
  async () => {
    const { root, site, file, ok } = await siteToBackUp();
    const dataDir = join(site, 'data');
    await ok('backup', file);
    mkdirSync(dataDir);
    execFileSync('chown', ['4242', dataDir]);
    const restore = [builtFile('cli/main.js'), 'restore', file, site, '--force'];
    const { status, stderr } = spawnSync('setpriv', ['--bounding-set=-chown', process.execPath, ...restore], {
      env: { PATH: process.env.PATH, HOME: root },
      encoding: 'utf8',
    });
    expect({ status, stderr }).toEqual({ status: 1, stderr: expect.stringMatching(/EPERM.*chown/) });
    expect(readdirSync(dataDir)).not.toContain('restore.id');
  },
);
