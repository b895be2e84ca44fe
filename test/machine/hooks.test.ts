// Runs each recommended hook against its real daemon under systemd, without an agent.

import { execFileSync } from 'node:child_process';
import { describe, expect, test } from 'vitest';
import { projectRoot } from '../../cli/files/project-root.ts';
import { get, useDaemons, usedPort } from './daemons.ts';
import { apiUnit, exampleSite, guide, recommended, servicesIn } from './recommended.ts';

const machine = useDaemons('hooks');

/** Runs a hook in a shell of its own without `-e`, as the agent does. */
async function runHook(command: string | undefined): Promise<void> {
  await machine.writeFile('/run/hook', command ?? expect.fail('The service lacks this hook'));
  await machine.run('sh -c "$(cat /run/hook)"');
}

/** Runs a service's `activate`, and repeats its `check` for at most ten attempts. */
async function activate(name: string, hook: 'activate' | 'rollback' = 'activate'): Promise<void> {
  const service = recommended(name);
  await runHook(service[hook] ?? service.activate);
  if (service.check) await runHook(`for i in $(seq 10); do ${service.check} && exit; sleep 1; done; exit 1`);
}

const write = (path: string, content: string) =>
  `mkdir -p $(dirname ${path}); cat >${path} <<'EOF'\n${content}\nEOF`;
const psql = 'runuser -u postgres -- psql -Atc';

interface Daemon {
  readonly service: string;
  readonly unit: string;
  /** Returns a script that writes files with a text. With `isBroken`, the daemon cannot load them. */
  readonly configure: (text: string, isBroken: boolean) => string;
  /** A script that asks the daemon for the text. */
  readonly ask: string;
  /** A script that accepts the broken files. */
  readonly syntaxCheck?: string;
  /** The hook's output for the broken files. */
  readonly cause: RegExp;
  /** Whether the hook reloads the daemon instead of restarting it. */
  readonly reloads?: boolean;
  /** Whether the daemon has no files before Slipway delivers them. */
  readonly isNew?: boolean;
}

const daemons: readonly Daemon[] = [
  {
    service: 'nginx',
    unit: 'nginx',
    configure: (text, isBroken) =>
      write(
        '/etc/nginx/conf.d/site.conf',
        `server { listen 8000; ${isBroken ? `listen ${usedPort};` : ''} return 200 ${text}; }`,
      ),
    ask: get(8000),
    cause: /Address already in use/,
    syntaxCheck: 'nginx -t',
    reloads: true,
  },
  {
    service: 'haproxy',
    unit: 'haproxy',
    configure: (text, isBroken) =>
      write(
        '/etc/haproxy/haproxy.cfg',
        `frontend www
          mode http
          timeout client 5s
          bind :8001${isBroken ? `,:${usedPort}` : ''}
          http-request return content-type text/plain string ${text}`,
      ),
    ask: get(8001),
    cause: /Address already in use/,
    syntaxCheck: 'haproxy -c -f /etc/haproxy/haproxy.cfg',
    reloads: true,
  },
  {
    service: 'ssh',
    unit: 'ssh',
    configure: (text, isBroken) =>
      write(
        '/etc/ssh/sshd_config.d/site.conf',
        `ListenAddress 127.0.0.1:${isBroken ? usedPort : 22}\nVersionAddendum ${text}`,
      ),
    ask: `ssh-keyscan -t ed25519 127.0.0.1 2>&1 | awk '/^#/ { print $NF }'`,
    cause: /ssh.service failed/,
    syntaxCheck: 'sshd -t',
  },
  {
    service: 'postgresql-settings',
    unit: 'postgresql@15-main',
    configure: (text, isBroken) =>
      write(
        '/etc/postgresql/15/main/conf.d/site.conf',
        `listen_addresses = '127.0.0.1'\nport = ${isBroken ? usedPort : 5432}\ncluster_name = ${text}`,
      ),
    ask: `${psql} 'SHOW cluster_name'`,
    cause: /15-main.service failed/,
    syntaxCheck:
      'runuser -u postgres -- /usr/lib/postgresql/15/bin/postgres -D /etc/postgresql/15/main -C port',
  },
  {
    service: 'postgresql',
    unit: 'postgresql@15-main',
    // The broken key does not match the certificate.
    configure: (text, isBroken) => `mkdir -p /etc/postgresql/site; cd /etc/postgresql/site
      openssl req -x509 -newkey ed25519 -nodes -subj /CN=${text} -keyout server.key -out server.crt
      ${isBroken ? 'openssl genpkey -algorithm ed25519 -out server.key' : ''}
      chown postgres server.key; echo 'SELECT 1' >app.sql
      printf '%s\\n' "listen_addresses = '127.0.0.1'" "ssl_cert_file = '$PWD/server.crt'" \\
        "ssl_key_file = '$PWD/server.key'" >../15/main/conf.d/site.conf`,
    ask: `openssl s_client -starttls postgres -connect 127.0.0.1:5432 | sed -n 's/^subject=CN = //p'`,
    cause: /kept its old certificate/,
    reloads: true,
  },
  {
    service: 'app',
    unit: 'app',
    configure: (text, isBroken) =>
      write('/etc/app/app.env', `PORT=${isBroken ? usedPort : 8080}\nTEXT=${text}`),
    ask: get(8080),
    cause: /Failed to connect/,
    isNew: true,
  },
  {
    service: 'api',
    unit: 'api',
    configure: (text, isBroken) => {
      const { path, content } = apiUnit(`PORT=${isBroken ? usedPort : 8081} TEXT=${text}`);
      return write(path, content);
    },
    ask: get(8081),
    cause: /api.service failed/,
    isNew: true,
  },
];

