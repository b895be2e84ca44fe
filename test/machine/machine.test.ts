// Provisions a Debian machine that has nginx and no Node.js, using the agent packages and the shipped systemd units.
// The tests share the two containers and run in order.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { parse, parseDocument, stringify } from 'yaml';
import { until } from '../../cli/demo/launch/until.ts';
import { projectRoot } from '../../cli/files/project-root.ts';
import { buildPackages } from '../../packaging/agent/archives.ts';
import { inspectRuntime } from '../../packaging/agent/runtime.ts';
import { productVersion } from '../../shared/telemetry/version.ts';
import { Container, docker } from './container.ts';
import type { Plan } from './helper.ts';

const identity = 'web1.slipway.test';
const version = productVersion();
const nextVersion = `${version}.1`;
const siteFile = '/etc/nginx/conf.d/site.conf';
const fetchSite = `curl --noproxy '*' -fsS --cacert /etc/slipway/certs/ca.pem https://${identity}/`;

const network = `slipway-machine-${process.pid}`;
const packages = mkdtempSync(join(tmpdir(), 'slipway-machine-'));
const site = new Container({
  target: 'site',
  network,
  hostname: 'site.slipway.test',
  mounts: [`${projectRoot()}:/opt/slipway`],
});
const node = new Container({
  target: 'node',
  network,
  hostname: identity,
  mounts: [`${packages}:/packages`],
});

beforeAll(async () => {
  await docker('network', 'create', '--internal', network);
  const runtime = inspectRuntime(process.execPath);
  for (const each of [version, nextVersion]) {
    await buildPackages({ runtime, version: each, outputDirectory: packages, compression: 'gzip' });
  }
  await site.start();
  await node.start();
  await startServices();
});

afterEach(async ({ task }) => {
  if (task.result?.state !== 'fail') return;
  for (const container of [site, node]) {
    process.stderr.write(`${await container.run('journalctl --no-pager --lines 40')}\n`);
  }
});

afterAll(async () => {
  rmSync(packages, { recursive: true, force: true });
  await Promise.all([site.remove(), node.remove()]);
  await docker('network', 'rm', network);
});

test('the .deb installs without Node.js or libatomic, and enables the agent without starting it', async () => {
  expect(await node.succeeds('command -v node || command -v nodejs')).toBe(false);
  expect(await node.run('ldconfig --print-cache')).not.toContain('libatomic');
  await node.run(`dpkg --install /packages/slipway-agent_${version}_*.deb`);

  expect(await node.run('slipway-agent --version')).toContain(version);
  expect(await node.run('find /usr/lib/slipway-agent -name "*.node"')).toBe('');
  expect(await agentUnit()).toMatchObject({ UnitFileState: 'enabled', ActiveState: 'inactive' });
});

test('systemd-analyze accepts the units', async () => {
  expect(await site.run('systemd-analyze verify /opt/slipway/deploy/systemd/*.service 2>&1')).toBe('');
});

test('systemd does not restart an agent whose configuration is invalid', async () => {
  await node.run(
    'mkdir /etc/slipway; echo "discovery: 7" >/etc/slipway/agent.yaml; systemctl start slipway-agent',
  );
  await node.waitFor('systemctl is-failed slipway-agent');
  expect(await agentUnit()).toMatchObject({ ExecMainStatus: '2', NRestarts: '0' });
  expect(await node.run('slipway config check agent >/dev/null 2>&1 || echo $?')).toBe('2');
});

test('the node is confirmed only after nginx serves the site with its new certificate', async () => {
  await setPlan({ location: 'if (!-f /run/backend-ready) { return 503; } return 200 "first";' });
  await applyUserData();

  // The files are in place and nginx has restarted, but the check hook keeps failing.
  await node.waitFor(`[ "$(grep -c ' 503 ' /var/log/nginx/access.log)" -ge 3 ]`);
  expect(await countEvents('node-confirmed')).toBe(0);

  await node.run('touch /run/backend-ready');
  await waitForEvents('node-confirmed', 1);
  expect(await site.run(fetchSite)).toBe('first');
  expect(await node.run(`stat -c '%a %U %G' ${siteFile}`)).toBe('640 root www-data');
});

test('the agent commands work on the node', async () => {
  expect(await node.run('slipway agent status --json')).toContain(identity);
  await node.run('slipway config check agent; slipway config check agent /etc/slipway/agent.yaml');
  expect(await node.run('slipway hosts 2>/dev/null || echo $?')).toBe('2');
});

