// Replaces the site's CAs twice, while real agents are switched off and mock nodes are running or off.

import { X509Certificate } from 'node:crypto';
import { appendFileSync, copyFileSync, cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { until } from '../../../cli/demo/launch/until.ts';
import { webProfile } from '../../support/e2e/init-stack.ts';
import { slipway } from '../../support/fakes/fake-terminal.ts';
import { Service, Site, timeoutMs } from './site.ts';

test('nodes that missed two replacements of the site CA recover, and keep their enrolment', async () => {
  const site = await Site.start();
  const path = (name: string) => join(site.directory, name);
  const image = (name: string) => join(site.root, 'image', name);
  for (const name of ['provisioning.jwt', 'certs/ca.pem']) cpSync(path(name), image(name));
  writeFileSync(
    path('profiles.yaml'),
    JSON.stringify({ profiles: [{ ...webProfile, match: { identity: 'mock-*' } }] }),
  );
  await site.provisioner.logged(/profiles_reloaded/);
  const cli = (...args: string[]) => slipway(args, { env: site.operatorEnv });
  const run = async (...args: string[]) => {
    const { code, out, err } = await cli(...args);
    expect(code, out + err).toBe(0);
  };
  const upToDate = (match: string) =>
    until(async () => (await cli('ca', 'status', '--site', site.directory, '--match', match)).code === 0, {
      what: `ca status of ${match}`,
      timeoutMs,
      everyMs: 300,
    });
  const agent = (name: string, settings = {}) =>
    site.namedAgent(name, { SLIPWAY_JWT_FILE: image('provisioning.jwt'), ...settings });
  const mock = (name: string, token: string, nodes: number) =>
    new Service(
      [
        ...[
          'mock-node',
          '--node-key',
          '--call-home-keep-open',
          '--discovery',
          site.nodes,
          '--jwt-file',
          token,
        ],
        ...['--identity', name, '--nodes', String(nodes), '--dir', join(site.root, 'mocks')],
      ],
      {},
    );
  const startAbsent = () => [
    agent('pinned'),
    agent('dialled', { SLIPWAY_CALL_HOME: 'false', SLIPWAY_CA: image('certs/ca.pem') }),
    agent('new-token', { SLIPWAY_JWT_FILE: path('provisioning.jwt') }),
    mock('mock-off', image('provisioning.jwt'), 1),
  ];
  const absent = startAbsent();
  mock('mock-on', path('provisioning.jwt'), 2);
  await site.confirmed(6);
  await Promise.all(absent.map((each) => each.stop()));

  const trust = async () => {
    await run(
      'ca',
      'trust',
      path('certs/ca.pem'),
      '--key',
      path('certs/ca-key.pem'),
      '--site',
      site.directory,
    );
    await upToDate('mock-on*');
  };
  for (const next of ['second', 'third'].map((name) => join(site.root, name))) {
    await run('ca', 'create', next);
    appendFileSync(path('certs/ca.pem'), readFileSync(join(next, 'ca.pem')));
    await trust();
    copyFileSync(join(next, 'ca-key.pem'), path('certs/ca-key.pem'));
    await run('certs', 'dev', path('certs'), '--force');
    copyFileSync(join(next, 'ca.pem'), path('certs/ca.pem'));
    for (const name of ['node-ca.pem', 'node-ca-key.pem', 'ssh-ca-key.pem'])
      copyFileSync(join(next, name), path(name));
    await trust();
  }
  await run(
    ...[
      'token',
      'provisioning',
      path('provisioning.jwt'),
      '--force',
      '--default',
      '--ca',
      path('certs/ca.pem'),
    ],
    ...['--signing-key', path('site.seed'), '--secret-file', path('provisioning.secret')],
  );

  const returned = [...startAbsent(), agent('old-image')];
  await Promise.all(returned.map((each) => each.logged(/ca_statement_accepted.*"statement":4/)));
  await site.confirmed(7);
  await upToDate('*');
  await run('restart', 'dialled', '--yes');
  for (const name of ['mock-off', 'mock-on-00002']) {
    const read = (file: string) =>
      readFileSync(join(site.root, 'mocks', name, 'helper-files/etc', file), 'utf8');
    const ssh = read('ssh/ssh_host_ed25519_key-cert.pub');
    await run('update', name);
    const { publicKey } = new X509Certificate(readFileSync(path('node-ca.pem')));
    expect(new X509Certificate(read('nginx/tls/cert.pem')).verify(publicKey)).toBe(true);
    expect(read('ssh/ssh_host_ed25519_key-cert.pub')).not.toBe(ssh);
  }
  expect(site.provisioner.output.match(/node came up with its configuration/g)).toHaveLength(7);
}, 400_000);
