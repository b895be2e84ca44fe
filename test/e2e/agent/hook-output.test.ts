import { randomBytes } from 'node:crypto';
import { readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { status } from '@grpc/grpc-js';
import { expect, test } from 'vitest';
import { freePorts } from '../../../cli/demo/launch/ports.ts';
import { HookOutputServiceService } from '../../../shared/gen/slipway/node/v1/hook_output.ts';
import { Canary, findLeaks, type Source } from '../secrets/leak-detection.ts';
import { callerWith } from './caller.ts';
import { Site, slipway, timeoutMs } from './site.ts';

const wait = { timeout: timeoutMs, interval: 500 };

/** Gives every node a secret, in NAME/config/password. */
function writeProfiles(site: Site, secret: string): void {
  writeFileSync(join(site.newDirectory('site/secrets'), 'password'), secret, { mode: 0o600 });
  const files = [{ path: 'password', content: '{{ secrets.password }}' }];
  const profiles = [{ name: 'all', match: { identity: '*' }, secrets: ['password'], files }];
  writeFileSync(join(site.directory, 'profiles.yaml'), JSON.stringify({ secrets_dir: 'secrets', profiles }));
}

/** While the file NAME/broken exists, the node's hook prints its secret in red, and fails. */
function startAgent(site: Site, name: string, env: Record<string, string>) {
  const home = site.newDirectory(name);
  const hook = `! test -e ${home}/broken || { printf '\\033[31m'; cat ${home}/config/password; false; }`;
  return site.namedAgent(name, { SLIPWAY_HOOKS_ACTIVATE: hook, SLIPWAY_HOOKS_ROLLBACK: 'true', ...env });
}

async function addAdmin(site: Site) {
  const env = { XDG_CONFIG_HOME: site.newDirectory('admin') };
  const file = join(site.root, 'eve.json');
  const add = ['operator', 'add', 'eve', '--admin', '--site', site.directory, '--provisioner', site.api];
  expect(await slipway([...add, '--output', file], env)).toMatchObject({ code: 0 });
  expect(await slipway(['context', 'import', file], env)).toMatchObject({ code: 0 });
  return (...args: string[]) => slipway([...args, '--context', 'eve'], env);
}

test('only an admin fetches withheld output, from managed nodes, and the site keeps none of it', {
  timeout: 600_000,
}, async () => {
  const site = await Site.start();
  const secret = randomBytes(16).toString('hex');
  writeProfiles(site, secret);
  const admin = await addAdmin(site);
  // A plan waits until the provisioner has loaded the edit.
  expect(await admin('plan')).toMatchObject({ code: 0 });
  const { port } = await freePorts(['port']);
  writeFileSync(join(site.newDirectory('dialled'), 'broken'), '');
  const dialled = { SLIPWAY_CALL_HOME: 'false', SLIPWAY_CALL_HOME_KEEP_OPEN: 'false' };
  const agents = [
    startAgent(site, 'calling', { SLIPWAY_MANAGED: 'true' }),
    startAgent(site, 'dialled', { SLIPWAY_MANAGED: 'true', SLIPWAY_LISTEN: `127.0.0.1:${port}`, ...dialled }),
    startAgent(site, 'unmanaged', {}),
  ];
  await site.confirmed(2);
  expect(await admin('hook-output', 'calling')).toEqual({
    code: 0,
    stdout: '',
    stderr: 'calling has withheld no hook output\n',
  });

  // The dialled node has failed its first activation, and is in provisioning mode again.
  const why = async (name: string) => (await admin('why', name)).stdout.replaceAll(/\s+/g, ' ');
  await expect.poll(() => why('dialled'), wait).toContain('"slipway hook-output dialled"');
  const fetchJson = async () => JSON.parse((await admin('hook-output', 'dialled', '--json')).stdout).output;
  await expect.poll(fetchJson, wait).toContain(`\u001b[31m${secret}`);
  rmSync(join(site.root, 'dialled/broken'));

  for (const name of ['calling', 'unmanaged']) writeFileSync(join(site.root, name, 'broken'), '');
  expect(await admin('update', 'calling', '--force')).toMatchObject({ code: 1 });
  expect(await why('calling')).toContain('"slipway hook-output calling"');
  const record = async () => JSON.parse((await admin('fleet', '--match', 'calling', '--json')).stdout);
  const { state, stateSince, update } = (await record()).records[0];
  expect((await admin('hook-output', 'calling')).stdout).toMatch(
    new RegExp(`^\\S+Z hooks.activate exited with code 1\n\\\\u\\{1b\\}\\[31m${secret}\n$`),
  );
  expect((await record()).records[0]).toMatchObject({ state, stateSince, update });

  expect(await admin('update', 'unmanaged', '--force')).toMatchObject({ code: 1 });
  expect(await why('unmanaged')).toMatch(/hook-failures\.log(?!.*hook-output)/);
  expect(await admin('hook-output', 'unmanaged')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('unmanaged is not a managed node'),
  });
  expect(await admin('hook-output', 'nobody')).toMatchObject({ code: 3 });
  expect(await admin('hook-output', 'not a name')).toMatchObject({ code: 2 });
  for (const role of ['operator', 'viewer']) {
    const path = join(site.directory, 'certs', role);
    const denied = await site.operator(
      'hook-output',
      'calling',
      '--tls-cert',
      `${path}.pem`,
      '--tls-key',
      `${path}-key.pem`,
    );
    expect(denied).toMatchObject({ code: 5, stdout: '', stderr: expect.stringContaining('admin') });
  }
  const direct = await callerWith(site, port, join(site.directory, 'certs/operator'));
  expect(await direct(HookOutputServiceService.getHookOutput.path)).toBe(status.PERMISSION_DENIED);

  for (const agent of agents) await agent.stop();
  for (const name of ['calling', 'dialled'])
    expect(await admin('hook-output', name)).toMatchObject({
      code: 4,
      stderr: expect.stringContaining(`${name} is not reachable`),
    });
  const audit = await admin('events', '--earliest', '--audit', '--host', 'calling');
  expect(audit.stdout.match(/HOOK_OUTPUT_REQUEST.*by eve/g)).toHaveLength(3);

  await site.provisioner.stop();
  const logs = [site.provisioner, site.discovery, ...agents];
  const sources: Source[] = logs.map(({ output }) => ({ name: 'a log', content: output }));
  const data = join(site.directory, 'data');
  for (const name of readdirSync(data, { recursive: true, encoding: 'utf8' }))
    if (statSync(join(data, name)).isFile()) sources.push({ name, content: readFileSync(join(data, name)) });
  expect(findLeaks([new Canary('the secret', secret)], sources)).toEqual([]);
});
