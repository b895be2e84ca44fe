// A site from `init --production` serves a real agent with a limited token, and without a helper.

import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { MovableClock } from '../../support/movable-clock.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { Site, timeoutMs } from './site.ts';

const patiently = { timeout: timeoutMs, interval: 500 };

test('a machine waits for its profile, and is then provisioned, updated and renewed', {
  timeout: 400_000,
}, async () => {
  const clock = new MovableClock(temporaryDirectory());
  const pace = { SLIPWAY_REPORT_INTERVAL: '1s', SLIPWAY_CHECK_IN_INTERVAL: '2s' };
  const flags = ['--production', '--name', 'east', '--no-context'];
  const site = await Site.start(clock.env, { ...clock.env, ...pace }, flags);
  const path = (name: string) => join(site.directory, name);
  const ok = async (...args: string[]) => {
    const { code, stdout, stderr } = await site.operator(...args);
    expect(code, stdout + stderr).toBe(0);
    return stdout;
  };
  const publish = (content: string) => {
    const certificate = { directory: 'tls', lifetime: '10h' };
    const profile = {
      name: 'web',
      match: { identity: 'web*' },
      certificate,
      files: [{ path: 'role', content }],
    };
    writeFileSync(path('profiles.yaml'), JSON.stringify({ profiles: [profile] }));
    return ok('apply', path('profiles.yaml'), '--yes');
  };
  const delivered = (name: string) => readFileSync(path(`node/${name}`), 'utf8');

  await ok('identity', 'open', '--yes');
  await ok('apply', path('profiles.yaml'), '--yes');
  const userData = parse(await ok('user-data', '--provisioner', site.api));
  writeFileSync(path('node.jwt'), userData.write_files[0].content, { mode: 0o600 });
  await ok('config', 'check', 'agent', path('agent.yaml'));
  site.agent({ ...clock.env, SLIPWAY_IDENTITY: 'web1.example.net' });
  await site.provisioner.logged(/run finished: DEFERRED/);

  await publish('first');
  await site.confirmed();
  expect(delivered('role')).toBe('first');
  expect(existsSync(path('node/server.jwt'))).toBe(false);

  await publish('second');
  await expect.poll(() => delivered('role'), patiently).toBe('second');
  await ok('token', 'list');

  const first = delivered('tls/cert.pem');
  clock.advance(9 * 3_600_000);
  await expect.poll(() => delivered('tls/cert.pem'), patiently).not.toBe(first);
});
