// Adds operators to running services, and revokes them.

import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { withDiscovery } from '../../../cli/connection/connect.ts';
import { WatchNodesRequest } from '../../../shared/gen/slipway/discovery/v1/discovery.ts';
import { operate } from '../../support/e2e/fleet-command.ts';
import { nodeName, productionSite } from '../../support/e2e/production-site.ts';
import { prepareStack } from '../../support/e2e/workspace.ts';
import { slipway, testFolder } from '../../support/fakes/fake-terminal.ts';

test('a revoked operator loses its streams and calls on both services, also after restarts', async () => {
  const stack = await prepareStack({ nodes: 1 });
  await Promise.all([stack.start('discovery'), stack.start('provisioner')]);
  const env = { HOME: testFolder() };
  const [site, file] = [['--site', stack.directory], join(env.HOME, 'access.json')];
  const flags = [
    '--key',
    `${stack.trust?.certificates}/ca-key.pem`,
    '--provisioner',
    `127.0.0.1:${stack.ports.provisioner}`,
  ];
  expect(
    await operate(stack, ['operator', 'add', 'ops-2', ...site, ...flags, '--output', file]),
  ).toMatchObject({ code: 0 });
  const colleague = async (...argv: string[]) => (await slipway(argv, { env })).code;
  expect([await colleague('context', 'import', file), await colleague('pause')]).toEqual([0, 0]);

  const [onOut, onNodes, stop] = [vi.fn(), vi.fn(), new AbortController()];
  onTestFinished(() => stop.abort());
  const events = slipway(['events', '--earliest', '--follow'], { env, onOut, stop: stop.signal });
  const nodes = withDiscovery({ timeout: 30_000 }, { env, err: () => {} }, async ({ transport, client }) => {
    const stream = await transport.stream(transport.address, client.watchNodes, WatchNodesRequest.create(), {
      timeoutMs: 30_000,
    });
    await stream.forEach(onNodes);
  }).catch((error: unknown) => error);
  for (const each of [onOut, onNodes]) await vi.waitFor(() => expect(each).toHaveBeenCalled(), 30_000);
  // On a busy machine, discovery may confirm too late for the first attempt.
  const revoke = async () => (await operate(stack, ['operator', 'revoke', 'ops-2', ...site])).code;
  await expect.poll(revoke, { timeout: 30_000 }).toBe(0);
  expect(await events).toMatchObject({ code: 5, err: expect.stringContaining('revoked') });
  expect(await nodes).toMatchObject({ code: 16 });
  expect((await operate(stack, ['events', '--earliest', '--audit'])).out).toContain(
    'ops-2 revoked by operator',
  );

  await stack.endAll();
  await stack.start('discovery');
  expect(await colleague('nodes')).toBe(5);
  writeFileSync(join(stack.directory, 'revoked-tokens.txt'), '');
  await expect.poll(() => colleague('nodes'), { timeout: 30_000, interval: 500 }).toBe(0);
  await stack.start('provisioner');
  expect(await colleague('resume')).toBe(5);
  await expect.poll(() => colleague('nodes'), { timeout: 30_000, interval: 500 }).toBe(5);
}, 180_000);

test('an admin with only an access file removes a colleague and a node, and follows the printed steps', async () => {
  const site = await productionSite();
  const { ok, hasProblems, shows, boot } = site;
  site.start();
  await hasProblems(['ENROLMENT_CLOSED', 'NO_REVISION']);
  await ok('identity', 'open', '--yes');
  mkdirSync(join(site.site, 'secrets/wg'), { recursive: true });
  writeFileSync(join(site.site, 'secrets/wg', nodeName), 'own value', { mode: 0o600 });
  const profile = {
    name: 'web',
    match: { identity: 'web.*' },
    certificate: { directory: 'tls' },
    secrets: ['wg'],
  };
  const files = [{ path: 'wg.key', content: '{{ secrets.wg }}' }];
  writeFileSync(join(site.site, 'profiles.yaml'), JSON.stringify({ profiles: [{ ...profile, files }] }));
  await site.apply();
  const laptop = async (name: string) => {
    const env = { HOME: testFolder() };
    const file = join(env.HOME, 'access.json');
    await ok('operator', 'add', name, '--admin', '--output', file);
    await slipway(['context', 'import', file], { env });
    return (...argv: string[]) => slipway(argv, { env });
  };
  const stayer = await laptop('stayer');
  const leaver = await laptop('leaver');
  const unusedRenewal = await laptop('leaver');
  boot('web', (await leaver('user-data', '--uses', '3')).out);
  await shows(nodeName, 'fleet', '--state', 'confirmed');

  expect((await stayer('operator', 'list')).out).toMatch(/leaver has 1 live token:\n.* 2 uses left/);
  const retired = await stayer('identity', 'retire', nodeName);
  expect(retired.out).toMatch(/TLS certificate is valid until .*wg\/web\S* in secrets_dir.*2 more machines/s);
  expect(await stayer('identity', 'retire', nodeName)).toEqual(retired);

  // On a busy machine, discovery may confirm too late for the first attempt.
  const revoke = () => stayer('operator', 'revoke', 'leaver', '--yes');
  await expect.poll(async () => (await revoke()).code, { timeout: 30_000 }).toBe(0);
  expect([(await leaver('status')).code, (await unusedRenewal('status')).code]).toEqual([5, 5]);
  const step = /slipway (token revoke .*)/.exec((await revoke()).out)?.[1]?.split(' ') ?? [];
  await expect.poll(async () => (await stayer(...step)).code, { timeout: 30_000 }).toBe(0);
  expect((await revoke()).out).toContain('no live token');
  expect((await stayer('identity', 'retire', nodeName)).out).not.toContain('Its token');
}, 180_000);
