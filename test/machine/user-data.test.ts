// Boots a Debian machine with cloud-init while the server of the agent's packages is still down.

import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { stringify } from 'yaml';
import { buildPackages } from '../../packaging/agent/archives.ts';
import { writeChecksums } from '../../packaging/agent/checksums.ts';
import { inspectRuntime } from '../../packaging/agent/runtime.ts';
import { slipway, testFolder } from '../support/fakes/fake-terminal.ts';
import { Container, docker } from './container.ts';

const packageServer = `require("http").createServer((request, response) =>
  require("fs").createReadStream("/release" + request.url).pipe(response),
).listen(8000)`;

test("cloud-init adds the SSH key to the cloud's, and installs the .deb when the server is up", {
  timeout: 900_000,
}, async () => {
  const root = testFolder();
  const [release, seed, site] = [join(root, 'release'), join(root, 'seed'), join(root, 'site')];
  const newKey = (name: string) => {
    execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-C', name, '-f', join(root, name)]);
    return readFileSync(join(root, `${name}.pub`), 'utf8').trim();
  };
  const [cloudKey, ownKey] = [newKey('cloud'), newKey('own')];
  await buildPackages({
    compression: 'gzip',
    runtime: inspectRuntime(process.execPath),
    version: '1.2.3',
    outputDirectory: release,
  });
  mkdirSync(seed);
  writeFileSync(join(seed, 'meta-data'), stringify({ 'instance-id': 'test', 'public-keys': [cloudKey] }));
  await slipway(['init', site, '--host', 'site.slipway.test'], { env: { HOME: root } });
  const { code, err } = await slipway([
    ...['user-data', '--site', site, '--managed', '--ssh-authorized-key', join(root, 'own.pub')],
    ...[
      '--package-url',
      'http://site.slipway.test:8000/SHA256SUMS',
      '--package-file',
      await writeChecksums(release),
    ],
    ...['--output', join(seed, 'user-data')],
  ]);
  expect(code, err).toBe(0);

  const network = `slipway-user-data-${process.pid}`;
  const server = new Container({
    target: 'site',
    network,
    hostname: 'site.slipway.test',
    mounts: [`${release}:/release`],
  });
  const node = new Container({
    target: 'cloud',
    network,
    hostname: 'web-1.slipway.test',
    mounts: [`${seed}:/var/lib/cloud/seed/nocloud`],
  });
  await docker('network', 'create', '--internal', network);
  onTestFinished(async () => {
    await Promise.all([server.remove(), node.remove()]);
    await docker('network', 'rm', network);
  });
  await server.start();
  await node.start();

  await node.waitFor('grep -q "retrying in 4s" /var/log/cloud-init-output.log');
  expect((await node.run('cat /home/debian/.ssh/authorized_keys')).split('\n').toSorted()).toEqual(
    [cloudKey, ownKey].toSorted(),
  );
  await node.run('touch /run/console /dev/console && mount --bind /run/console /dev/console');
  await server.run(`systemd-run node -e '${packageServer}'`);
  await node.waitFor('test -e /run/cloud-init/result.json');
  expect(JSON.parse(await node.run('cat /run/cloud-init/result.json')).v1.errors).toEqual([]);
  await node.run('cloud-init schema --config-file /var/lib/cloud/seed/nocloud/user-data');
  expect(await node.run('dpkg-query --show slipway-agent')).toBe('slipway-agent\t1.2.3');
  await node.waitFor(`slipway agent status | grep -q 'Agent: *running'`);
  await node.waitFor('grep -q "identity approve" /run/console');
  const { identity, nodeKey } = JSON.parse(await node.run('slipway agent status --json'));
  expect(await node.run('cat /run/console')).toContain(`slipway identity approve ${identity} ${nodeKey}`);
});
