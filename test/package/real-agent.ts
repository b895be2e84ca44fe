// Provisions a real agent with an installed `slipway` command.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { startProcess } from '../support/e2e/site-processes.ts';
import { testFolder } from '../support/fakes/fake-terminal.ts';
import { moveToFreePorts } from '../support/free-ports.ts';
import { run } from '../support/user-shell.ts';

/** Follows the README's steps for this machine. */
export async function expectProvisionedAgent(command: string): Promise<void> {
  const home = testFolder();
  const slipway = (...args: string[]) => run(home, 'env', `XDG_CONFIG_HOME=${home}`, command, ...args);
  await slipway('init', 'site', '--host', '127.0.0.1');

  const services = ['discovery', 'provisioner', 'agent'];
  const fileOf = (service: string) => join(home, 'site', `${service}.yaml`);
  const port = await moveToFreePorts(services.map(fileOf));
  for (const service of services)
    startProcess(command, [service, '--config', fileOf(service)], { cwd: home });

  const fleet = () => slipway('fleet', '--json', '--provisioner', `127.0.0.1:${port}`);
  const state = async () => JSON.parse(await fleet()).records[0]?.state;
  await expect.poll(state, { interval: 500, timeout: 120_000 }).toBe('NODE_STATE_CONFIRMED');
  expect(readFileSync(join(home, 'site/node/hello.txt'), 'utf8')).toContain('was provisioned by Slipway');
}
