// Runs the commands that `slipway init` prints, as real processes.

import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { release } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { builtFile } from '../../cli/demo/launch/programs.ts';
import { until } from '../../cli/demo/launch/until.ts';
import { testFolder } from '../support/fakes/fake-terminal.ts';
import { moveToFreePorts } from '../support/free-ports.ts';

test('the three commands confirm this machine and write only the site and its context', async () => {
  const root = testFolder();
  const site = join(root, `Ann's "first" site`);
  const elsewhere = join(root, 'elsewhere');
  mkdirSync(elsewhere);
  const main = builtFile('cli/main.js');
  const options = { cwd: elsewhere, env: { PATH: process.env.PATH, HOME: elsewhere, TMPDIR: elsewhere } };
  const slipway = async (...args: string[]) =>
    (await promisify(execFile)(process.execPath, [main, ...args], options)).stdout;

  await slipway('init', site, '--host', '127.0.0.1');
  const helper = join(site, 'helper.sh');
  const recordInput = '\nprintf %s "$input" >"$(dirname "$0")/input.json"\n';
  writeFileSync(helper, readFileSync(helper, 'utf8') + recordInput);

  const services = ['discovery', 'provisioner', 'agent'];
  await moveToFreePorts([
    ...services.map((service) => join(site, `${service}.yaml`)),
    join(elsewhere, '.config/slipway/contexts/Ann-s-first-site.json'),
  ]);

  let log = '';
  for (const service of services) {
    const child = spawn(
      process.execPath,
      [main, service, '--config', join(site, `${service}.yaml`)],
      options,
    );
    const closed = once(child, 'close');
    for (const stream of [child.stdout, child.stderr]) {
      stream.on('data', (chunk) => {
        log += chunk;
      });
    }
    onTestFinished(async () => {
      child.kill('SIGTERM');
      await closed;
    });
  }

  // The context that init saved provides the address and the certificate.
  const listConfirmed = ['events', '--since', '1h', '--json', '--type', 'node-confirmed'];
  // The command fails until the provisioner is listening.
  const isConfirmed = () =>
    slipway(...listConfirmed).then(
      (output) => JSON.parse(output).events.length > 0,
      () => false,
    );
  await until(isConfirmed, { what: 'confirmation', timeoutMs: 90_000, everyMs: 500 }).catch((error) =>
    expect.fail(`${error}\n${log}`),
  );

  const { identity, inventory } = JSON.parse(readFileSync(join(site, 'input.json'), 'utf8'));
  expect(JSON.parse(inventory).facts).toMatchObject({
    kernel: { release: release() },
    cpu: { cores: expect.any(Number) },
  });
  expect(readFileSync(join(site, 'node/hello.txt'), 'utf8')).toBe(
    `${identity} was provisioned by Slipway.\n`,
  );
  expect(await slipway('version')).toMatch(/^Client: (\S+)\nServer: \1\n$/);
  expect(readdirSync(elsewhere, { recursive: true }).toSorted()).toEqual([
    '.config',
    ...['', '/contexts', '/contexts/Ann-s-first-site.json', '/current-context'].map(
      (path) => `.config/slipway${path}`,
    ),
  ]);
  expect(readdirSync(root)).toHaveLength(2);
});
