// Provides a server for the script of `slipway user-data`, with the real apt-get or dnf and a mirror on loopback.
// It is a mount namespace with overlays on this machine's directories, so it needs root. Its agent and systemctl are stand-ins.

import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { dirname, join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { writeChecksums } from '../../packaging/agent/checksums.ts';
import { listenAnywhere } from './e2e/listen.ts';
import { slipway, testFolder } from './fakes/fake-terminal.ts';
import { type Format, type TestPackage, testPackage, writeRepository } from './test-packages.ts';

const standardPath = '/usr/sbin:/usr/bin:/sbin:/bin';

const managers = { deb: ['apt-get', 'dpkg-deb'], rpm: ['dnf', 'rpmbuild', 'createrepo_c'] };

export function canRunServer(format: Format): boolean {
  const hasPrograms = [...managers[format], 'python3'].every((each) => !spawnSync(each, ['--version']).error);
  return hasPrograms && process.arch === 'x64' && spawnSync('unshare', ['-m', 'true']).status === 0;
}

/** The server has the agent only when a test installs it, and no package or source of this machine. */
const mountOverlays = `mount -t tmpfs tmpfs "$1"
for top in etc usr var root; do
  mkdir -p "$1/$top/upper" "$1/$top/work"
  mount -t overlay overlay -o "lowerdir=/$top,upperdir=$1/$top/upper,workdir=$1/$top/work" /$top
done
for private in /run /etc/apt /var/lib/apt /var/lib/dpkg /var/cache; do mount -t tmpfs -o mode=755 tmpfs $private; done
[ ! -e /dev/console ] || mount --bind /dev/null /dev/console
rm -rf /etc/slipway /etc/os-release /etc/yum.repos.d /root/.ssh /var/lib/rpm /usr/bin/systemctl /usr/bin/slipway-agent /usr/local/bin/slipway-agent
mkdir -p /run/systemd/system /etc/apt/apt.conf.d /etc/apt/preferences.d /var/lib/dpkg/updates /var/lib/dpkg/info /var/cache/apt/archives/partial
touch /var/lib/dpkg/status
printf '#!/bin/sh\\necho "$*" >>/run/systemctl.log\\n' >/usr/bin/systemctl
chmod +x /usr/bin/systemctl
echo ready
exec cat`;

const agent = `case $1 in
  --help) echo '  wait   Wait' ;;
  status) printf '{\\n  "identity": "web-1",\\n  "mode": "%s",\\n' "$(cat /run/mode 2>/dev/null || echo provisioning)" ;;
  wait) echo configured >/run/mode; echo 'web-1 is configured' ;;
esac`;

export const agentPackage = (version: string): TestPackage => ({
  name: 'slipway-agent',
  version,
  program: agent,
});

function settingsOf(format: Format, mirror: string): Record<string, string> {
  if (format === 'deb')
    return {
      '/etc/os-release': 'ID=debian\n',
      '/etc/apt/sources.list': `deb [trusted=yes] ${mirror} ./\n`,
      '/etc/apt/apt.conf': 'APT::Sandbox::User "root"; Acquire::Retries "0";\n',
    };
  return {
    '/etc/os-release': 'ID="rocky"\nID_LIKE="rhel centos fedora"\n',
    // Debian's rpm keeps its database below HOME.
    '/etc/rpm/macros': '%_dbpath /var/lib/rpm\n',
    '/etc/dnf/dnf.conf':
      '[main]\nbest=True\nplugins=False\ndebuglevel=0\ncolor=always\nretries=1\nlocalpkg_gpgcheck=True\n',
    '/etc/yum.repos.d/mirror.repo': `[mirror]\nname=mirror\nbaseurl=${mirror}\ngpgcheck=0\n`,
  };
}

interface JoinOptions {
  /** Shell code that runs the script, which is its standard input. */
  readonly command?: string;
  /** Called whenever the script waits before a retry. */
  readonly onRetry?: () => void;
}

export async function runningServer(format: Format) {
  const folder = testFolder();
  const at = (path: string) => join(folder, path);
  for (const name of ['layers', 'mirror', 'release']) mkdirSync(at(name));
  const holder = spawn(
    'unshare',
    ['-m', '--propagation', 'private', 'sh', '-ec', mountOverlays, 'sh', at('layers')],
    {
      stdio: ['pipe', 'pipe', 'inherit'],
    },
  );
  onTestFinished(() => void holder.kill());
  const [ready] = await Promise.race([once(holder.stdout, 'data'), once(holder, 'exit')]);
  expect(String(ready)).toBe('ready\n');

  const inside = (code: string) => ['-t', `${holder.pid}`, '-m', '/bin/sh', '-c', code];
  const env = { PATH: standardPath, HOME: '/root' };
  /** Returns the output of shell code, and throws if it fails. It must not use the mirror, which it would block. */
  const sh = (code: string, input = '') =>
    execFileSync('nsenter', inside(code), { env, input, encoding: 'utf8', stdio: 'pipe' }).trim();
  const write = (path: string, text: string) => sh(`mkdir -p ${dirname(path)} && cat >${path}`, text);

  /** A status other than 200 replaces the files whose paths match. 0 closes the connection. */
  const fault = { status: 200, paths: /./ };
  const files = createServer(({ url = '' }, response) => {
    const path = join(folder, url);
    const status = fault.paths.test(url) ? fault.status : 200;
    if (status === 0) response.destroy();
    else if (status === 200 && existsSync(path)) response.end(readFileSync(path));
    else response.writeHead(status === 200 ? 404 : status).end();
  });
  const url = `http://127.0.0.1:${await listenAnywhere(files, '127.0.0.1')}`;
  for (const [path, text] of Object.entries(settingsOf(format, `${url}/mirror`))) write(path, text);

  const install = (each: TestPackage) =>
    sh(`${format === 'deb' ? 'dpkg -i' : 'rpm -U'} ${testPackage(format, each, testFolder())}`);
  const offer = (...packages: TestPackage[]) => writeRepository(format, packages, at('mirror'));
  offer();
  install({ name: 'base', version: '1', provides: format === 'rpm' ? '/bin/sh' : 'shell' });
  testPackage(format, agentPackage('1.2.3'), at('release'));
  await writeChecksums(at('release'));
  await slipway(['init', at('site'), '--host', '127.0.0.1'], { env: { HOME: folder } });

  async function script(...flags: string[]): Promise<string> {
    const { code, out, err } = await slipway(['user-data', '--site', at('site'), ...flags], {
      env: { HOME: folder },
    });
    expect(code, err).toBe(0);
    return out;
  }

  async function run(text: string, { command = 'sh', onRetry }: JoinOptions = {}) {
    writeFileSync(at('script'), text);
    const child = spawn('nsenter', inside(`cat ${at('script')} | { ${command}; } 2>&1`), {
      env,
      detached: true,
    });
    // A first boot leaves a job that waits for the agent's key.
    onTestFinished(() => void spawnSync('kill', ['-KILL', '--', `-${child.pid}`]));
    let output = '';
    const retries = () => output.split('retrying').length - 1;
    child.stdout.on('data', (chunk) => {
      const before = retries();
      output += chunk;
      if (retries() > before) onRetry?.();
    });
    const [code] = await once(child, 'close');
    return { code, output, retries: retries() };
  }

  const serverFlags = ['--release', at('release'), '--platform', `${format}-amd64`];
  const bootFlags = ['--format', 'shell', '--package-url', `${url}/release/SHA256SUMS`];

  /** Holds a file's lock as a package manager does, and returns the function that releases it. */
  async function holdLock(path: string): Promise<() => void> {
    const code =
      'import fcntl, sys; f = open(sys.argv[1], "a"); fcntl.lockf(f, fcntl.LOCK_EX); print(flush=True); input()';
    const locker = spawn(
      'nsenter',
      inside(`mkdir -p ${dirname(path)} && exec python3 -c '${code}' ${path}`),
      { env },
    );
    onTestFinished(() => void locker.kill());
    await once(locker.stdout, 'data');
    return () => void locker.kill();
  }

  /** Returns the versions of the fully installed packages, by name. */
  function installed(): Record<string, string> {
    const list =
      format === 'deb'
        ? `dpkg-query -W -f '\${db:Status-Abbrev}\${Package} \${Version}\\n' | sed -n 's/^.i //p'`
        : `rpm -qa --qf '%{NAME} %{VERSION}\\n'`;
    const { base: _base, ...others } = Object.fromEntries(
      sh(list)
        .split('\n')
        .map((line) => line.split(' ')),
    );
    return others;
  }

  return {
    sh,
    write,
    install,
    offer,
    fault,
    holdLock,
    installed,
    run,
    script,
    /** Writes a file that both the test and the server can read, and returns its path. */
    file(text: string): string {
      const path = join(testFolder(), 'file-10:30');
      writeFileSync(path, text);
      return path;
    },
    serverScript: (...flags: string[]) => script(...serverFlags, ...flags),
    bootScript: (...flags: string[]) => script(...bootFlags, ...flags),
    join: async (flags: readonly string[] = [], options?: JoinOptions) =>
      run(await script(...serverFlags, ...flags), options),
    boot: async (flags: readonly string[] = [], options?: JoinOptions) =>
      run(await script(...bootFlags, ...flags), options),
  };
}
