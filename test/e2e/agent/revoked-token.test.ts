// Revokes the token of real agents before and after their first configuration.

import { join } from 'node:path';
import { expect, test } from 'vitest';
import { slipway } from '../../support/fakes/fake-terminal.ts';
import { Site } from './site.ts';

test('a revocation stops an enrolled node until it is approved, and spares a configured one', {
  timeout: 300_000,
}, async () => {
  const site = await Site.start();
  const run = (...args: string[]) => slipway(args, { env: site.operatorEnv });
  site.namedAgent('configured');
  await site.confirmed();
  site.reply({ defer: true, msg: 'not in the inventory' });
  site.namedAgent('waiting');
  await site.provisioner.logged(/not in the inventory/);

  await run(
    'token',
    'revoke',
    join(site.directory, 'provisioning.jwt'),
    '--revoked-tokens',
    join(site.directory, 'revoked-tokens.txt'),
  );
  site.provisioner = await site.provisioner.restart();
  site.reply({ configuration: { role: 'web' } });
  await site.provisioner.logged(/"waiting".*TOKEN_REVOKED/);
  expect(await run('reprovision', 'configured')).toMatchObject({ code: 0 });
  await site.confirmed();
  expect(await run('identity', 'approve', 'waiting')).toMatchObject({ code: 1 });

  const { bindings } = JSON.parse((await run('identity', 'list', '--match', 'waiting', '--json')).out);
  expect((await run('identity', 'approve', 'waiting', bindings[0].nodeKey)).out).toContain(
    'Its token is revoked',
  );
  await site.confirmed(2);
});
