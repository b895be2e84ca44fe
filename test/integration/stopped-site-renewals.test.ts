// Tests that no command renews an admin or a token that it could not check, with data_dir and with stores out of reach.

import {
  appendFileSync,
  cpSync,
  globSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { createApp } from '../../services/provisioner/app.ts';
import { loadProvisionerConfig } from '../../services/provisioner/config.ts';
import { silentLogger } from '../../shared/telemetry/logger.ts';
import { slipway } from '../support/fakes/fake-terminal.ts';
import { adminSite, describeRenewals, renewingCommands } from '../support/renewal-suite.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

vi.setConfig({ testTimeout: 120_000 });

const refused = { code: 1, err: expect.stringContaining('pass --admin') };
const keptAdmin = { code: 0, out: expect.stringContaining('Added the admin eve') };

async function start(site: string, env: Record<string, string> = {}): Promise<() => Promise<void>> {
  const { config } = loadProvisionerConfig({ file: join(site, 'provisioner.yaml'), env });
  const app = await createApp(config, silentLogger(), { env: {} });
  let stopping: Promise<void> | undefined;
  const stop = () => (stopping ??= app.stop());
  onTestFinished(stop);
  return stop;
}

describeRenewals(async () => undefined);

test('the suite lists every command that looks up revocations for a renewal', () => {
  const cli = join(import.meta.dirname, '../../cli');
  const users = globSync('**/*.ts', { cwd: cli }).filter((path) =>
    /import \{[^}]*\bsiteRevocations\b/.test(readFileSync(join(cli, path), 'utf8')),
  );
  expect(users.sort()).toEqual(renewingCommands.map(({ source }) => source).sort());
});

test.each<[string, (site: string) => void]>([
  ['a deleted data_dir', (site) => rmSync(join(site, 'data'), { recursive: true })],
  ['a deleted journal', (site) => rmSync(join(site, 'data/keyed.journal'))],
  ['an empty journal', (site) => writeFileSync(join(site, 'data/keyed.journal'), '')],
  [
    'a journal that has lost its end',
    (site) =>
      truncateSync(join(site, 'data/keyed.journal'), statSync(join(site, 'data/keyed.journal')).size - 1),
  ],
  ['a damaged line', (site) => appendFileSync(join(site, 'data/keyed.journal'), '00000000 {}\n')],
  ['an invalid revoked_tokens', (site) => appendFileSync(join(site, 'revoked-tokens.txt'), 'sha256:typo\n')],
  [
    'an unreachable database',
    (site) =>
      appendFileSync(join(site, 'provisioner.yaml'), 'cluster: { url: "postgres://127.0.0.1:1/a" }\n'),
  ],
])('%s is no evidence that an admin is not revoked', async (_, damage) => {
  const { site, run, use, addEve } = await adminSite();
  await use();
  damage(site);
  expect(await run(...addEve)).toMatchObject(refused);
  expect(await run(...addEve, '--admin')).toMatchObject(keptAdmin);
});

test('a site whose provisioner has answered from elsewhere is not taken for one that has never run', async () => {
  const { site, run, addEve } = await adminSite();
  const stop = await start(site, { SLIPWAY_DATA_DIR: temporaryDirectory(), SLIPWAY_EMPTY_STORE: 'open' });
  expect(await run(...addEve)).toMatchObject(keptAdmin);
  await stop();
  expect(await run(...addEve)).toMatchObject(refused);
});

test('a store that is closed as a new one is no evidence, whether or not its provisioner runs', async () => {
  const { site, run, ok, use, addEve, address } = await adminSite();
  writeFileSync(join(site, 'has-run.txt'), '');
  await use();
  expect(await run(...addEve)).toMatchObject(refused);
  const stop = await start(site);
  expect(await run(...addEve)).toMatchObject(refused);
  await ok('identity', 'open', '--yes', '--provisioner', address);
  expect(await run(...addEve)).toMatchObject(keptAdmin);
  await stop();
  expect(await run(...addEve)).toMatchObject(keptAdmin);
});

test('a restored store is no evidence until it is opened, whether or not its provisioner runs', async () => {
  const { site, file, run, ok, use, addEve, address } = await adminSite();
  await use();
  await ok('backup', file, '--site', site);
  await ok('restore', file, site, '--force');
  await (await start(site))();
  expect(await run(...addEve)).toMatchObject(refused);
  await start(site);
  expect(await run(...addEve)).toMatchObject(refused);
  await ok('identity', 'open', '--yes', '--provisioner', address);
  expect(await run(...addEve)).toMatchObject(keptAdmin);
});

test('a copy of data_dir that is put back is no evidence, before or after its provisioner notices', async () => {
  const { root, site, run, addEve } = await adminSite();
  await (await start(site))();
  cpSync(join(site, 'data'), join(root, 'copy'), { recursive: true });
  rmSync(join(site, 'data'), { recursive: true });
  renameSync(join(root, 'copy'), join(site, 'data'));
  expect(await run(...addEve)).toMatchObject(refused);
  await (await start(site))();
  expect(await run(...addEve)).toMatchObject(refused);
});

test('a restored site without node keys is never opened, and so does not count as restored', async () => {
  const { site, file, run, ok, use, addEve, address } = await adminSite();
  appendFileSync(join(site, 'provisioner.yaml'), 'node_keys: off\n');
  await use();
  await ok('backup', file, '--site', site);
  await ok('restore', file, site, '--force');
  const stop = await start(site);
  await run('plan', '--provisioner', address);
  expect((await run('status', '--json', '--provisioner', address)).out).toMatch(
    /^(?!.*ENROLMENT_CLOSED).*NO_REVISION/s,
  );
  await stop();
  expect(await run(...addEve)).toMatchObject(keptAdmin);
});

test.each([
  ['--compose', 'Compose volume'],
  ['--kubernetes', 'Kubernetes cluster'],
])(
  'certs renew repairs the services of an expired %s site, and needs the flag for its admin',
  async (runtime, place) => {
    const site = temporaryDirectory();
    await slipway(['init', site, '--host', '127.0.0.1', '--publish', runtime]);
    const options = {
      env: { SLIPWAY_PROVISIONER: '127.0.0.1:1' },
      now: new Date(Date.now() + 11 * 365 * 86_400_000),
    };
    const { code, out, err } = await slipway(['certs', 'renew', site], options);
    expect([code, err]).toEqual([1, expect.stringContaining(place)]);
    for (const name of ['discovery', 'provisioner', 'viewer'])
      expect(out).toMatch(new RegExp(`^renewed .*${name}.pem$`, 'm'));
    expect(out).toMatch(/^failed .*operator.pem\n.*--assume-not-revoked/m);
    expect(await slipway(['init', site, '--host', '127.0.0.1', '--force'], options)).toMatchObject({
      code: 1,
      err: expect.stringMatching(/^slipway: .*--assume-not-revoked/m),
    });
    expect(await slipway(['certs', 'renew', site, '--assume-not-revoked'], options)).toMatchObject({
      code: 0,
      out: expect.stringMatching(/^renewed .*operator.pem$/m),
    });
  },
);

test('operator list and token verify read the store of a stopped site', async () => {
  const { site, run, use, address } = await adminSite();
  await use({ revokesAll: true });
  expect((await run('operator', 'list', '--site', site, '--provisioner', address)).out).toMatch(
    /eve +admin.*revoked/,
  );
  const verify = ['token', 'verify', join(site, 'provisioning.jwt'), '--key', join(site, 'site.public')];
  expect(await run(...verify, '--provisioner', address)).toMatchObject({
    code: 1,
    err: expect.stringContaining('REVOKED'),
  });
});
