// Runs a site of `slipway init --production` with real agents, and takes it through the loss of its store.

import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { generateX25519Identity, identityToRecipient } from 'age-encryption';
import { expect } from 'vitest';
import { parse } from 'yaml';
import { siteToBackUp } from '../backup-suite.ts';
import { slipway } from '../fakes/fake-terminal.ts';
import { startService, type TestProcess } from './site-processes.ts';

export const patiently = { timeout: 180_000, interval: 300 };
export const nodeName = 'web.example.net';

function tlsFlags(site: string): string[] {
  const files = { cert: 'operator.pem', key: 'operator-key.pem', ca: 'ca.pem' };
  return Object.entries(files).flatMap(([flag, name]) => [`--tls-${flag}`, join(site, 'certs', name)]);
}

/** @param url the database of a cluster */
export async function productionSite(url?: string) {
  const fixture = await siteToBackUp(url, ['--production', '--name', 'prod']);
  const { root, site, run, ok } = fixture;
  await ok('context', 'add', 'prod', '--force', '--provisioner', fixture.address, ...tlsFlags(site));
  // Like the store of a site in containers, this one must be opened by a person.
  writeFileSync(join(site, 'has-run.txt'), '');
  const keyFile = join(root, 'backup.key');
  const identity = await generateX25519Identity();
  writeFileSync(keyFile, identity);
  const profile = { name: 'web', match: { identity: 'web.*' }, certificate: { directory: 'tls' } };
  writeFileSync(join(site, 'profiles.yaml'), JSON.stringify({ profiles: [profile] }));

  const json = async (...argv: string[]) => JSON.parse((await run(...argv, '--json')).out || '{}');
  const problems = async (...flags: string[]): Promise<{ kind: string; advice: string }[] | undefined> =>
    (await json('status', ...flags)).siteProblems?.problems;
  const hasProblems = (kinds: string[], ...flags: string[]) =>
    expect
      .poll(async () => (await problems(...flags))?.map(({ kind }) => kind).sort(), patiently)
      .toEqual(kinds);
  const shows = (text: string | RegExp, ...argv: string[]) =>
    expect.poll(async () => (await run(...argv)).out, patiently).toMatch(text);
  const start = (directory = site, env: Record<string, string> = {}) => {
    const pace = { SLIPWAY_REPORT_INTERVAL: '1s', SLIPWAY_CHECK_IN_INTERVAL: '2s' };
    const discovery = startService('discovery', directory, pace);
    const provisioner = startService('provisioner', directory, { SLIPWAY_BACKUP_WITHIN: '1s', ...env });
    return { discovery, provisioner, stop: () => Promise.all([provisioner.stop(), discovery.stop()]) };
  };
  /** Starts an agent with the files of the user data. */
  const boot = (disk: string, userData: string, name = nodeName): TestProcess => {
    const directory = join(root, disk);
    mkdirSync(directory, { recursive: true });
    for (const { path, content, encoding } of parse(userData).write_files)
      writeFileSync(
        join(directory, path.split('/').at(-1)),
        Buffer.from(content, encoding ? 'base64' : 'utf8'),
      );
    return startService('agent', directory, {
      SLIPWAY_IDENTITY: name,
      SLIPWAY_JWT_FILE: join(directory, 'provisioning.jwt'),
      SLIPWAY_CONFIG_DIR: join(directory, 'node'),
      SLIPWAY_STATE_DIR: join(directory, 'state'),
    });
  };
  const certificateFile = (disk: string) => join(root, disk, 'node/tls/cert.pem');
  /** A node asks for a renewal if its certificate is missing. */
  const renews = async (disk: string) => {
    rmSync(certificateFile(disk));
    await expect.poll(() => readFileSync(certificateFile(disk), 'utf8'), patiently).toContain('CERTIFICATE');
  };
  const apply = (...flags: string[]) => ok('apply', join(site, 'profiles.yaml'), '--yes', ...flags);
  const backUp = ['backup', fixture.file, '--force', '--recipient', await identityToRecipient(identity)];
  return {
    ...fixture,
    keyFile,
    backUp,
    json,
    problems,
    hasProblems,
    shows,
    start,
    boot,
    certificateFile,
    renews,
    apply,
  };
}

