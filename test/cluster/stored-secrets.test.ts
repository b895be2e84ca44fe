// Tests stored secrets with two members, real agents, and an admin who has only an access file.

import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { freePorts } from '../../cli/demo/launch/ports.ts';
import { shareOf } from '../../services/provisioner/cluster/placement.ts';
import { partitionOf } from '../../services/provisioner/model/partition.ts';
import { patiently, productionSite } from '../support/e2e/production-site.ts';
import { startService, type TestProcess } from '../support/e2e/site-processes.ts';
import { slipway } from '../support/fakes/fake-terminal.ts';
import { sharedPostgres } from '../support/postgres/fixture.ts';

const postgres = sharedPostgres();

const profiles = `profiles:
  - name: db
    match: { identity: "db-*" }
    secrets: [shared, own]
    files: [{ path: conf, content: "{{ secrets.shared }} {{ secrets.own }}" }]
  - name: web
    match: { identity: "web-*" }
    secrets: [shared]
    files: [{ path: conf, content: "{% if identity == 'web-9.test' %}{{ secrets.shared }}{% endif %}VERSION" }]
`;

function nodeOf(member: string): string {
  const names = Array.from({ length: 50 }, (_, index) => `db-${index}.test`);
  return names.find((name) => shareOf(member, ['a', 'b']).has(partitionOf(name))) ?? '';
}