test('a broken nginx file is rolled back, and slipway why names the log that has the error', async () => {
  const workingFile = await node.run(`cat ${siteFile}`);
  await setPlan({ location: 'retrun 200 "second";' });
  await reprovision();
  await waitForEvents('activation-failed', 1);
  // Prevent further retries. On a slow machine one may have started, so poll until it is rolled back too.
  await operator('pause');

  const eventually = (read: () => Promise<string>) => expect.poll(read, { timeout: 30_000 });
  // Others cannot read the helper's file, so output that may quote it stays on the node.
  const log = '/var/lib/slipway-agent/hook-failures.log';
  await eventually(() => operator(`why ${identity}`)).toContain(log);
  expect(await operator(`why ${identity}`)).not.toContain('retrun');
  expect(await node.run(`cat ${log}`)).toContain('unknown directive "retrun"');
  await eventually(() => node.run(`cat ${siteFile}`)).toBe(workingFile);
  await eventually(() => site.run(fetchSite)).toBe('first');
  expect(await countEvents('node-confirmed')).toBe(1);
});

test('the node is confirmed after the helper is fixed', async () => {
  await setPlan({ location: 'return 200 "second";' });
  await operator('resume');
  await waitForEvents('node-confirmed', 2);
  expect(await site.run(fetchSite)).toBe('second');
});

test('the upgrade hook installs a newer .deb, and systemd then starts the new agent', async () => {
  await setPlan({ location: 'return 200 "third";', upgrade: nextVersion });
  await reprovision();
  await waitForEvents('node-confirmed', 3);

  expect(await node.run('slipway-agent --version')).toContain(nextVersion);
  // A restart by the maintainer scripts would reset this counter.
  expect(await agentUnit()).toMatchObject({ ActiveState: 'active', NRestarts: '1' });
  expect(await site.run(fetchSite)).toBe('third');
});

test('the agent waits for cloud-init, whose user data can install and start it', async () => {
  // The unit has the ordering of the real one.
  await node.writeFile(
    '/etc/systemd/system/cloud-final.service',
    `[Unit]
After=multi-user.target
[Service]
Type=oneshot
ExecStart=sh -ec 'dpkg --install /packages/slipway-agent_${nextVersion}_*.deb; systemctl restart slipway-agent'
ExecStart=sh -c 'touch /run/started; until [ -e /run/finish ]; do sleep 0.1; done'
`,
  );
  await node.run('systemctl daemon-reload; systemctl start --no-block cloud-final');
  await node.waitFor(`[ -e /run/started ] &&
    journalctl _PID="$(systemctl show --value --property MainPID slipway-agent)" | grep -q 'for cloud-init'`);
  expect(JSON.parse(await node.run('slipway agent status --json')).running).toBe(false);
  await node.run('touch /run/finish');
  await node.waitFor(`slipway agent status | grep -q 'Agent: *running'`);
});

test('a unit that the network waits for can install the package', async () => {
  await node.writeFile(
    '/etc/systemd/system/early.service',
    `[Unit]
Before=network-online.target
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=sh -c 'dpkg --install /packages/slipway-agent_${nextVersion}_*.deb'
`,
  );
  await node.run('systemctl daemon-reload; systemctl stop slipway-agent network-online.target');
  await node.run('timeout 100 systemctl start early');
  await node.waitFor('systemctl is-active slipway-agent');
});

test('systemd does not restart the agent after a Shutdown call', async () => {
  await setPlan({ location: '', shutdown: true });
  await reprovision();
  await node.waitFor('! systemctl is-active slipway-agent');
  // A unit that is waiting for its restart has the substate auto-restart.
  expect(await agentUnit()).toMatchObject({ SubState: 'dead', Result: 'success', ExecMainStatus: '0' });
});

test('reinstalling starts a configured agent, and purging deletes only its token and state', async () => {
  await operator('pause');
  await node.run(`dpkg --install /packages/slipway-agent_${nextVersion}_*.deb`);
  expect(await agentUnit()).toMatchObject({ ActiveState: 'active' });

  await node.run('cp -p /etc/slipway/provisioning.jwt /root/ && dpkg --purge slipway-agent');
  expect(await node.run('find /etc/slipway /var/lib -name provisioning.jwt -o -name "slipway-agent*"')).toBe(
    '',
  );
  expect(await agentUnit()).toMatchObject({ ActiveState: 'inactive' });
  expect(await node.run('find /usr /etc/systemd -name "slipway*"')).toBe('');
  await node.run('systemctl restart nginx');
  expect(await site.run(fetchSite)).toBe('third');
});

