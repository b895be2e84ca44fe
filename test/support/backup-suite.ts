// Tests `slipway backup` and `slipway restore` against one back end, without service processes.

import { randomBytes } from 'node:crypto';
import { appendFileSync, cpSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { siteFile } from '../../cli/site/layout.ts';
import { loadProvisionerConfig } from '../../services/provisioner/config.ts';
import { allPartitions } from '../../services/provisioner/model/partition.ts';
import { markAsRun } from '../../services/provisioner/offline/run-marker.ts';
import { openStores } from '../../services/provisioner/startup/open-stores.ts';
import type { Stores } from '../../services/provisioner/startup/stores.ts';
import { RevisionStore } from '../../services/provisioner/updates/revisions/revision-store.ts';
import { systemClock } from '../../shared/async/clock.ts';
import { silentLogger } from '../../shared/telemetry/logger.ts';
import { snapshot } from './directory-snapshot.ts';
import { slipway } from './fakes/fake-terminal.ts';
import { moveToFreePorts } from './free-ports.ts';
import { checkedInRecord } from './node-records.ts';
import { commit, times } from './store-suite.ts';
import { temporaryDirectory } from './temporary-directory.ts';

/** Creates a site on free ports. `ok` runs a command that must succeed, and returns its output. */
export async function siteToBackUp(url?: string, initFlags: readonly string[] = []) {
  const root = temporaryDirectory();
  const [site, file, target] = [join(root, 'site'), join(root, 'site.tar.gz'), join(root, 'new/site')];
  const run = (...argv: string[]) =>
    slipway(argv, { env: { HOME: root, XDG_CONFIG_HOME: join(root, 'config') }, now: new Date() });
  const ok = async (...argv: string[]) => {
    const { code, out, err } = await run(...argv);
    expect(code, err).toBe(0);
    return out;
  };
  await ok('init', site, '--host', '127.0.0.1', ...initFlags);
  const port = await moveToFreePorts(
    ['discovery', 'provisioner', 'agent'].map((name) => join(site, `${name}.yaml`)),
  );
  if (url !== undefined) appendFileSync(join(site, 'provisioner.yaml'), `cluster: { url: "${url}" }\n`);
  return { root, site, file, target, run, ok, address: `127.0.0.1:${port}` };
}

/** Opens a site's stores as its provisioner does, and opens enrolment the first time. */
export async function storesOf(site: string, dataDir = join(site, 'data')): Promise<Stores> {
  mkdirSync(dataDir, { recursive: true });
  const { config } = loadProvisionerConfig({
    file: siteFile(site, 'provisioner.yaml'),
    env: { SLIPWAY_DATA_DIR: dataDir },
  });
  const stores = await openStores(config, { clock: systemClock, log: silentLogger(), instance: 'instance' });
  const isFirstRun = config.siteDirectory !== undefined && (await markAsRun(config.siteDirectory));
  if (isFirstRun)
    await stores.keyed.put('site', 'enrolment', { logId: stores.events.status.logId }, { ifVersion: null });
  let closing: Promise<void> | undefined;
  const close = () => (closing ??= stores.close());
  onTestFinished(close);
  return { ...stores, close };
}

/** Makes a profiles file the current revision of a stopped site, without validating it. */
export async function publishRevision(site: string, text: string): Promise<void> {
  const stores = await storesOf(site);
  const revisions = new RevisionStore(stores.keyed);
  const bundle = {
    profilesFile: 'profiles.yaml',
    files: [{ path: 'profiles.yaml', content: Buffer.from(text) }],
  };
  const details = { id: '0123456789abcdef', by: 'ann', at: 0, commit: '', isUndo: false };
  await revisions.publish(await revisions.history(), bundle, details, stores.events.logId);
  await stores.close();
}

async function put({ keyed }: Stores, space: string, key: string, value: unknown): Promise<void> {
  await keyed.put(space, key, value, { ifVersion: (await keyed.get(space, key))?.version ?? null });
}

/** @param createDatabase returns the URL of an empty database, or undefined for data_dir */
export function describeBackups(createDatabase: () => Promise<string | undefined>): void {
  const retired = (at: number) => ({ changedAt: at, retired: { at, by: 'ops-2' } });
  const pause = { since: 1, by: 'ops-2', message: 'a\0b\u2028' };

  async function backedUp() {
    const fixture = await siteToBackUp(await createDatabase());
    const stores = await storesOf(fixture.site);
    await commit(stores.events, times(2_100));
    await stores.keyed.put(
      'bindings',
      'a',
      { changedAt: 1 },
      { ifVersion: null, spend: { counter: 'c', limit: 5 } },
    );
    await put(stores, 'bindings', 'b', retired(1));
    const { logId } = stores.events;
    await stores.records.write({
      records: [checkedInRecord('a', 1)],
      position: { logId, sequence: 7 },
      partitions: [3],
    });
    await stores.records.write({
      records: [],
      touched: [checkedInRecord('a', 2)],
      position: { logId, sequence: 7 },
      partitions: [],
    });
    await stores.pause.save(pause);
    const events = await stores.events.read(2_090, 20);
    await stores.close();
    await fixture.ok('backup', fixture.file);
    return { ...fixture, logId, events };
  }

  test('restores the whole store under a new log ID, into either back end', {
    timeout: 120_000,
  }, async () => {
    const { root, file, ok, logId, events } = await backedUp();
    const url = await createDatabase();
    writeFileSync(join(root, 'url'), `\ufeff${url}\r\n`);
    for (const flags of [['--no-cluster'], ...(url ? [['--cluster-url-file', join(root, 'url')]] : [])]) {
      const target = temporaryDirectory();
      await ok('restore', file, target, ...flags);
      const stores = await storesOf(target);
      expect(stores.database === undefined).toBe(flags.length === 1);
      expect(stores.events.logId).not.toBe(logId);
      expect(await stores.events.read(2_090, 20)).toEqual(events);
      expect(await stores.records.load(allPartitions)).toEqual({
        records: [checkedInRecord('a', 2)],
        positions: new Map([[3, { logId: stores.events.logId, sequence: 7 }]]),
      });
      expect([await stores.pause.load(), await stores.keyed.used('c')]).toEqual([pause, 1]);
      expect((await stores.keyed.get('site', 'enrolment'))?.value).toEqual({ logId: '' });
    }
  });

  test('--force keeps later retirements, their ends and revocations', { timeout: 120_000 }, async () => {
    const { site, file, ok } = await backedUp();
    const later = await storesOf(site);
    await put(later, 'bindings', 'a', retired(2));
    await put(later, 'forgotten', 'b', { changedAt: 2 });
    await put(later, 'bindings', 'b', { changedAt: 3 });
    await put(later, 'bindings', 'c', { changedAt: 3 });
    await put(later, 'revoked-operators', 'key', {});
    await put(later, 'revoked-tokens', 'leaked', {});
    await put(later, 'issued-tokens', 'leaked', {
      by: 'ann',
      at: 2,
      uses: 1,
      identities: [],
      requiresApproval: false,
    });
    await later.close();
    writeFileSync(join(site, 'revoked-tokens.txt'), '\ufeff# list\r\njti:leaked # why');
    expect(await ok('restore', file, site, '--force')).toMatch(/replaced\/\d+.*\n.*replaced[-_]\d+/);
    const { keyed } = await storesOf(site);
    expect((await keyed.list('bindings', '', 9)).map(({ value }) => value)).toEqual([
      retired(2),
      { changedAt: 3 },
    ]);
    for (const space of ['revoked-operators', 'revoked-tokens', 'issued-tokens'])
      expect(await keyed.count(space)).toBe(1);
    expect(readFileSync(join(site, 'revoked-tokens.txt'), 'utf8')).toContain('\njti:leaked # why\n');
  });

  test('--force keeps a later CA approval, but no later key of a name that was once retired', async () => {
    const { site, file, ok } = await siteToBackUp(await createDatabase());
    const change = async (at: number) => {
      const stores = await storesOf(site);
      await put(stores, 'forgotten', 'a', { changedAt: 1 });
      await put(stores, 'bindings', 'a', { changedAt: at });
      await put(stores, 'site', 'approved-cas', {
        TLS_CERTIFICATE: { authority: `ca${at}`, since: at },
        sshTrusted: [],
      });
      await stores.close();
    };
    await change(2);
    await ok('backup', file);
    await change(3);
    await ok('restore', file, site, '--force');
    const { keyed } = await storesOf(site);
    expect((await keyed.get('bindings', 'a'))?.value).toEqual({ changedAt: 2 });
    expect((await keyed.get('site', 'approved-cas'))?.value).toMatchObject({ TLS_CERTIFICATE: { since: 3 } });
  });

  test('a stop signal in any step leaves no files and no change', { timeout: 120_000 }, async () => {
    const { root, site, file, target, ok } = await siteToBackUp(await createDatabase());
    const stores = await storesOf(site);
    // Enough to show progress, even after compression.
    for (let key = 0; key < 26; key++)
      await put(stores, 'revision-chunks', `${key}`, randomBytes(180_000).toString('base64'));
    await put(stores, 'bindings', 'a', retired(1));
    await stores.close();
    await ok('backup', file);
    const files = () => [readdirSync(root), Object.keys(snapshot(site))];
    const before = files();
    const stopAt = async (step: string, ...argv: string[]) => {
      const stop = new AbortController();
      const onErr = (err: string) => {
        // A crash in these steps would leave nothing either.
        if (/(Reading the store|Compressing|Verifying).*\n$/.test(err)) expect(files()).toEqual(before);
        if (err.includes(step)) stop.abort();
      };
      const result = await slipway(argv, { stop: stop.signal, onErr, env: { HOME: root } });
      expect(result).toEqual({ code: 1, out: '', err: expect.stringContaining('slipway: interrupted') });
      expect(files()).toEqual(before);
    };
    await stopAt('Saving', 'backup', `${file}2`, '--site', site);
    await stopAt('Loading', 'restore', file, target, '--no-cluster');
    for (const step of ['Unpacking', 'Reading the replaced', 'Comparing', 'Loading'])
      await stopAt(step, 'restore', file, site, '--force');
    expect((await storesOf(site)).events.logId).toBe(stores.events.logId);
  });

  test('a pending restore commits nothing before its last line, and drops the events before a hole', {
    timeout: 120_000,
  }, async () => {
    const { file, target, ok, events } = await backedUp();
    await ok('restore', file, target, '--compose', '--force');
    const folder = siteFile(target, 'pending-restore');
    const rows = [{ space: 'bindings', key: 'a', version: '1', value: JSON.stringify(retired(2)) }];
    const requestOf040 = { id: 'a', force: true, revocations: { rows, records: [] } };
    writeFileSync(join(folder, 'request.json'), JSON.stringify(requestOf040));
    const path = join(folder, 'store.jsonl');
    // The padding puts the two sides of the hole into different batches.
    const text = readFileSync(path, 'utf8').replace(/.*"first":2089,.*/, `{${' '.repeat(1 << 20)}}`);
    const volume = temporaryDirectory();
    writeFileSync(path, text.replace('{"format":1}\n', ''));
    await expect(storesOf(target, volume)).rejects.toThrow('incomplete');
    expect(readdirSync(volume)).toEqual([]);
    writeFileSync(path, text);
    const stores = await storesOf(target, volume);
    expect([stores.events.first, await stores.events.read(2_090, 20)]).toEqual([2_090, events]);
    expect((await stores.keyed.get('bindings', 'a'))?.value).toEqual(retired(2));
  });

  test('a compose site loads its store once, and over data only with --force', {
    timeout: 120_000,
  }, async () => {
    const { site, file, target, ok } = await backedUp();
    const volume = temporaryDirectory();
    cpSync(join(site, 'data'), volume, { recursive: true });
    await ok('restore', file, target, '--compose');
    await expect(storesOf(target, volume)).rejects.toThrow('--force');
    await ok('restore', file, target, '--compose', '--force');
    const first = await storesOf(target, volume);
    await put(first, 'bindings', 'c', { changedAt: 3 });
    await first.close();
    // Another member of a cluster has a volume of its own.
    const second = await storesOf(target, first.database ? temporaryDirectory() : volume);
    expect([second.events.logId, await second.keyed.count('bindings')]).toEqual([first.events.logId, 3]);
  });
}
