// Tests the commands that issue or list a site's credentials against a real provisioner, with both kinds of revocation.

import { X509Certificate } from 'node:crypto';
import { appendFileSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { saveRotation } from '../../cli/site/ca/rotation.ts';
import { createRotation, missingWrites } from '../../cli/site/ca/rotation-files.ts';
import { makeDevelopmentCertificates } from '../../cli/site/certs/development.ts';
import { createApp } from '../../services/provisioner/app.ts';
import { loadProvisionerConfig } from '../../services/provisioner/config.ts';
import { silentLogger } from '../../shared/telemetry/logger.ts';
import { keySha256 } from '../../shared/trust/ca-pin.ts';
import { readProvisioningToken } from '../../shared/trust/provisioning-token.ts';
import { siteToBackUp, storesOf } from '../support/backup-suite.ts';
import { slipway } from '../support/fakes/fake-terminal.ts';
import { beginSwitch } from '../support/renewal-suite.ts';

vi.setConfig({ testTimeout: 120_000 });

const inYears = (years: number) => new Date(Date.now() + years * 365 * 86_400_000);
const isAdmin = (pem: string) => new X509Certificate(pem).subjectAltName?.includes('role:admin');

/** Creates a site that has revoked its token, its own admin and the admin `leaver`, but not the admin `stayer`. */
async function setUp(place: string) {
  const { root, site, file, address } = await siteToBackUp();
  // Without a context, the commands must connect with the site's own certificates.
  const run = (argv: string[], now = new Date()) => slipway(argv, { now });
  const read = (name: string) => readFileSync(join(site, name), 'utf8');
  const add = (name: string, ...flags: string[]) =>
    run(['operator', 'add', name, '--site', site, '--pem', join(root, name), ...flags]);
  await makeDevelopmentCertificates({
    directory: join(site, 'certs'),
    hosts: [],
    grantsAdmin: true,
    force: true,
    now: new Date(),
  });
  for (const name of ['leaver', 'stayer']) await add(name, '--admin');
  const token = read('provisioning.jwt');
  const revoked = [
    ['revoked-tokens', readProvisioningToken(token).fingerprint],
    ['revoked-operators', keySha256(new X509Certificate(read('certs/operator.pem')))],
    ['revoked-operators', keySha256(new X509Certificate(read('../leaver/cert.pem')))],
  ] as const;
  const stores = await storesOf(site);
  for (const [space, hash] of revoked) {
    if (place === 'file') appendFileSync(join(site, 'revoked-tokens.txt'), `sha256:${hash}\n`);
    else await stores.keyed.put(space, hash, { name: '', by: 'ann', at: 1 }, { ifVersion: null });
  }
  await stores.close();
  const start = async () => {
    const { config } = loadProvisionerConfig({ file: join(site, 'provisioner.yaml'), env: {} });
    const app = await createApp(config, silentLogger(), { env: {} });
    onTestFinished(() => app.stop());
  };
  const connection = [
    '--provisioner',
    address,
    ...['cert', 'key', 'ca'].flatMap((name) => [`--tls-${name}`, join(root, 'stayer', `${name}.pem`)]),
  ];
  const asStayer = (...argv: string[]) => run([...argv, ...connection]);
  return { site, file, token, run, read, add, start, asStayer };
}

describe.each(['store', 'file'])('with revocations in the %s', (place) => {
  test('the lists and token verify show them, and operator add and certs renew do not undo them', async () => {
    const { site, token, run, read, add, start, asStayer } = await setUp(place);
    await start();
    expect((await asStayer('operator', 'list', '--site', site)).out).toMatch(/leaver +admin.*revoked/);
    expect((await run(['operator', 'list', '--site', site])).out).toMatch(/leaver +admin.*revoked/);
    expect(
      await asStayer('token', 'verify', join(site, 'provisioning.jwt'), '--key', join(site, 'site.public')),
    ).toMatchObject({ code: 1, err: expect.stringContaining('REVOKED') });

    expect(await add('leaver')).toMatchObject({
      code: 0,
      err: expect.stringContaining('leaver was revoked'),
    });
    expect(await add('stayer')).toMatchObject({ code: 0, err: '' });
    expect([read('../leaver/cert.pem'), read('../stayer/cert.pem')].map(isAdmin)).toEqual([false, true]);

    const operator = read('certs/operator.pem');
    expect(await run(['certs', 'renew', site], inYears(6))).toMatchObject({
      code: 0,
      // The site's own operator is revoked, so the command cannot report the viewer's renewal.
      err: expect.stringMatching(/^warning: the audit trail lacks .* has been revoked.*\n$/),
      out: expect.stringMatching(/^renewed .*viewer.pem$/m),
    });
    expect([read('certs/operator.pem'), read('provisioning.jwt')]).toEqual([operator, token]);
  });

  test.each(['init', 'certs dev'])(
    "%s --force does not renew the site's admin as an admin",
    { tags: 'extended' },
    async (command) => {
      const { site, token, run, read, start } = await setUp(place);
      await start();
      const argv =
        command === 'init' ? ['init', site, '--host', '127.0.0.1'] : ['certs', 'dev', join(site, 'certs')];
      const { code, err } = await run([...argv, '--force']);
      expect([code, isAdmin(read('certs/operator.pem'))]).toEqual([0, false]);
      expect(err).toContain('operator.pem was revoked');
      expect(err.includes('provisioning.jwt was revoked')).toBe(command === 'init');
      expect(read('provisioning.jwt')).toBe(token);
    },
  );

  test('ca rotate renews neither the admin role nor the token, and does not advise adding the leaver', async () => {
    const { site, token, read, start, asStayer } = await setUp(place);
    await beginSwitch(site);
    writeFileSync(join(site, '../stayer/ca.pem'), read('certs/ca.pem'));
    await start();
    const { out, err } = await asStayer('ca', 'rotate', '--site', site, '--yes');
    expect(out).toContain('those who keep access: stayer.');
    expect(err).toContain('provisioning.jwt: It is revoked');
    expect([isAdmin(read('certs/operator.pem')), read('provisioning.jwt')]).toEqual([false, token]);
  });

  test('certs renew repairs an expired site, and does not renew the token', {
    tags: 'extended',
  }, async () => {
    const { site, token, run, read } = await setUp(place);
    if (place === 'file') rmSync(join(site, 'data'), { recursive: true });
    expect(await run(['certs', 'renew', site], inYears(11))).toMatchObject({
      code: 0,
      err: place === 'store' ? '' : expect.stringContaining('it is missing or empty'),
    });
    expect(read('provisioning.jwt')).toBe(token);
  });

  test('a restore that reissues certificates renews neither the admin role nor the token', {
    tags: 'extended',
  }, async () => {
    const { site, file, token, run, read } = await setUp(place);
    await run(['backup', file, '--site', site]);
    const rotation = await createRotation(site, ['site'], undefined, new Date());
    for (const step of ['add', 'switch'] as const)
      for (const { path, text } of missingWrites(site, { ...rotation, step })) writeFileSync(path, text);
    await saveRotation({ ...rotation, step: 'switch', written: true });
    writeFileSync(join(site, 'certs/viewer.pem'), 'damaged');
    expect(await run(['restore', file, site, '--force'])).toMatchObject({
      code: 0,
      err: expect.stringContaining('operator.pem was revoked'),
    });
    expect([isAdmin(read('certs/operator.pem')), read('provisioning.jwt')]).toEqual([false, token]);
  });
});

test('token list shows an issued token that the file revokes', async () => {
  const { site, start, asStayer } = await setUp('file');
  await start();
  const userData = join(site, '../user-data');
  expect(await asStayer('user-data', '--output', userData)).toMatchObject({ code: 0 });
  await asStayer('token', 'revoke', userData, '--revoked-tokens', join(site, 'revoked-tokens.txt'));
  await expect
    .poll(async () => (await asStayer('token', 'list')).out, { timeout: 30_000 })
    .toMatch(/ revoked .*in revoked_tokens/);
});
