// Creates a temporary user who has rootless Podman and no Docker.

import { execFile, spawn, spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished } from 'vitest';

const exec = promisify(execFile);

function find(program: string): string | undefined {
  const { status, stdout } = spawnSync('sh', ['-c', 'command -v "$0"', program], { encoding: 'utf8' });
  return status === 0 ? realpathSync(stdout.trim()) : undefined;
}

/** PODMAN and COMPOSE name the programs, which any user must be able to run. */
const podman = find(process.env.PODMAN ?? 'podman') ?? '';
const compose = find(process.env.COMPOSE ?? 'docker-compose') ?? '';
const composeVersion = compose && spawnSync(compose, ['version', '--short'], { encoding: 'utf8' }).stdout;

export const canRunRootless: boolean =
  process.geteuid?.() === 0 &&
  podman !== '' &&
  /^v?[2-9]/.test(composeVersion) &&
  ['useradd', 'unshare', 'setpriv', 'newuidmap', 'catatonit', 'slirp4netns'].every(find);

/**
 * Podman's network needs /dev/net/tun, which udev opens to all users. A host without udev keeps it for root, so the user's
 * commands get such a device in a mount namespace of their own.
 */
const withTunDevice = 'mount -t tmpfs tmpfs /dev/net; mknod -m 666 /dev/net/tun c 10 200; exec "$@"';

export interface RootlessUser {
  readonly home: string;
  /** Runs a shell script as the user, by default in its home. Returns its output, or rejects at the first failed command. */
  run(script: string): Promise<string>;
}

/** Starts Podman's socket. The user, its containers and its files are removed after the test. */
export async function rootlessUser(): Promise<RootlessUser> {
  const name = `slipway-${randomBytes(3).toString('hex')}`;
  const home = mkdtempSync('/var/tmp/slipway-');
  await exec('useradd', ['--home-dir', home, name]);
  onTestFinished(async () => {
    await exec('userdel', ['--force', name]);
    rmSync(home, { recursive: true, force: true });
  });
  writeSettings(home);
  await exec('chown', ['-hR', `${name}:`, home]);

  const env = {
    HOME: home,
    USER: name,
    PATH: `${home}/.local/bin:${home}/bin`,
    XDG_RUNTIME_DIR: join(home, 'run'),
    PODMAN_IGNORE_CGROUPSV1_WARNING: '1',
  };
  const asUser = (script: string) => [
    ...['--mount', 'sh', '-ec', withTunDevice, 'sh'],
    ...['setpriv', '--reuid', name, '--regid', name, '--init-groups'],
    ...['sh', '-ec', `exec </dev/null\n${script}`],
  ];
  const run = async (script: string) => (await exec('unshare', asUser(script), { cwd: home, env })).stdout;
  // The first command creates the user namespace, which two commands must not do at once.
  await run('podman info');
  const service = spawn('unshare', asUser('exec podman system service --time 0'), {
    cwd: home,
    env,
    stdio: 'ignore',
  });
  const exited = once(service, 'exit');
  onTestFinished(async () => {
    service.kill();
    await exited;
    // "migrate" ends the process that keeps the user namespace.
    await run('podman rm --all --force --time 0; podman system migrate');
  });
  await expect.poll(() => existsSync(join(home, 'run/podman/podman.sock')), { timeout: 60_000 }).toBe(true);
  return { home, run };
}

/** Writes the user's programs, and the settings that a distribution's package and a login session would provide. */
function writeSettings(home: string): void {
  for (const directory of ['bin', 'run/podman', '.config/containers'])
    mkdirSync(join(home, directory), { recursive: true, mode: 0o700 });
  const programs = new Map<string, string>();
  for (const directory of ['/usr/sbin', '/usr/bin', dirname(podman)])
    for (const program of readdirSync(directory)) programs.set(program, join(directory, program));
  programs.delete('docker');
  programs.set('docker-compose', compose);
  for (const [program, path] of programs) symlinkSync(path, join(home, 'bin', program));

  const helpers = ['../lib/podman', '../libexec/podman', '/usr/lib/podman', '/usr/bin'].map((path) =>
    path.startsWith('/') ? path : join(dirname(podman), path),
  );
  const settings = `[engine]
cgroup_manager = "cgroupfs"
events_logger = "file"
compose_providers = ["${compose}"]
helper_binaries_dir = ${JSON.stringify(helpers)}
[network]
default_rootless_network_cmd = "slirp4netns"
network_config_dir = "${home}/networks"
`;
  writeFileSync(join(home, '.config/containers/containers.conf'), settings);
  // The images come from an archive, and have no signatures.
  const policy = { default: [{ type: 'insecureAcceptAnything' }] };
  writeFileSync(join(home, '.config/containers/policy.json'), JSON.stringify(policy));
}
