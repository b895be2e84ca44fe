// Tests `slipway cluster import`. The fixture is a data_dir that release 0.1.0 wrote for site "lab": one confirmed
// node, then a pause.

import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, readdirSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { allPartitions, partitionOf } from '../../services/provisioner/model/partition.ts';
import { formatMark } from '../../services/provisioner/state/store/local/high-water-mark.ts';
import { EventType } from '../../shared/gen/slipway/provisioner/v1/events.ts';
import { slipway } from '../support/fakes/fake-terminal.ts';
import { numbers } from '../support/harnesses/event-log-harness.ts';
import { absent, awkwardValue, claim, stored } from '../support/keyed-store-suite.ts';
import { nodeRecord } from '../support/node-records.ts';
import { memberAt, sharedPostgres } from '../support/postgres/fixture.ts';
import { follow, startMember } from '../support/postgres/members.ts';
import { event } from '../support/provisioning-events.ts';
import { commit, openTestStores, storeOlderRollouts, times } from '../support/store-suite.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

const postgres = sharedPostgres();
const releasedLogId = '7a892dd9-2fde-459a-8afe-4627a0e36f9d';

function releasedDataDir(): string {
  const folder = temporaryDirectory();
  execFileSync('tar', ['-xzf', join(import.meta.dirname, 'testdata/data-dir-0.1.0.tar.gz'), '-C', folder]);
  return folder;
}

function runImport(url: string, dataDir: string, site = 'lab') {
  const env = { SLIPWAY_CLUSTER_URL: url, SLIPWAY_SITE: site };
  return slipway(['cluster', 'import', '--data-dir', dataDir, '--json'], { env });
}

it('imports a data_dir of release 0.1.0, and a subscriber resumes without a gap', async () => {
  const { name, url } = await postgres().createDatabase();
  await postgres().sql(name, 'create publication everything for all tables');
  const dataDir = releasedDataDir();
  const { out, code } = await runImport(url, dataDir);
  expect([code, JSON.parse(out)]).toMatchObject([0, { log_id: releasedLogId, events: 10, paused: true }]);

  const member = await startMember(url, 'a', { data_dir: dataDir });
  const subscriber = follow([member], { logId: releasedLogId, sequence: 7n });
  expect((await member.run('status')).out).toContain('moving to a cluster');
  await expect
    .poll(() => postgres().sql(name, 'select identity, state from slipway_lab.node_records'))
    .toEqual([{ identity: 'web.example.net', state: 'CONFIRMED' }]);
  await member.run('resume');
  await expect.poll(() => subscriber.received).toEqual([8, 9, 10, 11].map((n) => `${releasedLogId}:${n}`));
  const { RUN_FINISHED, NODE_CONFIRMED, PAUSED, RESUMED } = EventType;
  expect(subscriber.events.map(({ type }) => type)).toEqual([RUN_FINISHED, NODE_CONFIRMED, PAUSED, RESUMED]);
});

it('copies events byte for byte, with gaps, retention, node records and their positions', async () => {
  const { url } = await postgres().createDatabase();
  const dataDir = temporaryDirectory();
  const source = await openTestStores({ dataDir, maxCount: 4_500 });
  await commit(source.events, times(4_000));
  source.events.publish(event('HOST_DROPPED', { count: 0.5 }));
  await commit(source.events, times(1_000, 'b'));
  await expect.poll(() => source.events.first).toBe(502);
  const position = { logId: source.events.logId, sequence: 17 };
  await source.records.write({ records: [nodeRecord('a')], position, partitions: [partitionOf('a')] });
  const expected = [await source.events.read(0, 10_000), await source.records.load(allPartitions)];
  await source.close();

  const folder = temporaryDirectory();
  writeFileSync(join(folder, 'url'), `\ufeff${url}\r\n`);
  const settings = { site: 'lab', data_dir: dataDir, helper: 'true', cluster: { url_file: 'url' } };
  writeFileSync(join(folder, 'provisioner.yaml'), JSON.stringify(settings));
  const { out } = await slipway(['cluster', 'import', '--config', join(folder, 'provisioner.yaml')]);
  expect(out).toMatch(/events: +4499, up to number 5001 .*\n +node records: +1\n/);
  const { events, records, pause } = await openTestStores({ member: memberAt(url) });
  expect([await events.read(0, 10_000), await records.load(allPartitions)]).toEqual(expected);
  expect([events.logId, await pause.load()]).toEqual([position.logId, undefined]);
});

