// Backs up a running site with a real agent, destroys it and restores it.

import { appendFileSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { siteToBackUp } from '../support/backup-suite.ts';
import { startService } from '../support/e2e/site-processes.ts';

test('a node renews after its site is restored, while enrolment is closed', {
  timeout: 400_000,
}, async () => {
  const { root, site, file, target, address, run, ok } = await siteToBackUp();
  const shows = (text: string | RegExp, ...argv: string[]) =>
    expect
      .poll(async () => (await run(...argv, '--provisioner', address)).out, {
        timeout: 180_000,
        interval: 500,
      })
      .toMatch(text);
  const profile = { name: 'web', match: { identity: '*' }, certificate: { directory: 'tls' } };
  writeFileSync(join(site, 'profiles.yaml'), JSON.stringify({ profiles: [profile] }));
  for (const name of ['agent.yaml', 'provisioning.jwt'])
    appendFileSync(join(root, name), readFileSync(join(site, name)));
  const services = [startService('provisioner', site), startService('discovery', site)];
  startService('agent', root, { SLIPWAY_IDENTITY: 'web.example.net' });
  await shows('web.example.net', 'fleet', '--state', 'confirmed');
  expect(await ok('backup', file)).toMatch(/1 node record, .* from the provisioner/);
  expect((await run('restore', file, site, '--force')).err).toContain('is running');
  for (const service of services) await service.stop();
  for (const path of [site, join(root, 'config')]) rmSync(path, { recursive: true });

  await ok('restore', file, target);
  // The node asks for a renewal if its certificate is missing.
  rmSync(join(root, 'node/tls/cert.pem'));
  for (const service of ['discovery', 'provisioner']) startService(service, target);
  await shows(/STORE_EXPORTED.*UPDATE_CONFIRMED/s, 'events', '--earliest', '--json');
  expect(readFileSync(join(root, 'node/tls/cert.pem'), 'utf8')).toContain('CERTIFICATE');
  expect(await ok('identity', 'open', '--yes', '--json')).toContain('true');
});
