// Builds the images and tests docker-compose.yml: start-up, file permissions, restarts, resets and teardown.

import { X509Certificate } from 'node:crypto';
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test } from 'vitest';
import { until } from '../../cli/demo/launch/until.ts';
import { projectRoot } from '../../cli/files/project-root.ts';
import { run } from '../support/user-shell.ts';
import { ComposeProject, type ComposeService, describeWithCompose } from './compose.ts';

const nodes = 5;
const minute = 60_000;

describeWithCompose('docker-compose.yml', 'newest', (command) => {
  const project = new ComposeProject(command, `slipway-test-${process.pid}`);
  const admin = (...args: string[]) => project.compose('exec', '-T', 'admin', ...args);

  beforeAll(async () => {
    await project.compose('build');
    await run(projectRoot(), 'docker', 'build', '--target', 'mock-node', '--tag', 'slipway-mock-node', '.');
  }, 10 * minute);

  afterEach(async ({ task }) => {
    if (task.result?.state !== 'fail') return;
    process.stderr.write(await project.compose('logs', '--no-color', '--tail=50'));
  });

  afterAll(async () => {
    await project.compose('down', '--volumes', '--remove-orphans');
  }, 2 * minute);

  test('starts healthy services and confirms all nodes', async () => {
    await project.compose('up', '--detach');
    await untilHealthy('discovery');
    await untilHealthy('provisioner');
    await untilHealthy('nodes');
    await untilConfirmed(nodes);
    expect((await project.metrics('provisioner'))?.sum('slipway_provisioner_bindings')).toBe(nodes);
  });

  test('gives a node with a profile a certificate from the CA that `slipway ca show` prints', async () => {
    const root = new X509Certificate(
      await project.compose('exec', '-T', 'provisioner', 'slipway', 'ca', 'show'),
    );
    const find = [
      'find',
      '/var/lib/slipway/node-00001.swarm.local',
      '-name',
      'cert.pem',
      '-exec',
      'cat',
      '{}',
      ';',
    ];
    expect(
      new X509Certificate(await project.compose('exec', '-T', 'nodes', ...find)).verify(root.publicKey),
    ).toBe(true);
  });

  test('runs every service as a non-root user', async () => {
    for (const service of ['discovery', 'provisioner', 'nodes', 'dashboard'] as const) {
      expect(await project.inspect(service, '{{.Config.User}}')).toBe('node');
    }
  });

  test('gives each container only its own credentials, with private keys readable only by its user', async () => {
    expect(await privateFiles('discovery')).toEqual(['discovery-key.pem node 600']);
    expect(await privateFiles('provisioner')).toEqual([
      'digest.key node 600',
      'node-ca-key.pem node 600',
      'provisioner-key.pem node 600',
      'provisioning.secret node 600',
      'site.seed node 600',
      'ssh-ca-key.pem node 600',
    ]);
    expect(await privateFiles('nodes')).toEqual(['provisioning.jwt node 600']);
    expect(await privateFiles('dashboard')).toEqual(['dashboard.token node 600', 'key.pem node 600']);
  });

  test('serves the dashboard on 127.0.0.1, where a session survives a restart and acts as "dashboard"', async () => {
    const originNow = async () => `http://${(await project.compose('port', 'dashboard', '7450')).trim()}`;
    await untilHealthy('dashboard');
    let origin = await originNow();
    expect(new URL(origin).hostname).toBe('127.0.0.1');
    expect((await fetch(`${origin}/api/nodes`)).status).toBe(401);
    const token = await project.compose(
      'exec',
      '-T',
      'dashboard',
      'cat',
      '/etc/slipway/trust/dashboard.token',
    );
    const body = new URLSearchParams({ token });
    const signedIn = await fetch(`${origin}/api/session`, { method: 'POST', headers: { origin }, body });
    const headers = {
      cookie: signedIn.headers.get('set-cookie')?.split(';')[0] ?? '',
      'slipway-action-key': ((await signedIn.json()) as { actionKey: string }).actionKey,
      'content-type': 'application/json',
    };
    const act = (action: string) =>
      fetch(`${origin}/api/actions`, {
        method: 'POST',
        headers: { ...headers, origin },
        body: JSON.stringify({ action, message: '' }),
      });

    await restart('dashboard');
    origin = await originNow();
    expect(await (await fetch(`${origin}/api/nodes`, { headers })).json()).toMatchObject({ total: nodes });
    expect((await act('pause')).status).toBe(200);
    const status = await project.compose('exec', '-T', 'dashboard', 'slipway', 'status', '--json');
    expect((await act('resume')).status).toBe(200);
    expect(JSON.parse(status).pause).toMatchObject({ paused: true, by: 'dashboard' });
  });

  test('gives nodes a server token that `slipway token verify` accepts in the image', async () => {
    const read = (service: ComposeService, path: string) =>
      project.compose('exec', '-T', service, 'cat', path).then((text) => text.trim());
    const key = await read('provisioner', '/etc/slipway/public/site.public');
    const token = '/var/lib/slipway/node-00003.swarm.local/server.jwt';
    const verified = await project.compose(
      'exec',
      '-T',
      'nodes',
      'slipway',
      'token',
      'verify',
      token,
      '--key',
      key,
    );
    expect(verified).toContain('valid: a server token for node-00003.swarm.local');
  });

  test('discovery stops cleanly, starts again, and new nodes are confirmed', {
    tags: 'extended',
  }, async () => {
    await restart('discovery');
    await freshNodes();
    await untilConfirmed(2 * nodes);
  });

  test('the provisioner stops cleanly, starts again, and new nodes are confirmed', {
    tags: 'extended',
  }, async () => {
    await restart('provisioner');
    await freshNodes();
    await untilConfirmed(nodes);
  });

  test('the nodes stop cleanly and keep their configuration after a restart', {
    tags: 'extended',
  }, async () => {
    const before = await runs();
    await restart('nodes');
    await untilConfigured();
    expect(await runs()).toBe(before);
  });

  test('refuses further nodes that would take the names of the running ones', async () => {
    for (const flags of [[], ['--nodes=2']]) {
      const started = project.compose('run', '--rm', '--no-deps', '-T', 'nodes', ...flags);
      await expect(started).rejects.toMatchObject({ code: 2 });
    }
  });

  test('"ready" does not wait for a node that was shut down', async () => {
    await admin('slipway', 'shutdown', 'node-00005.swarm.local', '--yes');
    await expect.poll(() => admin('ready')).toContain('4 of 4 nodes are confirmed');
  });

  test('gives the admin the commands of a real site', async () => {
    await admin('sh', '-c', 'echo hunter2 | slipway secret set password');
    expect(await admin('slipway', 'operator', 'add', 'ops')).toContain('/tmp/ops.slipway.json');
    await admin('slipway', 'backup', 'site.tar.gz');
    expect(await admin('tar', '--list', '--file=/tmp/site.tar.gz')).toContain('ca-key.pem');
    const events = await admin('slipway', 'events', '--last=1000');
    for (const type of ['PROFILES_PUBLISHED', 'SECRET_SET', 'OPERATOR_ADDED']) expect(events).toContain(type);
  });

  test.each([15, 1])('a reset to %i nodes leaves exactly those, all well', expectReset);

  test('a reset to 1,000 nodes and back leaves exactly those, all well', { tags: 'extended' }, async () => {
    await expectReset(1000);
    await expectReset(nodes);
  });

  test('"ready" names a service that cannot start, and quotes its error', async () => {
    await admin('sh', '-c', 'echo "wokers: 3" >>/etc/slipway/provisioner/provisioner.yaml');
    await project.compose('restart', 'provisioner');
    await expect(admin('ready')).rejects.toMatchObject({
      code: 1,
      stderr: expect.stringMatching(/^The service provisioner has failed:\n.*wokers/s),
    });
  });

  test('"up" fails with an invalid number of nodes, and "ready" gives the range', async () => {
    await expect(project.with({ MOCK_NODES: '1001' }).compose('up', '--detach', 'nodes')).rejects.toThrow();
    await expect(admin('ready')).rejects.toMatchObject({
      stderr: expect.stringMatching(/certs has failed:\nMOCK_NODES must be a whole number from 1 to 1000/),
    });
  });

  test.each([
    [[], 0],
    [['--listen', '0.0.0.0:9000'], 0],
    [['--listen=127.0.0.1:9000', '--nodes=3', '--addresses=ports'], 0],
    [['--call-home', '--discovery=127.0.0.1:9'], 0],
    [['--monitor-port=9001'], 0],
    [['--monitor-port=9001', '--nodes=2', '--start-within=1h'], 1],
  ])("the mock node's health check follows the flags %j", async (flags, code) => {
    const docker = (...args: string[]) => run('.', 'docker', ...args);
    const image = ['--network=none', 'slipway-mock-node', '--tls-mode=insecure'];
    const id = (await docker('run', '--detach', ...image, ...flags)).trim();
    onTestFinished(async () => void (await docker('rm', '--force', id)));
    await expect.poll(() => docker('logs', id)).toContain('"event":"started"');
    const [, ...check] = JSON.parse(
      await docker('inspect', '--format={{json .Config.Healthcheck.Test}}', id),
    );
    const exitCode = () =>
      docker('exec', id, ...check).then(
        () => 0,
        (error) => error.code,
      );
    await expect.poll(exitCode).toBe(code);
  });

  async function expectReset(count: number): Promise<void> {
    await project.with({ MOCK_NODES: String(count) }).compose('up', '--detach', '--force-recreate', 'nodes');
    expect(await admin('ready')).toContain(`${count} of ${count} nodes are confirmed`);
    const { records } = JSON.parse(await admin('slipway', 'fleet', '--json'));
    expect(records).toHaveLength(count);
    expect(records[0].identity).toBe('node-00001.swarm.local');
    expect(records.filter((record: object) => 'unexpectedReturnAt' in record)).toEqual([]);
    await expect.poll(() => admin('slipway', 'fleet', '--limit=1')).toContain(`: ${count} well`);
    expect(await admin('slipway', 'status')).toContain('is well');
  }

  /** Returns the name, owner and mode of each private file, key and token that a container mounts. */
  async function privateFiles(service: ComposeService): Promise<string[]> {
    const isPrivate = '( -name *key* -o -name *.jwt -o -name *.seed -o ! -perm -o=r )'.split(' ');
    const find = ['find', '/etc/slipway', '/trial', '-type', 'f', ...isPrivate, '-printf', '%f %u %m\\n'];
    return (await project.compose('exec', '-T', service, ...find)).trim().split('\n').sort();
  }

  /** Stops a service, checks that it exited with 0 within its grace period, and starts it again. */
  async function restart(service: ComposeService): Promise<void> {
    await project.compose('stop', service);
    expect(await project.inspect(service, '{{.State.Status}} {{.State.ExitCode}}')).toBe('exited 0');
    await project.compose('start', service);
    await untilHealthy(service);
  }

  /** Replaces the nodes with unconfigured ones. */
  async function freshNodes(): Promise<void> {
    await project.compose('up', '--detach', '--force-recreate', '--no-deps', 'nodes');
  }

  async function untilHealthy(service: ComposeService): Promise<void> {
    await until(async () => (await project.inspect(service, '{{.State.Health.Status}}')) === 'healthy', {
      what: `${service} healthy`,
      timeoutMs: 2 * minute,
      everyMs: 500,
    });
  }

  /** Waits until the provisioner has confirmed `count` nodes since it started, and all nodes are configured. */
  async function untilConfirmed(count: number): Promise<void> {
    await until(
      async () =>
        (await project.metrics('provisioner'))?.sum('slipway_provisioner_confirmed_total') === count,
      { what: `${count} nodes confirmed`, timeoutMs: 3 * minute, everyMs: 500 },
    );
    await untilConfigured();
  }

  async function untilConfigured(): Promise<void> {
    const labels = { mode: 'configured' };
    await until(
      async () => (await project.metrics('nodes'))?.sum('slipway_mock_node_nodes', labels) === nodes,
      { what: `${nodes} nodes configured`, timeoutMs: 2 * minute, everyMs: 500 },
    );
  }

  async function runs(): Promise<number | undefined> {
    return (await project.metrics('provisioner'))?.sum('slipway_provisioner_runs_total');
  }
});
