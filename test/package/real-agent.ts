// Provisions a real agent with an installed `slipway` command.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { freePorts } from '../../cli/demo/launch/ports.js';
import { startProcess } from '../support/e2e/site-processes.js';
import { testFolder } from '../support/fakes/fake-terminal.js';
import { run } from '../support/user-shell.js';

/** `init` does not write these settings. */
const defaultMonitorPorts = {
  discovery: 'monitor_port: 7411\n',
  provisioner: 'monitor_port: 7421\n',
  agent: '',
};

/** Follows the README's steps for this machine. It uses free ports, because the container tests hold the default ones. */
export async function expectProvisionedAgent(command: string): Promise<void> {
  const home = testFolder();
  const slipway = (...args: string[]) => run(home, 'env', `XDG_CONFIG_HOME=${home}`, command, ...args);
  await slipway('init', 'site', '--host', '127.0.0.1');

  const ports: Record<string, number> = await freePorts(['7410', '7411', '7412', '7420', '7421', '7430']);
  for (const service of ['discovery', 'provisioner', 'agent'] as const) {
    const file = join(home, 'site', `${service}.yaml`);
    const settings = readFileSync(file, 'utf8') + defaultMonitorPorts[service];
    writeFileSync(
      file,
      settings.replace(/\b74\d\d\b/g, (port) => `${ports[port] ?? port}`),
    );
    startProcess(command, [service, '--config', file], { cwd: home });
  }

  const fleet = () => slipway('fleet', '--json', '--provisioner', `127.0.0.1:${ports['7420']}`);
  const state = async () => JSON.parse(await fleet()).records[0]?.state;
  await expect.poll(state, { interval: 500, timeout: 120_000 }).toBe('NODE_STATE_CONFIRMED');
  expect(readFileSync(join(home, 'site/node/hello.txt'), 'utf8')).toContain('was provisioned by Slipway');
}
