// Tests the list of operators' certificates against a real provisioner, with data_dir.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { withOperators } from '../../cli/connection/connect.ts';
import { sitePaths } from '../../cli/site/file-table.ts';
import { withOldStores } from '../../services/provisioner/offline/restore.ts';
import { systemClock } from '../../shared/async/clock.ts';
import { silentLogger } from '../../shared/telemetry/logger.ts';
import { readProvisioningToken } from '../../shared/trust/provisioning-token.ts';
import { storesOf } from '../support/backup-suite.ts';
import { slipway } from '../support/fakes/fake-terminal.ts';
import { describeOperatorList, siteWithLaptops } from '../support/operator-list-suite.ts';

vi.setConfig({ testTimeout: 120_000 });

const daysAgo = (days: number) => new Date(Date.now() - days * 86_400_000);

describeOperatorList(async () => undefined);

test('a certificate from an outage is listed after its first call, or once the site sends it', async () => {
  const { start, atSite, add } = await siteWithLaptops();
  const used = await add('used');
  const { added } = await add('unused');
  expect(added).toContain('has not recorded the certificate yet');
  await start();
  expect(await used.list()).toEqual(['used valid']);
  expect(await used.run('operator', 'revoke', 'unused')).toMatchObject({
    code: 3,
    err: expect.stringContaining('--site DIR'),
  });
  await atSite(['operator', 'list']);
  expect(await used.list()).toEqual(['operator valid', 'unused valid', 'used valid', 'viewer valid']);
});

test("a provisioner beside the site's files lists the certificates from an outage", async () => {
  const { site, start, add } = await siteWithLaptops();
  const used = await add('used');
  await add('unused');
  await start({ SLIPWAY_TLS_CA: join(site, 'certs/ca.pem') });
  expect(await used.list()).toEqual(['operator valid', 'unused valid', 'used valid', 'viewer valid']);
});

test("revoking one file names the holder's other key, and the name then covers it", async () => {
  const { start, add } = await siteWithLaptops();
  await start();
  const stayer = await add('stayer');
  const first = await add('leaver');
  const renewed = await add('leaver');
  const { out } = await stayer.run('operator', 'revoke', first.file);
  expect(out).toMatch(/leaver has another key.*slipway operator revoke [0-9a-f]{64}/);
  expect(out).toContain('only an admin can list them');
  expect((await renewed.run('operator', 'list')).code).toBe(0);
  await stayer.run('operator', 'revoke', 'leaver');
  expect((await renewed.run('operator', 'list')).code).toBe(5);
});

test("each command that signs with the site's files adds its credential to the audit trail once", async () => {
  const { root, site, address, start, atSite, add } = await siteWithLaptops();
  await start();
  const auditor = await add('auditor', ['--viewer']);
  const run = async (...argv: string[]) => {
    const { code, err } = await slipway(argv, { env: { SLIPWAY_PROVISIONER: address } });
    expect({ code, err }).toEqual({ code: 0, err: expect.not.stringContaining('audit trail') });
  };
  const token = join(root, 'token');
  await add('eve', ['--admin']);
  await add('eve', ['--days', '30']);
  await run('user-data', '--site', site, '--name', 'web-1');
  await run('token', 'provisioning', token, '--signing-key', join(site, sitePaths.signingKey));
  await run('certs', 'dev', join(site, 'certs'), '--operator', 'ci');
  await atSite(['operator', 'list']);

  const trail = (await auditor.run('events', '--earliest', '--audit')).out;
  const lines = trail.trim().split('\n');
  expect(lines.slice(lines.findIndex((line) => line.includes(' eve ')))).toEqual(
    [
      'eve given the admin role by operator',
      'eve given the admin role by operator',
      'by operator: ',
      `by operator: ${readProvisioningToken(readFileSync(token, 'utf8').trim()).fingerprint}`,
      'ci given the operator role by operator',
    ].map((text) => expect.stringContaining(text)),
  );
  expect((await auditor.run('events', '--earliest', '--json')).out).not.toContain(
    readFileSync(token, 'utf8'),
  );
});

test('RecordOperators refuses bytes that are no certificate', async () => {
  const { start, add } = await siteWithLaptops();
  await start();
  const env = { HOME: join((await add('ops-2')).file, '..') };
  const record = withOperators({ timeout: 30_000 }, { env, err: () => {} }, ({ client, call }) =>
    call(client.recordOperators, { certificates: [Buffer.from('text')] }),
  );
  await expect(record).rejects.toThrow('expected a certificate in DER');
});

test('the site and the holder see an expiry, until the holder uses a renewed certificate', async () => {
  const { start, add } = await siteWithLaptops();
  await start();
  const watcher = await add('watcher', ['--viewer']);
  const problems = async () => {
    const { siteProblems } = JSON.parse((await watcher.run('status', '--json')).out);
    return siteProblems.problems.filter(({ kind }: { kind: string }) => kind === 'OPERATOR_EXPIRY');
  };
  const old = await add('ci', [], daysAgo(350));
  expect(await problems()).toEqual([]);
  const date = daysAgo(-15).toISOString().slice(0, 10);
  const { err } = await old.run('operator', 'list');
  expect(err.match(/expires at (.{10}).*"slipway operator add ci"/g)).toEqual([
    expect.stringContaining(date),
  ]);
  const renewed = await add('ci');
  expect(await problems()).toMatchObject([
    {
      severity: 'WARNING',
      message: expect.stringContaining(`of ci expires at ${date}`),
      advice: expect.stringContaining('`slipway operator add ci`'),
    },
  ]);
  await renewed.list();
  expect(await problems()).toEqual([]);
});

test('a data_dir that has only its callers does not count as used', async () => {
  const { site } = await siteWithLaptops();
  const options = { dataDir: join(site, 'data'), site: 'default', log: silentLogger(), clock: systemClock };
  // This keeps the store closed.
  writeFileSync(join(site, 'has-run.txt'), '');
  const isUsedAfter = async (space: string) => {
    const stores = await storesOf(site);
    await stores.keyed.put(space, 'key', {}, { ifVersion: null });
    await stores.close();
    return await withOldStores(options, async (isUsed) => isUsed);
  };
  expect([await isUsedAfter('operator-certificates'), await isUsedAfter('bindings')]).toEqual([false, true]);
});
