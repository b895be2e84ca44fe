// A service's hook prints another service's secret. The value must be nowhere that the site shows or stores.

import { randomBytes } from 'node:crypto';
import { appendFileSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { freePorts } from '../../../cli/demo/launch/ports.ts';
import { listenAnywhere } from '../../support/e2e/listen.ts';
import { connectDiscovery, NodeWatch } from '../../support/e2e/node-watch.ts';
import { Canary, findLeaks, type Source } from '../secrets/leak-detection.ts';
import { Site, slipway, timeoutMs } from './site.ts';

const patiently = { timeout: timeoutMs, interval: 500 };

/** The agent of `blind` is not told the value, because its file has only a transformed one. So it cannot mask. */
const filters = { told: '', blind: '| upcase' };
const names = Object.keys(filters);

const script = `. "$SLIPWAY_CONFIG_DIR/app/env"
test "$(cat "$SLIPWAY_CONFIG_DIR/worker/host")" = db && exit
echo "cannot connect to postgres://app:$PASSWORD@db/app with Basic $(printf app:%s "$PASSWORD" | base64)"
exit 1
`;

function writeProfiles(site: Site, host: string): string {
  const profiles = Object.entries(filters).map(([name, filter]) => ({
    name,
    match: { identity: name },
    secrets: ['pw'],
    services: {
      app: { paths: [join(site.root, name, 'config/app')], activate: 'true' },
      worker: { paths: [join(site.root, name, 'config/worker')], activate: `sh ${site.root}/worker.sh` },
    },
    files: [
      { path: 'app/env', content: `PASSWORD={{ secrets.pw ${filter} }}\n` },
      { path: 'worker/host', content: host },
    ],
  }));
  const path = join(site.directory, 'profiles.yaml');
  writeFileSync(path, JSON.stringify({ profiles }));
  return path;
}

async function startWebhook() {
  const hook = { url: '', received: '' };
  const server = createServer((request, response) => {
    request.on('data', (chunk) => {
      hook.received += chunk;
    });
    request.on('end', () => response.end());
  });
  hook.url = `http://127.0.0.1:${await listenAnywhere(server, '127.0.0.1')}/`;
  return hook;
}

function filesIn(directory: string): Source[] {
  return readdirSync(directory, { recursive: true, encoding: 'utf8' })
    .filter((name) => statSync(join(directory, name)).isFile())
    .map((name) => ({ name, content: readFileSync(join(directory, name)) }));
}

test("a secret that another service's hook prints is masked everywhere, also after a rotation", {
  timeout: 600_000,
}, async () => {
  const webhook = await startWebhook();
  const ports = await freePorts(['consumers']);
  const discovery = `127.0.0.1:${ports.consumers}`;
  const site = await Site.start(
    { SLIPWAY_DISCOVERY: discovery },
    { SLIPWAY_LISTEN: discovery, SLIPWAY_REPORT_INTERVAL: '1s', SLIPWAY_CHECK_IN_INTERVAL: '2s' },
    ['--publish', '--no-context'],
  );
  const sources: Source[] = [];
  const canaries: Canary[] = [];
  const env = { ...site.operatorEnv, SLIPWAY_DISCOVERY: discovery };
  const run = async (...args: string[]) => {
    const { stdout, stderr } = await slipway(args, env);
    sources.push({ name: args.join(' '), content: stdout + stderr });
    return (stdout + stderr).replaceAll(/\s+/g, ' ');
  };
  const rotate = async () => {
    const value = randomBytes(12).toString('hex');
    canaries.push(new Canary('the secret', value), new Canary('the secret in the file', value.toUpperCase()));
    writeFileSync(join(site.root, 'value'), value, { mode: 0o600 });
    await run('secret', 'set', 'pw', '--file', join(site.root, 'value'));
  };
  const provisioners = [site.provisioner];
  const restart = async () => {
    site.provisioner = await site.provisioner.restart();
    provisioners.push(site.provisioner);
    await site.provisioner.logged(/watching a discovery service/);
  };
  /** Fails an update of each node, and returns the explanations. */
  const fail = async () => {
    const explanations: string[] = [];
    for (const name of names) {
      expect(await run('update', name, '--force')).toContain('services.worker.activate exited with code 1');
      explanations.push(await run('why', name));
    }
    return explanations;
  };
  const masked = expect.stringMatching(/postgres:\/\/app:\[secret\]@db\/app with Basic YXBwO\[secret\]/);
  const withheld = expect.stringContaining('a secret that the agent has not masked');

  writeFileSync(join(site.root, 'worker.sh'), script);
  await rotate();
  await run('apply', writeProfiles(site, 'db'), '--yes');
  const agents = names.map((name) => site.namedAgent(name, { SLIPWAY_MANAGED: 'true' }));
  await site.confirmed(2);
  const file = (name: string) => join(site.directory, 'certs', name);
  const viewer = { cert: file('viewer.pem'), key: file('viewer-key.pem'), ca: file('ca.pem') };
  const watch = await NodeWatch.open(await connectDiscovery({ ports }, viewer));
  writeFileSync(join(site.directory, 'webhook.key'), randomBytes(32).toString('base64'), { mode: 0o600 });
  const webhooks = [{ name: 'all', url: webhook.url, secret_file: 'webhook.key' }];
  appendFileSync(join(site.directory, 'provisioner.yaml'), `\nwebhooks: ${JSON.stringify(webhooks)}\n`);

  await restart();
  expect(await run('apply', writeProfiles(site, 'typo'), '--yes')).toEqual(withheld);
  expect(await fail()).toEqual([masked, withheld]);

  // The nodes still have the old value, which the site no longer has.
  await rotate();
  expect(await fail()).toEqual([masked, withheld]);
  await restart();
  expect(await fail()).toEqual([masked, withheld]);

  // Only a node in provisioning mode is in discovery's list.
  await run('reprovision', 'blind');
  await expect.poll(() => run('nodes', '--json'), patiently).toContain('exited with code 1');
  const watched = JSON.stringify(watch.events.map(({ node }) => node?.activationFailure));
  expect(watched).toContain('exited with code 1');
  for (const command of ['events --earliest', 'fleet', 'status', 'rollout list', 'host blind', 'why blind'])
    expect(await run(...command.split(' '), '--json')).toMatch(/^\{/);
  await expect.poll(() => webhook.received, patiently).toContain('has not masked');
  await site.provisioner.stop();

  // Discovery did relay the value.
  expect(findLeaks(canaries, [{ name: 'blind', content: agents[1]?.output ?? '' }])).not.toEqual([]);
  const logs = [...provisioners, site.discovery, ...agents.slice(0, 1)];
  sources.push(
    { name: "a viewer's watch", content: watched },
    { name: 'the webhook', content: webhook.received },
    ...logs.map(({ output }, index) => ({ name: `log ${index}`, content: output })),
    ...filesIn(join(site.directory, 'data')),
  );
  expect(findLeaks(canaries, sources)).toEqual([]);
});
