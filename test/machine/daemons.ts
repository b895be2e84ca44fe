// Provides one machine with systemd, the checkout, Debian's daemons, and the daemons `app` and `api` of the guide.

import { afterAll, afterEach, beforeAll } from 'vitest';
import { projectRoot } from '../../cli/files/project-root.ts';
import { Container, docker } from './container.ts';

/** Another program listens on this port, so a configuration with it passes a syntax check but cannot be loaded. */
export const usedPort = 9000;

/** Answers each request with $TEXT. It does not notify systemd, so a restart succeeds even if it then exits. */
const daemon = `#!/usr/bin/env node
const { PORT, TEXT } = process.env;
require('http').createServer((_, response) => response.end(TEXT)).listen(PORT, '0.0.0.0');
`;

const appUnit = `[Service]
EnvironmentFile=/etc/app/app.env
ExecStart=/usr/local/bin/app
[Install]
WantedBy=multi-user.target
`;

/** Returns a script that prints the response from a local port. */
export const get = (port: number): string => `curl --noproxy '*' -fsS --max-time 5 http://127.0.0.1:${port}/`;

/** Starts the machine before the file's tests, and removes it after them. */
export function useDaemons(name: string): Container {
  const network = `slipway-${name}-${process.pid}`;
  const machine = new Container({
    target: 'daemons',
    network,
    hostname: 'web-1.slipway.test',
    mounts: [`${projectRoot()}:/opt/slipway`],
    // nft changes the container's own network namespace.
    capabilities: ['NET_ADMIN'],
  });

  beforeAll(async () => {
    await docker('network', 'create', '--internal', network);
    await machine.start();
    await machine.writeFile('/usr/local/bin/app', daemon);
    await machine.writeFile('/etc/systemd/system/app.service', appUnit);
    await machine.run(`cd /usr/local/bin; chmod 755 app; cp app api; systemctl daemon-reload
      systemd-run --unit other --setenv PORT=${usedPort} --setenv TEXT=other /usr/local/bin/app`);
    await machine.waitFor(get(usedPort));
  });

  afterEach(async ({ task }) => {
    if (task.result?.state !== 'fail') return;
    process.stderr.write(`${await machine.run('journalctl --no-pager --lines 40')}\n`);
  });

  afterAll(async () => {
    await machine.remove();
    await docker('network', 'rm', network);
  });

  return machine;
}
