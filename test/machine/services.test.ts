// Applies changes that fail on a machine with systemd, and asks the daemons what they serve after the undo.
// The machine runs both the site and the agent from the checkout. The hooks are those of the manual.

import { beforeAll, beforeEach, expect, test } from 'vitest';
import { parse, stringify } from 'yaml';
import { get, useDaemons, usedPort } from './daemons.ts';
import { apiUnit, type ProfileFile, recommended, type Service } from './recommended.ts';

const identity = 'web-1.slipway.test';
const machine = useDaemons('services');

const ports = { nginx: 8000, app: 8080, api: 8081 };
type Daemon = keyof typeof ports;

/** Returns the file that makes a daemon serve a text on a port. */
function fileOf(daemon: Daemon, text: string, port = ports[daemon]): ProfileFile {
  switch (daemon) {
    case 'nginx':
      return {
        path: '/etc/nginx/conf.d/site.conf',
        content: `server { listen ${port}; return 200 ${text}; }`,
      };
    case 'app':
      return { path: '/etc/app/app.env', content: `PORT=${port}\nTEXT=${text}\n` };
    case 'api':
      return apiUnit(`PORT=${port} TEXT=${text}`);
  }
}

/** Publishes a profile with a file for each daemon, in the given order. Returns the output with the exit code. */
async function apply(
  files: Partial<Record<Daemon, ProfileFile>>,
  services: Record<string, Service> = {},
): Promise<string> {
  const profile = {
    name: 'web',
    match: { identity },
    services: Object.fromEntries(
      Object.keys(files).map((name) => [name, services[name] ?? recommended(name)]),
    ),
    files: [{ path: 'role', content: 'web' }, ...Object.values(files)],
  };
  await machine.writeFile('/root/profiles.yaml', stringify({ profiles: [profile] }));
  return machine.run(
    'slipway apply /root --yes --undo-on-failure 2>&1 && echo "exit code 0" || echo "exit code $?"',
  );
}

/** Expects that a change failed in a hook, and that the site calls the node well after the undo. */
async function expectUndone(output: string, hook: string): Promise<void> {
  expect(output).toMatch(/ACTIVATION_FAILED.*exit code 1$/s);
  expect(output).toContain(`services.${hook}`);
  await machine.waitFor(`slipway why ${identity} | grep -q "is well"`);
  expect(output).toMatch(/Change \w+ undoes change/);
  expect(await machine.run('slipway status')).toMatch(/^Site default is well.*1 node: 1 well/s);
}

/** Returns what systemd says about each daemon, and what the daemon answers. */
async function observe(): Promise<Record<string, string>> {
  const states = Object.entries(ports).map(async ([daemon, port]) => [
    daemon,
    await machine.run(`echo "$(systemctl is-active ${daemon}), $(${get(port)} || echo no answer)"`),
  ]);
  return Object.fromEntries(await Promise.all(states));
}

const stopped = 'inactive, no answer';

/** Configures and starts a daemon as the machine's owner would have, without Slipway. */
async function startOriginal(daemon: Daemon): Promise<void> {
  const { path, content } = fileOf(daemon, 'original');
  await machine.run(`mkdir -p $(dirname ${path})`);
  await machine.writeFile(path, content);
  await machine.run(`systemctl restart ${daemon}`);
  await machine.waitFor(get(ports[daemon]));
}

beforeAll(async () => {
  await machine.run('slipway init /etc/slipway --host localhost --production --systemd');
  expect(await apply({})).toMatch(/exit code 0$/);
  const userData = parse(await machine.run(`slipway user-data --name ${identity} --managed`));
  const [token, settings] = userData.write_files;
  // The site has /etc/slipway. The timeout limits how long a failing check is repeated.
  const ownSettings = { jwt_file: '/root/node.jwt', config_dir: '/etc/node', hooks: { timeout: '20s' } };
  await machine.writeFile('/root/node.jwt', token.content);
  await machine.writeFile('/root/agent.yaml', settings.content + stringify(ownSettings));
  await machine.run(`chmod 600 /root/node.jwt
    systemd-run --unit slipway-agent slipway agent --config /root/agent.yaml`);
  await machine.waitFor(`slipway why ${identity} | grep -q "is well"`);
});

beforeEach(async () => {
  await machine.run(`systemctl stop app api || true; systemctl reset-failed
    rm -rf /etc/app /etc/systemd/system/api.service /etc/systemd/system/*.service.d; systemctl daemon-reload`);
  await startOriginal('nginx');
});

