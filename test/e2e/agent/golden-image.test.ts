import { spawnSync } from 'node:child_process';
import { generateKeyPairSync, randomBytes } from 'node:crypto';
import {
  appendFileSync,
  cpSync,
  existsSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { join, relative } from 'node:path';
import { expect, test } from 'vitest';
import { authoritySettings, createAuthorities } from '../../../cli/site/certs/authorities.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { Service, Site, slipway } from './site.ts';

const privateKey = generateKeyPairSync('ed25519')
  .privateKey.export({ format: 'pem', type: 'pkcs8' })
  .toString();

function filesBelow(directories: readonly string[]): string[] {
  return directories
    .flatMap((root) =>
      readdirSync(root, { recursive: true, encoding: 'utf8' }).map((name) => join(root, name)),
    )
    .filter((path) => statSync(path).isFile());
}

test("neither a forgotten disk nor a renamed clone keeps the original's credentials", async () => {
  const authorities = temporaryDirectory();
  await createAuthorities(authorities, new Date());
  const site = await Site.start(
    Object.fromEntries(
      Object.entries(authoritySettings(authorities)).map(([key, path]) => [
        `SLIPWAY_CERTIFICATES_${key.toUpperCase()}`,
        path,
      ]),
    ),
  );
  const etc = site.newDirectory('etc');
  const [state, config] = [join(site.directory, 'agent-state'), join(site.directory, 'node')];
  const disk = [state, config, etc];
  for (const name of ['replaced.conf', 'replaced.key'])
    writeFileSync(join(etc, name), 'old', { mode: 0o600 });
  site.reply({
    issue_certificate: { tls: { directory: join(etc, 'tls') } },
    files: [
      { path: join(etc, 'created.conf'), content: 'ordinary' },
      { path: join(etc, 'replaced.conf'), content: 'ordinary' },
      { path: join(etc, 'created.key'), content: privateKey, mode: '0644' },
      { path: join(etc, 'replaced.key'), content: privateKey },
    ],
  });
  // `agent reset` removes files only where the agent's settings allow it to write.
  appendFileSync(join(site.directory, 'agent.yaml'), `\nallowed_paths: [${JSON.stringify(etc)}]\n`);
  const stopped = join(site.root, 'stopped');
  const start = (name: string, env = {}) =>
    site.agent({
      SLIPWAY_IDENTITY: name,
      SLIPWAY_HOOKS_DEACTIVATE: `touch '${stopped}'`,
      ...env,
    });
  const original = start('web1');
  await site.confirmed();
  const fingerprint =
    /^Node key: +(SHA256:\S{43}) \(enrolled\)$/m.exec((await site.local('status')).stdout)?.[1] ??
    expect.fail();
  expect((await site.operator('identity', 'list')).stdout).toContain(fingerprint);

  const read = (path: string) => readFileSync(path, 'utf8').trim();
  const secrets = [
    'PRIVATE KEY',
    JSON.parse(read(join(state, 'node-key.json'))).seed,
    ...['server.jwt', 'server.seed'].map((name) => read(join(config, name))),
  ];
  const withSecrets = () =>
    filesBelow(disk).filter((path) => secrets.some((secret) => read(path).includes(secret)));
  expect(withSecrets()).toContain(join(etc, 'tls/key.pem'));
  const expectNoCredentials = () => {
    expect(withSecrets()).toEqual([]);
    expect(
      filesBelow([etc])
        .map((path) => relative(etc, path))
        .sort(),
    ).toEqual(['created.conf', 'replaced.conf', 'replaced.key', 'tls/ca.pem']);
    expect(read(join(etc, 'replaced.key'))).toBe('old');
  };
  const image = temporaryDirectory();
  for (const [index, path] of disk.entries())
    cpSync(path, join(image, String(index)), { recursive: true, filter: (from) => !from.endsWith('.sock') });
  const restoreImage = () => {
    for (const [index, path] of disk.entries()) {
      for (const name of readdirSync(path)) rmSync(join(path, name), { recursive: true });
      cpSync(join(image, String(index)), path, { recursive: true });
    }
  };

  for (const outcome of ['was stopped', 'is not running']) {
    expect(await site.local('reset', '--forget')).toMatchObject({
      code: 0,
      stdout: expect.stringContaining(outcome),
    });
    expect(await original.exited).toBe(0);
    expectNoCredentials();
    expect(readdirSync(state)).toEqual([]);
    restoreImage();
  }

  // The clone has no token, so it cannot be provisioned and get credentials of its own.
  const clone = start('web2', { SLIPWAY_JWT_FILE: join(site.root, 'deleted.jwt') });
  await clone.logged(/waiting to be provisioned/);
  expect(read(join(state, 'node-key.json'))).toContain('web2');
  expect(existsSync(stopped)).toBe(true);
  expectNoCredentials();
  const status = JSON.parse((await site.local('status', '--json')).stdout);
  expect(status).toMatchObject({ identity: 'web2', mode: 'provisioning', enrolled: false });
  expect(status.nodeKey).not.toBe(fingerprint);
  await clone.stop();

  restoreImage();
  start('web3');
  await site.confirmed(2);
  expect(secrets).not.toContain(read(join(config, 'server.seed')));
  expect(read(join(etc, 'tls/key.pem'))).not.toBe(read(join(image, '2/tls/key.pem')));
});

const hasNamespaces = existsSync('/etc/machine-id') && spawnSync('unshare', ['-mu', 'true']).status === 0;

/** A machine with systemd that has its own host name, machine ID and directories. */
class Machine {
  readonly disk = temporaryDirectory();
  readonly #site: Site;
  readonly #wrapper: readonly string[];

  constructor(site: Site, hostname: string, original?: Machine) {
    this.#site = site;
    if (original !== undefined) cpSync(original.disk, this.disk, { recursive: true });
    const machineId = join(this.disk, 'machine-id');
    writeFileSync(machineId, randomBytes(16).toString('hex'));
    const setUp = `mount --bind '${machineId}' /etc/machine-id; hostname ${hostname}
      mount -t tmpfs none /run; mkdir -p /run/systemd/system; exec "$@"`;
    this.#wrapper = ['unshare', '-mu', '--propagation', 'private', 'sh', '-ec', setUp, 'sh'];
  }

  start(env = {}): Service {
    return new Service(this.#args([]), { ...this.#env, ...env }, this.#wrapper);
  }

  command(...args: string[]) {
    return slipway(this.#args(args), this.#env, this.#wrapper);
  }

  get nodeKey(): string {
    return JSON.parse(readFileSync(join(this.disk, 'state/node-key.json'), 'utf8')).seed;
  }

  #args(args: readonly string[]): string[] {
    return ['agent', ...args, '--config', join(this.#site.directory, 'agent.yaml')];
  }

  get #env() {
    return {
      SLIPWAY_IDENTITY: 'web1',
      SLIPWAY_DISCOVERY: this.#site.nodes,
      SLIPWAY_LISTEN: '127.0.0.1:0',
      SLIPWAY_CLOUD_INIT_TIMEOUT: '0s',
      SLIPWAY_STATE_DIR: join(this.disk, 'state'),
      SLIPWAY_CONFIG_DIR: join(this.disk, 'node'),
    };
  }
}

test.runIf(hasNamespaces)(
  'a copy of a named node runs only once it is accepted or has its own name',
  async () => {
    const site = await Site.start();
    const original = new Machine(site, 'first');
    const agent = original.start();
    await site.confirmed();
    await agent.stop();

    const moved = new Machine(site, 'second', original);
    expect(await moved.start().exited).toBe(2);
    const status = JSON.parse((await moved.command('status', '--json')).stdout);
    expect(status).toMatchObject({
      mode: 'provisioning',
      copiedDisk: { of: 'web1', changed: ['MACHINE_ID', 'HOST_NAME'] },
    });
    expect(status).not.toHaveProperty('nodeKey');
    const { acceptMachine } = status.copiedDisk;
    const advice = expect.stringContaining(`SLIPWAY_ACCEPT_MACHINE=${acceptMachine}`);
    expect(await moved.command('status')).toMatchObject({ stdout: advice });
    expect(await moved.command('wait', '--timeout', '1s')).toMatchObject({ code: 1, stderr: advice });
    for (const command of ['check', 'reset'])
      expect(await moved.command(command)).toMatchObject({ code: 2, stderr: advice });

    const accepting = { SLIPWAY_ACCEPT_MACHINE: acceptMachine };
    for (const env of [accepting, {}]) {
      const running = moved.start(env);
      expect(await moved.command('wait')).toMatchObject({ code: 0 });
      await running.stop();
    }
    expect(moved.nodeKey).toBe(original.nodeKey);

    const clone = new Machine(site, 'third', moved);
    expect(await clone.start(accepting).exited).toBe(2);
    clone.start({ SLIPWAY_IDENTITY: 'web2' });
    expect(await clone.command('wait')).toMatchObject({ code: 0, stdout: expect.stringContaining('web2') });
    expect(clone.nodeKey).not.toBe(original.nodeKey);
  },
);
