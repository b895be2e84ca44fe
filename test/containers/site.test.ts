// Follows "Run two containers" in the README, the deploy guide and the backup guide, with their own commands and real agents.
// Only the host name, the ports, the directories and the clock differ, and a container's exec stands in for ssh.

import { execFile } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { projectRoot } from '../../cli/files/project-root.ts';
import { buildPackages } from '../../packaging/agent/archives.ts';
import { writeChecksums } from '../../packaging/agent/checksums.ts';
import { inspectRuntime } from '../../packaging/agent/runtime.ts';
import { productVersion } from '../../shared/telemetry/version.ts';
import { Container, docker } from '../machine/container.ts';
import { MovableClock } from '../support/movable-clock.ts';
import { boot } from './agent.ts';
import { describeWithCompose, onFreePorts } from './compose.ts';
import { agreeing, block } from './guide.ts';

const patiently = { timeout: 240_000, interval: 1_000 };

const readme = block('README', '--compose');
const releaseCommand = block('deploy', 'npm run package').trim();
const readmeOnFreePorts = () => onFreePorts(agreeing(readme), '/srv/site', '/srv/config');
const name = 'web-2.example.net';

function newHost(compose: string) {
  const root = mkdtempSync('/tmp/slipway-site-');
  for (const name of ['bin', 'srv', 'clock']) mkdirSync(join(root, name));
  const env = {
    ...process.env,
    XDG_CONFIG_HOME: join(root, 'srv/config'),
    PATH: `${root}/bin:${process.env.PATH}`,
  };
  const run = async (script: string, cwd = root) => {
    const local = script
      .replaceAll('/srv/', `${root}/srv/`)
      .replace('/usr/local/bin/', `${root}/bin/`)
      .replaceAll('docker compose', compose);
    return (await promisify(execFile)('sh', ['-ec', `exec </dev/null\n${local}`], { cwd, env })).stdout;
  };
  const inSite = (script: string) => run(`cd /srv/site\n${script}`);
  onTestFinished(async ({ task }) => {
    if (existsSync(join(root, 'srv/site'))) {
      if (task.result?.state === 'fail') process.stderr.write(await inSite('docker compose logs --tail=40'));
      await inSite('docker compose down --volumes');
    }
    rmSync(root, { recursive: true });
  });
  return { root, run, inSite };
}

type Host = ReturnType<typeof newHost>;

/** Runs the README's block against a server with systemd, which is then removed, and checks the server's certificate. */
async function followReadme({ root, run }: Host, commands: string): Promise<void> {
  const network = basename(root).toLowerCase();
  await docker('network', 'create', network);
  const server = new Container({ target: 'server', network, hostname: 'web-1', mounts: [] });
  try {
    await server.start();
    const ssh = `#!/bin/sh\nshift\nexec docker exec -i --user admin ${network}-web-1 "$@"\n`;
    writeFileSync(join(root, 'bin/ssh'), ssh, { mode: 0o755 });
    // The agents on this host reach the site at this address too, so the network stays until the test ends.
    const address = await docker(
      'network',
      'inspect',
      '--format',
      '{{(index .IPAM.Config 0).Gateway}}',
      network,
    );
    const output = await run(commands.replace('site.example.net', address), projectRoot());
    expect(output).toContain('web-1.example.net is configured');
    const certificate = new X509Certificate(
      await server.run('cat $(find /etc /var/lib -path "*/tls/cert.pem")'),
    );
    expect(certificate.checkHost('web-1.example.net')).toBeDefined();
    expect(certificate.verify(new X509Certificate(await run('slipway ca show')).publicKey)).toBe(true);
    await expect.poll(() => run('slipway status'), patiently).toContain('is well');
  } finally {
    onTestFinished(async () => void (await docker('network', 'rm', network)));
    await server.remove();
  }
}

/** Runs a command line in a terminal, and types the answer once the output shows the prompt. Returns the output. */
function type({ run }: Host, line: string, prompt: string, answer: string): Promise<string> {
  return run(`: >typescript
    (timeout 120 sh -c 'until tail -n +2 typescript | grep -qF ${prompt}; do sleep 0.2; done'; echo ${answer}) |
      timeout 120 script --quiet --flush --return --command '${line}' typescript`);
}

