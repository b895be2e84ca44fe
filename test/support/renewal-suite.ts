// Tests every command that renews an admin or a token, while the provisioner is stopped, against one back end.

import { X509Certificate } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { saveRotation } from '../../cli/site/ca/rotation.ts';
import { createRotation, missingWrites } from '../../cli/site/ca/rotation-files.ts';
import { markAsRun } from '../../services/provisioner/offline/run-marker.ts';
import { keySha256 } from '../../shared/trust/ca-pin.ts';
import { readProvisioningToken } from '../../shared/trust/provisioning-token.ts';
import { siteToBackUp, storesOf } from './backup-suite.ts';
import { slipway } from './fakes/fake-terminal.ts';

type Site = Awaited<ReturnType<typeof adminSite>>;

interface RenewingCommand {
  readonly name: string;
  /** The file that creates the command's lookup. */
  readonly source: string;
  /** What it renews if nothing is revoked. */
  readonly renews: readonly string[];
  readonly flag?: string;
  /** Prepares the site, and returns the arguments. */
  readonly prepare: (site: Site) => Promise<string[]> | string[];
  readonly yearsLater?: number;
  /** True if it has other work, and succeeds without renewing a valid credential that it cannot check. */
  readonly keepsUnchecked?: true;
}

const adminFile = 'certs/operator.pem';
const tokenFile = 'provisioning.jwt';
const colleagueFile = '../eve/cert.pem';

export const renewingCommands: readonly RenewingCommand[] = [
  {
    name: 'operator add',
    source: 'commands/operator/add.ts',
    renews: [colleagueFile],
    flag: '--admin',
    prepare: ({ addEve }) => addEve,
  },
  {
    name: 'certs renew',
    source: 'commands/certs/renew-command.ts',
    renews: [adminFile, tokenFile],
    yearsLater: 11,
    prepare: ({ site }) => ['certs', 'renew', site],
  },
  {
    name: 'certs dev --force',
    source: 'commands/certs/commands.ts',
    renews: [adminFile],
    prepare: ({ site }) => ['certs', 'dev', join(site, 'certs'), '--force'],
  },
  {
    name: 'init --force',
    source: 'commands/init/command.ts',
    keepsUnchecked: true,
    renews: [adminFile, tokenFile],
    prepare: ({ site }) => ['init', site, '--host', '127.0.0.1', '--force'],
  },
  {
    name: 'ca rotate',
    source: 'commands/ca/rotate.ts',
    renews: [adminFile, tokenFile],
    prepare: async ({ site, address }) => {
      await beginSwitch(site);
      return ['ca', 'rotate', '--site', site, '--provisioner', address, '--yes'];
    },
  },
  {
    name: 'restore --force',
    source: 'site/restore/restore-site.ts',
    renews: [adminFile, tokenFile],
    prepare: async ({ site, file, ok }) => {
      await ok('backup', file, '--site', site);
      const rotation = await createRotation(site, ['site'], undefined, new Date());
      for (const step of ['add', 'switch'] as const)
        for (const { path, text } of missingWrites(site, { ...rotation, step })) writeFileSync(path, text);
      await saveRotation({ ...rotation, step: 'switch', written: true });
      writeFileSync(join(site, 'certs/viewer.pem'), 'damaged');
      return ['restore', file, site, '--force'];
    },
  },
];

/** Leaves a rotation of the site CA where its next call issues the certificates. */
export async function beginSwitch(site: string): Promise<void> {
  const rotation = await createRotation(site, ['site'], undefined, new Date());
  for (const { path, text } of missingWrites(site, { ...rotation, step: 'add' })) writeFileSync(path, text);
  await saveRotation({ ...rotation, step: 'switch', written: false });
}

/** Creates a site that has never run, with a token, its own admin and the admin eve. */
export async function adminSite(url?: string) {
  const fixture = await siteToBackUp(url, ['--publish']);
  const { root, site } = fixture;
  const read = (name: string) => readFileSync(join(site, name), 'utf8');
  const addEve = ['operator', 'add', 'eve', '--site', site, '--pem', join(root, 'eve')];
  await fixture.ok(...addEve, '--admin');
  /** Gives the site a store. */
  const use = async ({ revokesAll = false } = {}) => {
    const { keyed, close } = await storesOf(site);
    const put = (space: string, key: string) =>
      keyed.put(space, key, { name: '', by: 'ann', at: 1 }, { ifVersion: null });
    await put('revoked-operators', 'ab'.repeat(32));
    if (revokesAll) {
      await put('revoked-tokens', readProvisioningToken(read(tokenFile)).fingerprint);
      for (const name of [adminFile, colleagueFile])
        await put('revoked-operators', keySha256(new X509Certificate(read(name))));
    }
    await close();
  };
  return { ...fixture, read, addEve, use };
}

/** Returns a function that runs the command, and lists the files that it has replaced with a token or an admin's certificate. */
async function prepareRenewal({ prepare, yearsLater = 0 }: RenewingCommand, site: Site) {
  const argv = await prepare(site);
  const files = [adminFile, tokenFile, colleagueFile];
  const before = files.map(site.read);
  const isPowerful = (name: string) =>
    name === tokenFile || new X509Certificate(site.read(name)).subjectAltName?.includes('role:admin');
  return async (...flags: string[]) => {
    const now = new Date(Date.now() + 60_000 + yearsLater * 365 * 86_400_000);
    const { code, out, err } = await slipway([...argv, ...flags], { now });
    const granted = files.filter((name, index) => site.read(name) !== before[index] && isPowerful(name));
    // A rotation exits with 6 until it is finished.
    return { isRefused: code !== 0 && code !== 6, granted, text: out + err };
  };
}

/** @param createDatabase returns the URL of an empty database, or undefined for data_dir */
export function describeRenewals(createDatabase: () => Promise<string | undefined>): void {
  const options = { timeout: 120_000, tags: 'extended' };

  describe.each(renewingCommands)('$name on a stopped site', (command) => {
    const { renews, flag = '--assume-not-revoked' } = command;

    test('renews what the store has not revoked', options, async () => {
      const site = await adminSite(await createDatabase());
      await site.use();
      const run = await prepareRenewal(command, site);
      expect(await run()).toMatchObject({ isRefused: false, granted: renews });
    });

    test('renews nothing that the store has revoked', options, async () => {
      const site = await adminSite(await createDatabase());
      await site.use({ revokesAll: true });
      const run = await prepareRenewal(command, site);
      expect(await run()).toMatchObject({ isRefused: false, granted: [] });
    });

    test('needs its flag while a restore is pending', options, async () => {
      const site = await adminSite(await createDatabase());
      await site.use();
      const run = await prepareRenewal(command, site);
      mkdirSync(join(site.site, 'pending-restore'));
      writeFileSync(join(site.site, 'pending-restore/request.json'), '{"id":"1"}');
      expect(await run()).toEqual({
        isRefused: !command.keepsUnchecked,
        granted: [],
        text: expect.stringContaining(`pass ${flag}`),
      });
      expect(await run(flag)).toMatchObject({ isRefused: false, granted: renews });
    });
  });

  test('a site that has never run needs no flag, and one that has lost its store does', options, async () => {
    const { site, run, addEve } = await adminSite(await createDatabase());
    expect(await run(...addEve)).toMatchObject({ code: 0, out: expect.stringContaining('Added the admin') });
    await markAsRun(site);
    await (await storesOf(site)).close();
    expect(await run(...addEve)).toMatchObject({ code: 1, err: expect.stringContaining('missing or empty') });
  });
}