test('both daemons serve their original content after a takeover fails in the second daemon', async () => {
  await startOriginal('app');
  const output = await apply({ nginx: fileOf('nginx', 'new'), app: fileOf('app', 'new', usedPort) });
  await expectUndone(output, 'app.check');
  expect(await observe()).toEqual({ nginx: 'active, original', app: 'active, original', api: stopped });
});

test('both daemons serve their original content after a takeover that nginx cannot load', async () => {
  await startOriginal('app');
  const output = await apply({ app: fileOf('app', 'new'), nginx: fileOf('nginx', 'new', usedPort) });
  await expectUndone(output, 'nginx.activate');
  expect(await observe()).toEqual({ nginx: 'active, original', app: 'active, original', api: stopped });
});

test('a failed addition stops the new daemons, and nginx drops the new site and keeps its own', async () => {
  const addedSite = { ...fileOf('nginx', 'new', 8001), path: '/etc/nginx/conf.d/added.conf' };
  const output = await apply({
    nginx: addedSite,
    app: fileOf('app', 'new'),
    api: fileOf('api', 'new', usedPort),
  });
  await expectUndone(output, 'api.activate');
  const { nginx, app } = await observe();
  expect({ nginx, app }).toEqual({ nginx: 'active, original', app: stopped });
  expect(await machine.succeeds(get(8001))).toBe(false);
  expect(await machine.succeeds('systemctl is-active api')).toBe(false);
});

test('new daemons that had started are stopped if nginx then cannot load its change', async () => {
  const output = await apply({
    app: fileOf('app', 'new'),
    api: fileOf('api', 'new'),
    nginx: fileOf('nginx', 'new', usedPort),
  });
  await expectUndone(output, 'nginx.activate');
  expect(await observe()).toEqual({ nginx: 'active, original', app: stopped, api: stopped });
});

/** Adds a dependency to a unit, as the machine's owner or a package would have. */
async function addDependency(daemon: Daemon, line: string): Promise<void> {
  await machine.run(`mkdir -p /etc/systemd/system/${daemon}.service.d`);
  await machine.writeFile(`/etc/systemd/system/${daemon}.service.d/dependency.conf`, `[Unit]\n${line}\n`);
  await machine.run('systemctl daemon-reload');
}

test('a new daemon that systemd has started for another one is stopped, although its hook has not run', async () => {
  await addDependency('api', 'Wants=app.service');
  const output = await apply({ api: fileOf('api', 'new', usedPort), app: fileOf('app', 'new') });
  await expectUndone(output, 'api.activate');
  const { app } = await observe();
  expect(app).toBe(stopped);
});

test('nginx drops a new site that it has loaded when systemd restarted it with another daemon', async () => {
  await startOriginal('app');
  await addDependency('nginx', 'PartOf=app.service');
  // Unlike a restart, this rollback does not reach nginx.
  const app = { ...recommended('app'), rollback: 'systemctl reset-failed app; systemctl start app' };
  const addedSite = { ...fileOf('nginx', 'new', 8001), path: '/etc/nginx/conf.d/added.conf' };
  const output = await apply({ app: fileOf('app', 'new', usedPort), nginx: addedSite }, { app });
  await expectUndone(output, 'app.check');
  expect(await observe()).toEqual({ nginx: 'active, original', app: 'active, original', api: stopped });
  expect(await machine.succeeds(get(8001))).toBe(false);
});

test('a rollback does not start a stopped daemon that the change has not reached', async () => {
  await startOriginal('app');
  await machine.run('systemctl stop nginx');
  const addedSite = { ...fileOf('nginx', 'new', 8001), path: '/etc/nginx/conf.d/added.conf' };
  const output = await apply({ app: fileOf('app', 'new', usedPort), nginx: addedSite });
  await expectUndone(output, 'app.check');
  expect(await observe()).toEqual({ nginx: stopped, app: 'active, original', api: stopped });
});

test('a correct change starts the daemons, and dropping it stops only the new ones', async () => {
  const files = { nginx: fileOf('nginx', 'new'), app: fileOf('app', 'new'), api: fileOf('api', 'new') };
  expect(await apply(files)).toMatch(/exit code 0$/);
  expect(await observe()).toEqual({ nginx: 'active, new', app: 'active, new', api: 'active, new' });

  expect(await apply({})).toMatch(/exit code 0$/);
  expect(await observe()).toEqual({ nginx: 'active, original', app: stopped, api: stopped });
  expect(await machine.run(`slipway why ${identity}`)).toContain('is well');
});