// Each daemon's tests run in order.
describe.each(daemons)(
  '$service',
  ({ service, unit, configure, ask, syntaxCheck, cause, reloads, isNew }) => {
    const mainPid = () => machine.run(`systemctl show --value --property MainPID ${unit}`);
    const load = async (text: string, hook?: 'rollback') => {
      await machine.run(configure(text, false));
      await activate(service, hook);
      expect(await machine.run(ask)).toBe(text);
    };

    test.skipIf(isNew)("succeeds with the machine's original files", () => activate(service));

    test('starts a stopped daemon, and loads a change', async () => {
      await machine.run(`systemctl disable --now ${unit} || true`);
      await load('first');
      const before = await mainPid();
      await load('second');
      expect((await mainPid()) === before).toBe(reloads ?? false);
    });

    test('fails if the daemon cannot load a change, and then loads the restored files', async () => {
      await machine.run(configure('broken', true));
      if (syntaxCheck) await machine.run(syntaxCheck);
      const failure = await activate(service).catch((error) => error.stdout + error.stderr);
      expect(failure).toMatch(cause);
      if (reloads) expect(await machine.run(ask)).toBe('second');
      await load('restored', 'rollback');
    });

    test('fails if a stopped daemon cannot start', async () => {
      await machine.run(`systemctl stop ${unit}\n${configure('broken', true)}`);
      await expect(activate(service)).rejects.toThrow();
      await load('restored', 'rollback');
    });

    test('starts a daemon that has reached its start rate limit', async () => {
      const dropIn = `/run/systemd/system/${unit}.service.d/limit.conf`;
      await machine.run(write(dropIn, '[Unit]\nStartLimitIntervalSec=1h\nStartLimitBurst=1'));
      await machine.run(
        `systemctl daemon-reload; for i in 1 2 3; do systemctl restart ${unit} || break; done`,
      );
      await machine.run(`systemctl is-failed ${unit}; ! systemctl start ${unit}`);
      await load('limited', 'rollback');
      await machine.run(`rm ${dropIn}; systemctl daemon-reload`);
    });
  },
);

test('the postgresql hook fails if only the key has changed, to one that PostgreSQL cannot read', async () => {
  await machine.run('chown root /etc/postgresql/site/server.key');
  await expect(activate('postgresql')).rejects.toMatchObject({
    stdout: expect.stringContaining('server.key'),
  });
});

test('the ssh hook works if a socket starts sshd', async () => {
  await machine.run(`rm /etc/ssh/sshd_config.d/site.conf
    systemctl stop ssh; systemctl start ssh.socket; test ! -e /run/sshd`);
  await activate('ssh');
  expect(await machine.run('ssh-keyscan -t ed25519 127.0.0.1')).toContain('ssh-ed25519');
});

test.each([
  { name: 'app', hook: 'deactivate', files: '/etc/app', port: 8080 },
  { name: 'api', hook: 'rollback', files: '/etc/systemd/system/api.service', port: 8081 },
] as const)('$hook stops and disables $name without its files, and can be repeated', async (each) => {
  const links = () => machine.run(`find /etc/systemd/system -type l -name ${each.name}.service`);
  await machine.run(get(each.port));
  expect(await links()).not.toBe('');
  await machine.run(`rm -r ${each.files}`);
  await runHook(recommended(each.name)[each.hook]);
  expect(await machine.succeeds(get(each.port))).toBe(false);
  expect(await links()).toBe('');
  await runHook(recommended(each.name)[each.hook]);
});

test('the firewall keeps its rules if the kernel rejects new ones, and deactivates with or without them', async () => {
  const { deactivate } = recommended('firewall');
  const rules = (chain: string) =>
    write('/etc/firewall/site.nft', `table inet site\nflush table inet site\ntable inet site {\n${chain}\n}`);
  const input = 'chain input { type filter hook input priority 0;';
  await runHook(deactivate);
  await machine.run(rules(`${input} tcp dport ${usedPort} reject with tcp reset; }`));
  await activate('firewall');
  expect(await machine.succeeds(get(usedPort))).toBe(false);

  await machine.run(rules(`${input} jump missing; }`));
  await expect(activate('firewall')).rejects.toThrow();
  expect(await machine.succeeds(get(usedPort))).toBe(false);
  await runHook(deactivate);
  expect(await machine.run(get(usedPort))).toBe('other');
});

test('the manual, the examples and init recommend only the hooks that this file tests', () => {
  const places = ['README.md', 'docs', 'examples', 'cli/site/create', ':!*.test.*'];
  const files = execFileSync('git', ['grep', '-lE', '(activate|rollback): ', '--', ...places], {
    cwd: projectRoot(),
    encoding: 'utf8',
  });
  const tested = ['docs/guides/add-machines.md', guide, 'docs/tutorial.md', exampleSite];
  // Debian has no package of Choria Server.
  expect(files.trim().split('\n').sort()).toEqual([...tested, 'docs/guides/write-a-helper.md'].sort());

  const withHooks = tested.flatMap(servicesIn).filter(([, service]) => service.activate);
  for (const [name, service] of withHooks) expect(service, name).toEqual(recommended(name));
  expect(new Set(withHooks.map(([name]) => name))).toEqual(
    new Set([...daemons.map(({ service }) => service), 'firewall']),
  );
});