it('does not change which rollouts of 0.4.0 are restored', async () => {
  const { url } = await postgres().createDatabase();
  const dataDir = temporaryDirectory();
  const { logId, converted } = await storeOlderRollouts(dataDir);
  await runImport(url, dataDir);
  const { events, keyed } = await openTestStores({ member: memberAt(url), dataDir });
  expect(events.logId).toBe(logId);
  expect(await keyed.list('rollouts', '', 9)).toMatchObject(converted);
});

it.each(['open', 'closed'])('leaves enrolment %s, even if it reads a copy of data_dir', async (state) => {
  const { url } = await postgres().createDatabase();
  const dataDir = temporaryDirectory();
  const source = await openTestStores({ dataDir });
  const enrolment = { logId: state === 'open' ? source.events.logId : '' };
  await source.keyed.put('site', 'enrolment', enrolment, absent);
  await source.close();
  const copy = temporaryDirectory();
  cpSync(dataDir, copy, { recursive: true });
  await runImport(url, copy);
  const { events, keyed } = await openTestStores({ member: memberAt(url) });
  expect(events.logId).toBe(source.events.logId);
  expect((await keyed.get('site', 'enrolment'))?.value).toEqual(enrolment);
});

it('adds a gap if the provisioner did not stop cleanly', async () => {
  const { url } = await postgres().createDatabase();
  const dataDir = temporaryDirectory();
  const source = await openTestStores({ dataDir });
  await commit(source.events, ['a']);
  await source.close();
  const head = formatMark({ logId: source.events.logId, last: 1, isOpen: true, files: {} });
  writeFileSync(join(dataDir, 'events.head'), head);
  await runImport(url, dataDir);
  const { events } = await openTestStores({ member: memberAt(url) });
  expect(numbers(await events.read(0, 9))).toEqual(['1', 'WRITE_FAILED 2-2']);
});

it.each([[[]], [['events.head']]])(
  'refuses a keyed journal that has lost writes, also without %j',
  async (lost) => {
    const { url } = await postgres().createDatabase();
    const { dataDir } = await keyedDataDir();
    truncateSync(join(dataDir, 'keyed.journal'), 1_000);
    for (const name of lost) rmSync(join(dataDir, name));
    expect(await runImport(url, dataDir)).toMatchObject({
      code: 1,
      err: expect.stringContaining('keyed.journal'),
    });
  },
);

async function keyedDataDir(): Promise<{ dataDir: string; version: string }> {
  const dataDir = temporaryDirectory();
  const source = await openTestStores({ dataDir });
  await commit(source.events, ['a']);
  const version = await stored(source.keyed.put('s', 'k', awkwardValue, claim(5)));
  await Promise.all(times(600).map((_, index) => source.keyed.put('other', `n${index}`, index, absent)));
  await source.close();
  return { dataDir, version };
}

it('copies keyed entries with their versions, and counters, completely or not at all', async () => {
  const { name, url } = await postgres().createDatabase();
  const { dataDir, version } = await keyedDataDir();
  await (await openTestStores({ member: memberAt(url) })).close();
  await postgres().sql(name, 'alter table slipway_lab.counters add constraint broken check (false)');
  expect((await runImport(url, dataDir)).err).toContain('did not finish');
  await postgres().sql(name, 'alter table slipway_lab.counters drop constraint broken');
  expect(JSON.parse((await runImport(url, dataDir)).out)).toMatchObject({ keyed_entries: 601, counters: 1 });
  const { keyed } = await openTestStores({ member: memberAt(url) });
  expect(await keyed.load('s', [partitionOf('k')])).toEqual([{ key: 'k', value: awkwardValue, version }]);
  expect([await keyed.count('other'), await keyed.used('token')]).toEqual([600, 1]);
});