test('the agent from the .tar.gz provisions the node', async () => {
  await setPlan({ location: 'return 200 "fourth";' });
  // Purging deleted the node key, so the machine enrols with a new one.
  await operator(`identity allow-rebind ${identity} --for 1h`);
  await node.run(`tar -xzf /packages/slipway-agent-${version}-linux-*.tar.gz -C /usr/local
    cp -p /root/provisioning.jwt /etc/slipway/
    systemctl enable --now slipway-agent`);
  await operator('resume');
  await operator(`release ${identity}`);
  await waitForEvents('node-confirmed', 4);
  expect(await site.run(fetchSite)).toBe('fourth');
});

/** Starts a trial under systemd, and lets a helper issue X.509 certificates to nodes. */
async function startServices(): Promise<void> {
  expect(await site.run('slipway init /etc/slipway --host 127.0.0.1 --systemd')).not.toContain(
    'identity open',
  );
  // The node uses a trial's unlimited token, and --force keeps a trial that already serves the network.
  await site.run(
    `sed -i 's/^node_discovery: .*/node_discovery: site.slipway.test:7410/' /etc/slipway/provisioner.yaml`,
  );
  await site.run('slipway init /etc/slipway --host site.slipway.test --systemd --force');
  const config = parseDocument(await site.run('cat /etc/slipway/provisioner.yaml'));
  config.set('features', { jwt: true, pki: true, files: true, upgrades: true });
  config.set('upgrades_repository', '/packages');
  config.set('helper', 'node /opt/slipway/test/machine/helper.ts');
  config.delete('jwt_signing_key');
  await site.writeFile('/etc/slipway/provisioner.yaml', String(config));
  await site.run(`chown slipway-provisioner /etc/slipway/certs/ca-key.pem
    systemctl restart slipway-provisioner`);
  await site.waitFor(`curl --noproxy '*' -fs http://127.0.0.1:7421/readyz`);
}

/** Does what cloud-init would do with the site's user data, after adding the nginx hooks. */
async function applyUserData(): Promise<void> {
  const userData = parse(await site.run('cat /etc/slipway/cloud-init.yaml'));
  const nginxSettings = stringify({
    allowed_paths: ['/etc/nginx/conf.d'],
    hooks: {
      activate: 'nginx -t && systemctl restart nginx',
      check: `curl --noproxy '*' -fsS --cacert /etc/slipway/node/ssl/ca.pem https://${identity}/`,
      rollback: 'systemctl restart nginx',
      upgrade: 'dpkg --install "$SLIPWAY_UPGRADE_REPOSITORY/slipway-agent_$SLIPWAY_UPGRADE_VERSION"_*.deb',
    },
  });
  for (const { path, content, permissions } of userData.write_files) {
    await node.writeFile(path, path.endsWith('agent.yaml') ? content + nginxSettings : content);
    await node.run(`chmod ${permissions} ${path}`);
  }
  for (const command of userData.runcmd) await node.run(command.join(' '));
}

function setPlan(plan: Plan): Promise<void> {
  return site.writeFile('/etc/slipway/plan.json', JSON.stringify(plan));
}

function operator(command: string): Promise<string> {
  return site.run(
    `cd /etc/slipway/certs; slipway ${command} --tls-cert operator.pem --tls-key operator-key.pem --tls-ca ca.pem`,
  );
}

/** Retries while the node is unreachable, because an agent that has just started has not called home yet. */
async function reprovision(): Promise<void> {
  const retryIfUnreachable = (error: Error) =>
    error.message.includes('calls home and is not reachable') ? undefined : Promise.reject(error);
  await until(() => operator(`reprovision ${identity}`).catch(retryIfUnreachable), {
    what: `the stream of ${identity}`,
    timeoutMs: 60_000,
    everyMs: 500,
  });
}

async function countEvents(type: string): Promise<number> {
  return JSON.parse(await operator(`events --earliest --json --host ${identity} --type ${type}`)).events
    .length;
}

async function waitForEvents(type: string, count: number): Promise<void> {
  await until(async () => (await countEvents(type)) >= count, {
    what: `${count} ${type} events`,
    timeoutMs: 120_000,
    everyMs: 500,
  });
}

async function agentUnit(): Promise<Record<string, string>> {
  const properties = 'ActiveState,SubState,UnitFileState,Result,ExecMainStatus,NRestarts';
  const output = await node.run(`systemctl show slipway-agent --property ${properties}`);
  return Object.fromEntries(output.split('\n').map((line) => line.split('=')));
}
