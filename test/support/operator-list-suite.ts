// Tests `slipway operator list` and `revoke` from machines that have only an access file, against one back end.

import { cpSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createApp } from '../../services/provisioner/app.ts';
import { loadProvisionerConfig } from '../../services/provisioner/config.ts';
import { silentLogger } from '../../shared/telemetry/logger.ts';
import { siteToBackUp } from './backup-suite.ts';
import { slipway } from './fakes/fake-terminal.ts';

/** Creates a site whose provisioners cannot read certs/operators/, as in a container. @param url the database of a cluster */
export async function siteWithLaptops(url?: string) {
  const fixture = await siteToBackUp(url);
  const { root, site, address } = fixture;
  const caCopy = join(root, 'public/ca.pem');
  cpSync(join(site, 'certs/ca.pem'), caCopy);
  const start = async (settings: Record<string, string> = {}) => {
    const env = { SLIPWAY_TLS_CA: caCopy, ...settings };
    const { config } = loadProvisionerConfig({ file: join(site, 'provisioner.yaml'), env });
    const app = await createApp(config, silentLogger(), { env: {} });
    let stopping: Promise<void> | undefined;
    const stop = () => (stopping ??= app.stop());
    onTestFinished(stop);
    return { address: app.addresses.api ?? '', stop };
  };
  const atSite = (argv: readonly string[], now = new Date()) =>
    slipway([...argv, '--site', site], { env: { SLIPWAY_PROVISIONER: address }, now });
  let laptops = 0;
  /** Adds a name, and returns the command on a new machine that has imported its access file. */
  const add = async (name: string, flags: readonly string[] = [], now = new Date()) => {
    const home = join(root, `laptop-${++laptops}`);
    const file = join(home, 'access.json');
    mkdirSync(home);
    const added = await atSite(['operator', 'add', name, '--output', file, ...flags], now);
    expect(added.code, added.err).toBe(0);
    const run = (...argv: string[]) => slipway(argv, { env: { HOME: home } });
    expect((await run('context', 'import', file)).code).toBe(0);
    const list = async (...more: string[]): Promise<string[]> => {
      const { operators } = JSON.parse((await run('operator', 'list', '--json', ...more)).out);
      return operators.map(({ name: each, state }: Record<string, string>) => `${each} ${state}`);
    };
    return { run, list, file, added: added.out };
  };
  return { ...fixture, start, atSite, add };
}

/** @param createDatabase returns the URL of an empty database, or undefined for data_dir */
export function describeOperatorList(createDatabase: () => Promise<string | undefined>): void {
  test('the list survives a restart and a restore, with the certificates from after the backup', async () => {
    const { site, file, start, atSite, add } = await siteWithLaptops(await createDatabase());
    const first = await start();
    const stayer = await add('stayer');
    await add('before');
    await stayer.run('pause');
    expect((await atSite(['backup', file])).code).toBe(0);
    await add('after');
    await first.stop();
    const restored = await slipway(['restore', file, site, '--force']);
    expect(restored.code, restored.err).toBe(0);
    await start();
    expect(await stayer.list()).toEqual(expect.arrayContaining(['after valid', 'before valid']));
  });
}
