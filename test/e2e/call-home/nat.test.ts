import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { Nat, natAddresses, whyNoNat } from '../../support/e2e/nat.ts';
import { initNetworkedTrial } from '../../support/networked-trial.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { Service, slipway } from '../agent/site.ts';

test('an agent behind a NAT that drops inbound connections is confirmed and reprovisioned', async ({
  skip,
}) => {
  const obstacle = whyNoNat();
  if (obstacle !== undefined) skip(obstacle);
  const nat = new Nat();
  const site = join(temporaryDirectory(), 'site');
  await initNetworkedTrial(site, natAddresses.site);
  const run = (name: string, role: 'site' | 'node', env = {}) =>
    new Service([name, '--config', join(site, `${name}.yaml`)], env, nat.enter(role));
  const operator = (...args: string[]) =>
    slipway(
      args,
      {
        SLIPWAY_PROVISIONER: '127.0.0.1:7420',
        SLIPWAY_TLS_CERT: join(site, 'certs/operator.pem'),
        SLIPWAY_TLS_KEY: join(site, 'certs/operator-key.pem'),
        SLIPWAY_TLS_CA: join(site, 'certs/ca.pem'),
      },
      nat.enter('site'),
    );
  await run('discovery', 'site').logged(/"started"/);
  const provisioner = run('provisioner', 'site', {
    SLIPWAY_RESTART_SPLAY: '0s',
    SLIPWAY_IDENTIFY_TIMEOUT: '5s',
  });

  // The control: a node that only listens cannot be provisioned in this network.
  const listening = run('agent', 'node', {
    SLIPWAY_IDENTITY: 'n0',
    SLIPWAY_CALL_HOME: 'false',
    SLIPWAY_STATE_DIR: join(site, 'n0-state'),
  });
  await provisioner.logged(/"run_finished".*"UNREACHABLE"/);
  expect(await listening.stop()).toBe(0);

  run('agent', 'node', { SLIPWAY_IDENTITY: 'n1' });
  await provisioner.logged(/"node_confirmed"/);
  expect(readFileSync(join(site, 'node/hello.txt'), 'utf8')).toContain('n1');
  expect(nat.run('node', 'ss --no-header --listening --tcp --udp')).toBe('');
  const { host } = JSON.parse((await operator('host', 'n1', '--json')).stdout);
  expect(host).toMatchObject({ address: `${natAddresses.router}:0`, callHome: true });
  expect((await operator('why', 'n1', '--verbose')).stdout).toMatch(/route\s+call-home/);

  expect(await operator('reprovision', 'n1')).toMatchObject({ code: 0 });
  await provisioner.logged(/"node_confirmed"/, 2);
});
