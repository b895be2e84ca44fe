// Forgets real agents that fall silent, and follows their return. The shortest silence takes 80 s.

import { join } from 'node:path';
import { expect, test } from 'vitest';
import { Site, slipway } from './site.ts';

test('forgets silent agents, enrols those that return with a valid token, and refuses the others', {
  timeout: 600_000,
}, async () => {
  const site = await Site.start(
    { SLIPWAY_HOLD: '1s' },
    { SLIPWAY_REPORT_INTERVAL: '2s', SLIPWAY_CHECK_IN_INTERVAL: '8s' },
  );
  const inSite = (name: string) => join(site.directory, name);
  const tokenFor = async (name: string, ...flags: string[]) => {
    const trust = [
      '--signing-key',
      inSite('site.seed'),
      '--secret-file',
      inSite('provisioning.secret'),
      '--ca',
      inSite('certs/ca.pem'),
    ];
    const file = inSite(`${name}.jwt`);
    const created = await slipway([
      'token',
      'provisioning',
      file,
      ...trust,
      '--default',
      '--ephemeral',
      '1m',
      '--uses',
      '1',
      ...flags,
    ]);
    expect(created.stdout).toContain('forgotten after 1m of silence');
    return { SLIPWAY_JWT_FILE: file };
  };
  const output = async (...args: string[]) => {
    const { stdout, stderr } = await site.operator(...args);
    return (stdout + stderr).replaceAll(/\s+/g, ' ');
  };
  const changed = (name: string, change: string) =>
    new RegExp(`"identity":"${name}".*binding changed: ${change}`);
  const tokens = {
    frozen: await tokenFor('frozen'),
    restarted: await tokenFor('restarted'),
    replaced: await tokenFor('replaced'),
    expired: await tokenFor('expired', '--validity', '75s'),
  };
  const start = (name: keyof typeof tokens) => site.namedAgent(name, tokens[name]);
  const [expired, frozen, restarted, replaced] = [
    start('expired'),
    start('frozen'),
    start('restarted'),
    start('replaced'),
  ];
  site.namedAgent('permanent');
  await site.confirmed(5);
  expect(await output('identity', 'list')).toMatch(/frozen bound \S+ \S+ s ephemeral \(1m\)/);
  expect(await output('why', 'frozen', '--verbose')).toContain('ephemeral (1m)');

  process.kill(frozen.pid, 'SIGSTOP');
  await Promise.all([restarted.stop(), replaced.stop('SIGKILL'), expired.stop()]);
  await expect
    .poll(() => site.provisioner.output.match(/binding changed: FORGOTTEN/g)?.length, {
      timeout: 240_000,
      interval: 1_000,
    })
    .toBe(4);
  expect(await output('events', '--host', 'frozen')).toContain('forgotten after silence');
  expect(await output('fleet')).not.toMatch(/frozen|restarted|replaced|expired/);

  process.kill(frozen.pid, 'SIGCONT');
  start('restarted');
  start('expired');
  site.namedAgent('successor', { SLIPWAY_IDENTITY: 'replaced', ...(await tokenFor('successor')) });
  for (const name of ['frozen', 'restarted']) {
    await site.provisioner.logged(changed(name, 'ENROLLED'), 2);
    await expect.poll(() => output('fleet', '--match', name, '--verbose')).toContain('confirmed');
  }
  await site.provisioner.logged(changed('replaced', 'ENROLLED'), 2);
  await expect
    .poll(() => output('why', 'expired', '--verbose'))
    .toMatch(/KEY_UNKNOWN.*the token expired.*only with a valid token/);
  expect(site.provisioner.output).not.toContain('node_key_unknown');
});
