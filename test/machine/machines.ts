// Provides the machines on which tests follow the manual: a site's host without Slipway, and stock cloud images.

import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect } from 'vitest';
import { Container, docker } from './container.ts';

/** Returns a function that finds the page's code block that starts with a text. The blocks use the machines' domain. */
export function blocksOf(checkout: string, path: string) {
  const page = readFileSync(join(checkout, path), 'utf8').replaceAll('example.net', 'slipway.test');
  const blocks = [...page.matchAll(/^```\w+\n(.*?)^```/gms)].map(([, code = '']) => code);
  return (start: string): string =>
    blocks.find((code) => code.startsWith(start)) ??
    expect.fail(`${path} has no block that starts with ${start}`);
}

/** Creates a network for the file's tests, and removes it with its machines after them. */
export function useMachines(name: string) {
  const network = `slipway-${name}-${process.pid}`;
  const shared = mkdtempSync(join(tmpdir(), `slipway-${name}-`));
  const seed = join(shared, 'seed');
  const release = join(shared, 'release');
  const site = new Container({
    target: 'host',
    network,
    hostname: 'site.slipway.test',
    alias: 'moved.slipway.test',
    mounts: [`${release}:/release`],
  });
  const started = [site];

  beforeAll(async () => {
    for (const directory of [seed, release]) mkdirSync(directory);
    await docker('network', 'create', '--internal', network);
  });

  afterEach(async ({ task }) => {
    if (task.result?.state !== 'fail') return;
    const logs = 'journalctl --no-pager --lines 30; tail -n 30 /var/log/cloud-init-output.log || true';
    for (const container of started) process.stderr.write(`${await container.run(logs).catch(String)}\n`);
  });

  afterAll(async () => {
    await Promise.allSettled(started.map((each) => each.remove()));
    rmSync(shared, { recursive: true, force: true });
    await docker('network', 'rm', network);
  });

  return {
    site,
    /** The site's commands see this directory as `./release`. */
    release,

    machine: (host: string) =>
      new Container({
        target: 'cloud',
        network,
        hostname: `${host}.slipway.test`,
        mounts: [`${seed}:/var/lib/cloud/seed/nocloud`],
      }),

    /** A server with a short host name, as a hosting company installs it. */
    server: (host: string) =>
      new Container({
        target: 'server',
        network,
        hostname: `srv-${host}`,
        alias: `${host}.slipway.test`,
        mounts: [],
      }),

    /** Starts a server, and lets the site's root log in as its administrator. */
    async rent(server: Container) {
      started.push(server);
      await server.start();
      const key = await site.run(`mkdir -p ~/.ssh; cd ~/.ssh
        [ -e id_ed25519 ] || ssh-keygen -q -t ed25519 -N '' -f id_ed25519
        printf 'User admin\\nStrictHostKeyChecking accept-new\\n' >config
        cat id_ed25519.pub`);
      await server.run('install -d -o admin /home/admin/.ssh');
      await server.writeFile('/home/admin/.ssh/authorized_keys', key);
      await server.waitFor('systemctl is-active ssh');
    },

    /** Runs the tutorial's command that serves the release in the background. */
    async serve(command: string) {
      await site.run(`exec >/dev/null 2>&1; ${command}`);
      await site.waitFor(`curl --noproxy '*' -fs http://127.0.0.1:8000/SHA256SUMS`);
    },

    /** Boots machines with the site's `user-data.yaml`, and waits for cloud-init. */
    async boot(...machines: Container[]) {
      writeFileSync(join(seed, 'user-data'), `${await site.run('cat user-data.yaml')}\n`);
      writeFileSync(join(seed, 'meta-data'), `instance-id: ${name}\n`);
      started.push(...machines);
      const [first, ...others] = machines;
      // The first start builds the image.
      await first?.start();
      await Promise.all(others.map((each) => each.start()));
      for (const each of machines) await each.waitFor('test -e /run/cloud-init/result.json');
    },

    ready: () => site.waitFor(`curl --noproxy '*' -fs http://127.0.0.1:7421/readyz`),

    confirmed: (host: string) =>
      site.waitFor(`slipway events --earliest --json --type node-confirmed | grep -q ${host}.slipway.test`),
  };
}