test("the README's commands are those of the deploy guide", () => {
  const guide = ['npm run package', 'docker build', '/srv/site --host', 'identity open'];
  for (const line of guide.flatMap((text) => block('deploy', text).trim().split('\n')))
    expect(readme).toContain(line.replace('provisioner.example.net', 'site.example.net'));
});

describeWithCompose('the README', 'newest', (command) => {
  test('gives a site its first node with its commands alone', { tags: 'extended' }, async () => {
    await followReadme(newHost(command.join(' ')), (await readmeOnFreePorts()).script);
  });
});

describeWithCompose('a site in two containers', 'every', (command) => {
  test('renews a node before and after its restore, and gives no name away without its volume', async () => {
    const host = newHost(command.join(' '));
    const { root, run, inSite } = host;
    const clock = new MovableClock(join(root, 'clock'));
    const volumes = [`${root}/clock:${root}/clock:ro`];
    const pace = { SLIPWAY_REPORT_INTERVAL: '1s', SLIPWAY_CHECK_IN_INTERVAL: '2s' };
    const services = {
      discovery: { volumes, environment: { ...clock.env, ...pace } },
      provisioner: { volumes, environment: clock.env },
    };
    mkdirSync(join(root, 'srv/site'));
    writeFileSync(join(root, 'srv/site/docker-compose.override.yml'), JSON.stringify({ services }));
    // The README's release takes more than a minute to build, so only the test above runs that command.
    const outputDirectory = join(root, 'srv/release');
    const runtime = inspectRuntime(process.execPath);
    await buildPackages({
      runtime,
      version: productVersion(),
      outputDirectory,
      formats: ['deb'],
      compression: 'gzip',
    });
    await writeChecksums(outputDirectory);
    const { script, ports } = await readmeOnFreePorts();
    await followReadme(host, script.replace(releaseCommand, 'true'));

    // Like ssh, the reader asks while the command still runs.
    const reader = 'read -r event; printf Password:; sleep 2; read -r line </dev/tty; echo got $line';
    const piped = `timeout --foreground 8 slipway events --earliest --follow | (${reader}; cat >/dev/null)`;
    expect(await type(host, piped, 'Password:', 'secret')).toContain('got secret');
    await type(host, 'slipway why nobody 2>errors; echo Done:', 'Done:', '');
    expect(readFileSync(join(root, 'errors'), 'utf8')).toContain('nobody');
    await expect(run('slipway backup /dev/shm/site.tar.gz --site /srv/site')).rejects.toThrow(
      'a temporary directory',
    );
    await run('slipway identity retire web-1.example.net');
    await expect(run('slipway backup /data/site.tar.gz --site /srv/site')).rejects.toThrow(
      '/data/site.tar.gz is not mounted',
    );

    const inspect =
      'docker inspect --format "{{.State.Health.Status}} {{.HostConfig.ReadonlyRootfs}}" $(docker compose ps -q)';
    await expect.poll(() => inSite(inspect), patiently).toBe('healthy true\n'.repeat(2));
    const keys = {
      discovery: ['discovery-key.pem'],
      provisioner: ['node-ca-key.pem', 'provisioner-key.pem', 'site.seed', 'ssh-ca-key.pem'],
    };
    for (const [service, own] of Object.entries(keys)) {
      expect(await inSite(`docker compose exec -T ${service} id -u`)).toMatch(/^[1-9]/);
      const files = await inSite(`docker compose exec -T ${service} find /etc/slipway -printf '%f\\n'`);
      expect(files.match(/^.*(key\.pem|seed)$/gm)?.sort()).toEqual(own);
    }

    const profile = {
      name: 'web',
      match: { identity: 'web-*.example.net' },
      certificate: { directory: 'tls', lifetime: '10h' },
    };
    writeFileSync(join(root, 'profiles.yaml'), JSON.stringify({ profiles: [profile] }));
    await run('slipway apply --yes');
    const userData = await run('slipway user-data --uses 2');
    const switchOff = boot(root, userData, clock, name);
    await expect.poll(() => run('slipway fleet --state confirmed'), patiently).toContain(name);
    const certificate = () => new X509Certificate(readFileSync(join(root, 'node/tls/cert.pem')));
    const renewal = async ({ serialNumber }: X509Certificate) => {
      clock.advance(9 * 3_600_000);
      await expect.poll(() => certificate().serialNumber, patiently).not.toBe(serialNumber);
      await expect
        .poll(() => run('slipway events --earliest --json'), patiently)
        .toMatch(/STORE_EXPORTED.*UPDATE_CONFIRMED/s);
      expect(certificate().verify(new X509Certificate(await run('slipway ca show')).publicKey)).toBe(true);
    };

    for (const text of ['age-keygen', 'slipway backup', '--dry-run'])
      await run(block('back-up-and-restore', text));
    await run(
      'slipway restore /srv/site.age /srv/drill/site --identity /srv/backup.key; cd /srv/drill/site; docker compose down --volumes',
    );
    await inSite('git init -q; git add -A; git checkout-index --all --prefix=/srv/clone/site/');
    await expect(run('cd /srv/clone/site; docker compose down --volumes')).rejects.toThrow(
      'SLIPWAY_DATA_VOLUME',
    );
    expect(await inSite(inspect)).toBe('healthy true\n'.repeat(2));
    await inSite(block('deploy', 'slipway profiles check').replace(/^slipway profiles/m, `cd ${root}; $&`));
    const first = certificate();
    await run('slipway certs renew --host second.example.net');
    for (const port of [ports[7410], ports[7420]]) {
      const presented = `openssl s_client -connect 127.0.0.1:${port} | openssl x509 -text`;
      await expect.poll(() => run(presented), patiently).toContain('second.example.net');
    }
    await renewal(first);

    await switchOff();
    await inSite('docker compose down --volumes; docker compose up -d');
    const stranger = join(root, 'stranger');
    mkdirSync(stranger);
    boot(stranger, userData, clock, name);
    await expect
      .poll(() => run('slipway apply --yes').catch(() => ''), patiently)
      .toMatch(/Change \w+ started|already current/);
    const refusals = () => run('slipway identity pending --json').catch(() => '');
    await expect.poll(refusals, patiently).toContain('ENROLMENT_CLOSED');
    const problems = async () => JSON.parse(await run('slipway status --json || true')).siteProblems.problems;
    expect(await problems()).toMatchObject([
      { advice: expect.stringMatching(/identity open.*slipway restore/) },
    ]);
    await expect(run(block('deploy', 'identity open'))).rejects.toMatchObject({ code: 2 });
    const switchOffAgain = boot(root, userData, clock, name);
    await expect
      .poll(problems, patiently)
      .toMatchObject([{ advice: expect.stringMatching(/slipway restore.*identity open/) }]);
    const declined = await type(host, 'slipway identity open | cat', 'y/N', 'n');
    expect(declined).toMatch(/the store is lost.*cancelled/s);
    await switchOffAgain();

    await inSite('docker compose down');
    const second = certificate();
    await run(block('back-up-and-restore', '--compose').replace('--compose', '--compose --force'));
    boot(root, userData, clock, name);
    await expect.poll(refusals, patiently).toContain('KEY_MISMATCH');
    await renewal(second);
    expect(await problems()).toMatchObject([{ kind: 'ENROLMENT_CLOSED' }]);
    await run(`slipway apply --yes; ${agreeing(block('deploy', 'identity open'))}`);
    expect(await problems()).toEqual([]);
    expect(existsSync(join(stranger, 'node/tls'))).toBe(false);
    // Another new volume must not receive the store of this restore.
    await run(`${block('back-up-and-restore', 'slipway backup').trim()} --force --site /srv/site`);
    expect(existsSync(join(root, 'srv/site/provisioner/pending-restore'))).toBe(false);
  });
});