it('refuses a database that has a keyed entry, or only a counter', async () => {
  const { url } = await postgres().createDatabase();
  const { keyed } = await openTestStores({ member: memberAt(url) });
  const version = await stored(keyed.put('s', 'k', 1, absent));
  expect((await runImport(url, releasedDataDir())).err).toContain('already has keyed entries');
  await keyed.delete('s', 'k', await stored(keyed.put('s', 'k', 1, { ...claim(1), ifVersion: version })));
  expect((await runImport(url, releasedDataDir())).err).toContain('already has keyed entries');
});

it('imports into a database in which a member has only announced a problem', async () => {
  const { url } = await postgres().createDatabase();
  const early = await openTestStores({ member: memberAt(url) });
  await stored(early.keyed.put('site', 'problems', [], absent));
  await stored(early.keyed.put('operator-certificates', 'caller', {}, absent));
  early.events.publish(event('PROBLEM_STARTED'));
  await early.close();
  expect(await runImport(url, releasedDataDir())).toMatchObject({ code: 0 });
  const { events, keyed } = await openTestStores({ member: memberAt(url) });
  expect([events.logId, await keyed.count('site')]).toEqual([releasedLogId, 0]);
});

it('warns about a keyed journal only if the keyed store in the database is empty', async () => {
  const { name, url } = await postgres().createDatabase();
  const { dataDir } = await keyedDataDir();
  await runImport(url, dataDir);
  const warning = expect.objectContaining({ event: 'event_log_not_imported' });
  expect((await startMember(url, 'a', { data_dir: dataDir })).site.lines).not.toContainEqual(warning);
  await postgres().sql(name, 'truncate slipway_lab.keyed, slipway_lab.counters');
  const other = await keyedDataDir();
  expect((await startMember(url, 'b', { data_dir: other.dataDir })).site.lines).toContainEqual(warning);
});

it('gives the embedded log a new ID if it is used again after the cluster has continued it', async () => {
  const { url } = await postgres().createDatabase();
  const dataDir = releasedDataDir();
  await runImport(url, dataDir);
  const member = await openTestStores({ member: memberAt(url), dataDir });
  await commit(member.events, ['a']);
  await member.close();
  expect((await openTestStores({ dataDir })).events.logId).not.toBe(releasedLogId);
});

it('warns if a member starts an empty database beside a log that was not imported', async () => {
  const { site } = await startMember((await postgres().createDatabase()).url, 'a', {
    data_dir: releasedDataDir(),
  });
  expect(site.lines).toContainEqual(
    expect.objectContaining({ level: 'warn', event: 'event_log_not_imported' }),
  );
});

it('refuses a database that has data or a running member', async () => {
  const [used, running] = [await postgres().createDatabase(), await postgres().createDatabase()];
  await runImport(used.url, releasedDataDir());
  expect(await runImport(used.url, releasedDataDir())).toMatchObject({
    code: 1,
    err: expect.stringContaining('already has events'),
  });
  await startMember(running.url, 'early');
  expect((await runImport(running.url, releasedDataDir())).err).toContain('running members: early');
});

it('refuses a missing, foreign or damaged log, and leaves the directory as it is', async () => {
  const { url } = await postgres().createDatabase();
  const [empty, damaged] = [temporaryDirectory(), releasedDataDir()];
  writeFileSync(join(damaged, 'events/data.mdb'), Buffer.alloc(65_536, 7));
  expect((await runImport(url, empty)).err).toContain('has no event log');
  expect((await runImport(url, releasedDataDir(), 'other')).err).toContain('belongs to site lab');
  expect((await runImport(url, damaged)).err).toContain('cannot be opened');
  expect([readdirSync(empty), existsSync(join(damaged, 'events/data.mdb'))]).toEqual([[], true]);
  expect(await slipway(['cluster', 'import', '--data-dir', empty])).toMatchObject({ code: 2 });
});

it('refuses a log that a provisioner has open', async () => {
  const dataDir = releasedDataDir();
  await openTestStores({ dataDir });
  const { url } = await postgres().createDatabase();
  expect((await runImport(url, dataDir)).err).toContain('open in another process');
});
