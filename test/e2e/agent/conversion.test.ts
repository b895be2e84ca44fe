// Converts a trial with a real agent to a production site.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { snapshot } from '../../support/directory-snapshot.ts';
import { Site, slipway, timeoutMs } from './site.ts';

const patiently = { timeout: timeoutMs, interval: 500 };

test('a conversion waits until the node is bound, and the node outlives the revoked token', {
  timeout: 400_000,
}, async () => {
  const pace = { SLIPWAY_REPORT_INTERVAL: '1s', SLIPWAY_CHECK_IN_INTERVAL: '2s' };
  const site = await Site.start({}, pace);
  const path = (name: string) => join(site.directory, name);
  const convert = () =>
    slipway(['init', site.directory, '--host', '127.0.0.1', '--force', '--production', '--yes'], {
      SLIPWAY_PROVISIONER: site.api,
    });
  const settings = readFileSync(path('provisioner.yaml'), 'utf8');
  const restartWith = async (nodeKeys: string) => {
    writeFileSync(path('provisioner.yaml'), `${settings}node_keys: ${nodeKeys}\n`);
    await restartProvisioner();
  };
  const restartProvisioner = async () => {
    site.provisioner = await site.provisioner.restart();
    await site.provisioner.logged(/watching a discovery service/);
  };
  await restartWith('off');
  let agent = site.namedAgent('n1');
  await site.confirmed();

  const before = snapshot(path('certs'));
  const refused = await convert();
  expect(refused).toMatchObject({ code: 1, stderr: expect.stringMatching(/\(n1\).*node_keys to optional/s) });
  expect(snapshot(path('certs'))).toEqual(before);

  await restartWith('optional');
  agent = await agent.restart();
  await expect.poll(async () => (await site.operator('identity', 'list')).stdout, patiently).toContain('n1');
  const token = join(site.root, 'image.jwt');
  writeFileSync(token, readFileSync(path('provisioning.jwt')), { mode: 0o600 });
  const converted = await convert();
  expect(converted.code, converted.stderr).toBe(0);

  await agent.stop();
  await restartProvisioner();
  const profile = { name: 'all', match: { identity: '*' }, files: [{ path: 'role', content: 'converted' }] };
  writeFileSync(path('profiles.yaml'), JSON.stringify({ profiles: [profile] }));
  site.namedAgent('n1', { SLIPWAY_JWT_FILE: token });
  const published = await site.operator('apply', path('profiles.yaml'), '--yes', '--match', 'n1');
  expect(published.code, published.stdout + published.stderr).toBe(0);
  await expect
    .poll(() => readFileSync(join(site.root, 'n1/config/role'), 'utf8'), patiently)
    .toBe('converted');

  site.namedAgent('n2', { SLIPWAY_JWT_FILE: token });
  await site.discovery.logged(/"reports_refused".*"TOKEN_REVOKED"/);
});