export type ProductionSite = Awaited<ReturnType<typeof productionSite>>;

/** Opens the new site, provisions the machine `real`, and backs up. Its user data has a use left. */
export async function openWithNode(site: ProductionSite, env: Record<string, string> = {}) {
  const { ok, hasProblems, shows, boot, apply, backUp } = site;
  const services = site.start(site.site, env);
  await hasProblems(['ENROLMENT_CLOSED', 'NO_REVISION']);
  await shows(/^Site \S+ is new.*slipway identity open.*slipway\s+restore.*slipway apply/s, 'status');
  await ok('identity', 'open', '--yes');
  await apply();
  const userData = await ok('user-data', '--uses', '2');
  const agent = boot('real', userData);
  await shows(nodeName, 'fleet', '--state', 'confirmed');
  await hasProblems(['BACKUP_OVERDUE']);
  await ok(...backUp);
  await hasProblems([]);
  return { services, agent, userData };
}

/** @param loseStore runs while the services are stopped */
export async function loseAndRestore(site: ProductionSite, loseStore: () => Promise<unknown>): Promise<void> {
  const { file, keyFile, run, ok, problems, hasProblems, shows, start, boot, apply, backUp } = site;
  const { services, agent, userData } = await openWithNode(site);
  await Promise.all([agent.stop(), services.stop()]);
  await loseStore();

  const empty = start();
  await hasProblems(['ENROLMENT_CLOSED', 'NO_REVISION']);
  await apply();
  const closures = async () => (await problems())?.filter(({ kind }) => kind === 'ENROLMENT_CLOSED');
  const restoreFirst = /slipway\s+restore.*slipway\s+identity\s+open/s;
  expect(await closures()).toMatchObject([
    { severity: 'WARNING', advice: expect.stringMatching(/slipway identity open.*slipway restore/) },
  ]);
  const real = boot('real', userData);
  await shows('KEY_UNKNOWN', 'identity', 'pending', '--json');
  const env = { HOME: site.root, XDG_CONFIG_HOME: join(site.root, 'config') };
  const declined = await slipway(['identity', 'open'], { env, now: new Date(), answer: 'n' });
  expect(declined).toMatchObject({ code: 1, err: expect.stringContaining('the store is lost') });
  // In a cluster, a member that still took the store for a new one would add an entry.
  await expect
    .poll(closures, { timeout: 60_000, interval: 500 })
    .toMatchObject([{ severity: 'CRITICAL', advice: expect.stringMatching(restoreFirst) }]);
  await real.stop();
  boot('stranger', userData);
  await shows('ENROLMENT_CLOSED', 'identity', 'pending', '--json');
  await shows('slipway restore', 'why', nodeName, '--json');
  expect((await run('why', nodeName)).out).toMatch(restoreFirst);
  expect((await site.json('identity', 'list')).bindings).toEqual([]);
  const backup = readFileSync(file);
  expect(await run(...backUp)).toMatchObject({ code: 1, err: expect.stringContaining('was kept') });
  expect(readFileSync(file).equals(backup)).toBe(true);
  await empty.stop();
  // The command now reads the store directly.
  expect(await run(...backUp)).toMatchObject({ code: 1, err: expect.stringContaining('was kept') });

  expect(await ok('restore', file, '--dry-run', '--identity', keyFile)).toMatch(/names: +1 bound/);
  await ok('restore', file, site.site, '--force', '--identity', keyFile);
  start();
  await hasProblems(['ENROLMENT_CLOSED']);
  // The node is stopped, so "apply" would wait for it until the site is open.
  expect(await ok('identity', 'open', '--yes')).toMatch(/slipway apply\n.*Not heard from yet/s);
  await apply();
  await shows('KEY_MISMATCH', 'identity', 'pending', '--json');
  boot('real', userData);
  await site.renews('real');
  await hasProblems([]);
  expect(() => readFileSync(site.certificateFile('stranger'))).toThrow('ENOENT');
}