test('an admin sets, rotates and deletes secrets, which survive a restore and leak nowhere', {
  timeout: 600_000,
}, async () => {
  const database = await postgres().createDatabase();
  const site = await productionSite(database.url);
  const { root, ok, json, boot, hasProblems } = site;
  const { api } = await freePorts(['api']);
  const processes: TestProcess[] = [];
  const outputs: string[] = [];
  const start = async () => {
    const quiet = { SLIPWAY_BACKUP_WITHIN: '0s', SLIPWAY_LOG_LEVEL: 'debug' };
    const { discovery, provisioner } = site.start(site.site, { ...quiet, SLIPWAY_CLUSTER_NAME: 'a' });
    const second = startService('provisioner', site.site, {
      ...quiet,
      SLIPWAY_CLUSTER_NAME: 'b',
      SLIPWAY_LISTEN: `127.0.0.1:${api}`,
      SLIPWAY_DATA_DIR: join(root, 'b'),
      SLIPWAY_SECRETS_DIR: join(root, 'secrets-of-b'),
    });
    processes.push(discovery, provisioner, second);
    await expect
      .poll(async () => (await json('status')).cluster?.members, patiently)
      .toMatchObject(['a', 'b'].map((name) => ({ name, partitions: 128, status: { ready: true } })));
    return () => Promise.all([discovery.stop(), provisioner.stop(), second.stop()]);
  };

  const home = join(root, 'laptop');
  const laptop = async (argv: string[], input = '') => {
    const result = await slipway(argv, { env: { HOME: home }, now: new Date(), input });
    outputs.push(result.out, result.err);
    return result;
  };
  const admin = async (...argv: string[]) => {
    const { code, out, err } = await laptop(argv);
    expect(code, out + err).toBe(0);
    return out;
  };
  const values: string[] = [];
  const set = async (...argv: string[]) => {
    const value = randomBytes(12).toString('hex');
    values.push(value);
    return { value, ...(await laptop(['secret', 'set', ...argv], `${value}\n`)) };
  };
  const apply = (version: string, ...flags: string[]) => {
    writeFileSync(join(home, 'profiles.yaml'), profiles.replace('VERSION', version));
    return admin('apply', join(home, 'profiles.yaml'), '--yes', ...flags);
  };
  const fileOf = (name: string) => readFileSync(join(root, name, 'node/conf'), 'utf8');
  const receives = (name: string, text: string) => expect.poll(() => fileOf(name), patiently).toBe(text);

  const stop = await start();
  await ok('identity', 'open', '--yes');
  const accessFile = join(root, 'deployer.json');
  await ok('operator', 'add', 'deployer', '--admin', '--site', site.site, '--output', accessFile);
  await admin('context', 'import', accessFile);
  await apply('v1');

  // Only member b has the file.
  mkdirSync(join(root, 'secrets-of-b'));
  writeFileSync(join(root, 'secrets-of-b/shared'), 'from a file');
  expect(await set('shared')).toMatchObject({ code: 1, err: expect.stringContaining('member b has shared') });
  rmSync(join(root, 'secrets-of-b/shared'));

  const [onA, onB, web] = [nodeOf('a'), nodeOf('b'), 'web-1.test'];
  const shared = await set('shared');
  const ownA = await set('own', '--node', onA);
  expect(ownA).toMatchObject({ code: 0, err: expect.stringContaining(`no node ${onA}`) });
  const userData = await admin('user-data', '--uses', '3');
  const agents = new Map([onA, onB, web].map((name) => [name, boot(name, userData, name)]));
  await receives(onA, `${shared.value} ${ownA.value}`);
  await site.shows(onB, 'fleet', '--reason', 'SECRET_MISSING');
  const ownB = await set('own', '--node', onB, '--provisioner', site.address);
  await receives(onB, `${shared.value} ${ownB.value}`);
  await expect.poll(async () => (await json('fleet', '--health', 'well')).records?.length, patiently).toBe(3);

  // The web node lists the secret without using it, and has a change that is being held back.
  await apply('v2', '--profile', 'db');
  const rotated = await set('shared', '--provisioner', `127.0.0.1:${api}`);
  expect(rotated.out).toContain(`Outdated: 2 nodes (${[onA, onB].sort().join(', ')})`);
  await admin(...(/^ {2}slipway (.*)$/m.exec(rotated.out)?.[1] ?? '').split(' '), '--yes');
  expect([onA, onB, web].map(fileOf)).toEqual([
    `${rotated.value} ${ownA.value}`,
    `${rotated.value} ${ownB.value}`,
    'v1',
  ]);

  // A node that is switched off receives its new value when it returns.
  await agents.get(onB)?.stop();
  const rotatedB = await set('own', '--node', onB);
  expect(rotatedB.out).toContain(
    `Outdated: 1 node (${onB}). To update only it, run:\n  slipway update ${onB}\n`,
  );
  await laptop(['update', '--secret', 'own', '--yes', '--wait', '3s']);
  processes.push(...agents.values(), boot(onB, userData, onB));
  await receives(onB, `${rotated.value} ${rotatedB.value}`);
  expect(await set('own')).toMatchObject({ code: 1, err: expect.stringContaining('pass --node') });

  // Both members read this file.
  const keyFile = join(site.site, 'digest.key');
  const key = readFileSync(keyFile);
  writeFileSync(keyFile, randomBytes(32).toString('hex'));
  await hasProblems(['SECRETS_KEY', 'SECRETS_KEY']);
  expect(await set('shared')).toMatchObject({ code: 1, err: expect.stringContaining('digest_key_file') });
  expect(await laptop(['backup', `${site.file}.other`, '--site', site.site])).toMatchObject({
    code: 1,
    err: expect.stringContaining('cannot decrypt 2 stored secrets'),
  });
  writeFileSync(keyFile, key);
  await hasProblems([]);

  await ok('backup', site.file);
  expect(await ok('restore', site.file, '--dry-run')).toContain('3 values of secrets');
  expect(await laptop(['secret', 'delete', 'own', '--node', onA])).toMatchObject({
    code: 1,
    err: expect.stringContaining('--force'),
  });
  expect(await admin('secret', 'delete', 'own', '--node', onA, '--force')).toContain(`1 node (${onA})`);
  await site.shows(onA, 'fleet', '--finding', 'SECRET_MISSING');
  await admin('secret', 'delete', 'shared', '--force');
  await hasProblems(['SECRET_MISSING', 'SECRET_MISSING']);
  expect(fileOf(onA)).toBe(`${rotated.value} ${ownA.value}`);
  const audit = await admin('events', '--audit', '--since', '1h');
  expect(audit.match(/SECRET_SET.*by deployer/g)).toHaveLength(5);
  expect(audit.match(/SECRET_DELETED.*by deployer/g)).toHaveLength(2);

  await stop();
  expect(await ok('restore', site.file, site.site, '--force')).toContain('slipway identity open');
  await start();
  expect(outputs.join()).not.toContain('old values');
  await apply('v2');
  expect(outputs.at(-1)).toContain('its secrets can have old values');
  expect(await ok('identity', 'open', '--yes')).toContain('slipway secret set NAME');
  await hasProblems([]);
  expect(JSON.parse(await admin('secret', 'list', '--json')).secrets).toMatchObject([
    { name: 'own', stored: true, nodes: 2, setBy: 'deployer', problem: '' },
    { name: 'shared', stored: true, nodes: 0, profiles: ['db', 'web'], problem: '' },
  ]);
  for (const name of [onA, onB]) rmSync(join(root, name, 'node/conf'));
  await admin('update', '--secret', 'own', '--force', '--yes');
  expect([onA, onB].map(fileOf)).toEqual([
    `${rotated.value} ${ownA.value}`,
    `${rotated.value} ${rotatedB.value}`,
  ]);

  const deletion = `slipway secret delete own --node ${onA}`;
  const retired = await admin('identity', 'retire', onA);
  expect(retired).toContain(deletion);
  expect(retired).toContain('shared secrets: shared.');
  expect(await admin('identity', 'forget', onA)).toContain(deletion);
  await admin(...deletion.split(' ').slice(1));

  const sources = {
    dump: readFileSync(await postgres().dump(database.name, 'plain'), 'utf8'),
    backup: execFileSync('tar', ['-xzOf', site.file], { maxBuffer: 2 ** 28 }).toString(),
    events: await admin('events', '--since', '1h', '--json'),
    logs: processes.map((each) => each.output()).join(),
    commands: outputs.join(),
  };
  for (const [source, text] of Object.entries(sources)) {
    expect(text, source).toContain('shared');
    const forms = values.flatMap((value) =>
      (['utf8', 'hex', 'base64'] as const).map((encoding) => Buffer.from(value).toString(encoding)),
    );
    expect(
      forms.filter((form) => text.includes(form)),
      source,
    ).toEqual([]);
  }
});
