// Follows "Your own CA" in docs/guides/manage-credentials.md with real agents.

import { appendFileSync, copyFileSync, cpSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { status } from '@grpc/grpc-js';
import { expect, test } from 'vitest';
import { freePorts } from '../../../cli/demo/launch/ports.ts';
import { until } from '../../../cli/demo/launch/until.ts';
import { NodeAgentServiceService } from '../../../shared/gen/slipway/node/v1/node.ts';
import {
  ApplyCaStatementsRequest,
  SiteCaServiceService,
} from '../../../shared/gen/slipway/node/v1/site_ca.ts';
import { slipway } from '../../support/fakes/fake-terminal.ts';
import { callerWith } from './caller.ts';
import { Site, timeoutMs } from './site.ts';

test("a dialled node and a call-home node follow the replacement of the site's CA", async () => {
  const site = await Site.start();
  const path = (name: string) => join(site.directory, name);
  const env = {
    SLIPWAY_PROVISIONER: site.api,
    SLIPWAY_TLS_CERT: path('certs/operator.pem'),
    SLIPWAY_TLS_KEY: path('certs/operator-key.pem'),
    SLIPWAY_TLS_CA: path('certs/ca.pem'),
  };
  // In this process, because starting one for each command would take most of the test's time.
  const run = async (...args: string[]) => {
    const { code, out, err } = await slipway(args, { env });
    expect(code, out + err).toBe(0);
  };
  const caStatus = (...flags: string[]) =>
    slipway(['ca', 'status', '--site', site.directory, ...flags], { env });
  const upToDate = () =>
    until(async () => (await caStatus()).code === 0, { what: 'ca status', timeoutMs, everyMs: 300 });
  const reloaded = (times: number) =>
    Promise.all(
      [site.discovery, site.provisioner].map((service) => service.logged(/"tls_files_reloaded"/, times)),
    );
  const { port } = await freePorts(['port']);
  const start = (name: string, settings = {}) =>
    site.agent({
      SLIPWAY_IDENTITY: name,
      SLIPWAY_STATE_DIR: site.newDirectory(`${name}/state`),
      SLIPWAY_CONFIG_DIR: site.newDirectory(`${name}/config`),
      ...settings,
    });
  const startDialled = () =>
    start('dialled', { SLIPWAY_CALL_HOME: 'false', SLIPWAY_LISTEN: `127.0.0.1:${port}` });
  let dialled = startDialled();
  const home = start('home');
  await site.confirmed(2);
  const [next, old] = [join(site.root, 'next'), join(site.root, 'old')];
  cpSync(path('certs'), old, { recursive: true });
  const trust = (...cas: string[]) =>
    run('ca', 'trust', ...cas, '--key', path('certs/ca-key.pem'), '--site', site.directory);

  await run('ca', 'create', next);
  await trust(path('certs/ca.pem'), join(next, 'ca.pem'));
  appendFileSync(path('certs/ca.pem'), readFileSync(join(next, 'ca.pem')));
  await reloaded(1);
  await upToDate();

  expect((await caStatus('--match', 'typo-*')).code).toBe(3);

  copyFileSync(join(next, 'ca-key.pem'), path('certs/ca-key.pem'));
  await run('certs', 'dev', path('certs'), '--force');
  await reloaded(2);
  const oldProvisioner = await callerWith(site, port, join(old, 'provisioner'));
  const { applyCaStatements } = SiteCaServiceService;
  const junk = Buffer.from(ApplyCaStatementsRequest.encode({ statementsJson: '{}' }).finish());
  expect(await oldProvisioner(applyCaStatements.path, junk)).toBe(status.INVALID_ARGUMENT);
  const operator = await callerWith(site, port, path('certs/operator'));
  expect(await operator(applyCaStatements.path, junk)).toBe(status.PERMISSION_DENIED);

  // The dialled node is off during the drop, and returns with a token for the new CA.
  await dialled.stop();
  await run(
    ...[
      'token',
      'provisioning',
      path('provisioning.jwt'),
      '--force',
      '--default',
      '--ca',
      join(next, 'ca.pem'),
    ],
    ...['--signing-key', path('site.seed'), '--secret-file', path('provisioning.secret')],
  );
  copyFileSync(join(next, 'ca.pem'), path('certs/ca.pem'));
  await trust(path('certs/ca.pem'));
  await home.logged(/ca_statement_accepted/, 2);
  expect(await caStatus()).toMatchObject({
    code: 1,
    out: expect.stringMatching(/^dialled +1 .* has not received it yet$/m),
  });
  dialled = startDialled();
  await upToDate();
  expect(JSON.parse((await caStatus('--json')).out)).toMatchObject({
    statement: 2,
    cas: [{ nodes: 2 }],
    lacking: [],
  });
  expect(home.output.match(/"node_configured"/g)).toHaveLength(1);

  const stolen = await callerWith(site, port, join(old, 'provisioner'));
  for (const { path } of [NodeAgentServiceService.restart, applyCaStatements])
    expect(await stolen(path)).toBe(status.UNAUTHENTICATED);
  await Promise.all(['dialled', 'home'].map((name) => run('restart', name, '--yes')));
  await Promise.all([dialled, home].map((agent) => agent.logged(/"node_configured"/, 2)));
  expect(site.provisioner.output.match(/node came up with its configuration/g)).toHaveLength(2);
});
