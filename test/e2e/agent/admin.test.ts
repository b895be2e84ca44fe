import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { Service, Site, slipway } from './site.ts';

test('no dashboard service runs with an admin, whose revocation ends every right', async () => {
  const site = await Site.start();
  const tokenFile = join(site.root, 'ui.token');
  writeFileSync(tokenFile, 'a token for the tests', { mode: 0o600 });
  const startService = () => new Service(['ui', '--token-file', tokenFile], site.operatorEnv);
  const roles = async () => JSON.parse((await site.operator('status', '--json')).stdout).caller.roles;
  expect(await roles()).toEqual(['operator']);
  const running = startService();
  await running.logged(/serving the dashboard on/);

  // The running service presents the new certificate when it reconnects.
  await slipway(['init', site.directory, '--host', '127.0.0.1', '--force', '--publish', '--no-context']);
  site.provisioner = await site.provisioner.restart();
  await site.provisioner.logged(/watching a discovery service/);
  expect(await roles()).toEqual(['operator', 'admin']);
  const late = startService();
  expect(await late.exited).toBe(5);
  expect(late.output).toContain("cannot run as a service with an admin's certificate");
  expect(await running.exited).toBe(5);
  await new Service(['ui', '--no-open'], site.operatorEnv).logged(/serving the dashboard until/);

  expect(await site.operator('hook-output', 'nobody')).toMatchObject({ code: 3 });
  expect(
    await site.operator('operator', 'revoke', 'operator', '--site', site.directory, '--yes'),
  ).toMatchObject({ code: 0 });
  expect(await site.operator('hook-output', 'nobody')).toMatchObject({ code: 5 });
});
