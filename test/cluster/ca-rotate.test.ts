// Rotates the site CA while each service runs from its own copy of the site, which receives new files late.

import { cpSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { freePorts } from '../../cli/demo/launch/ports.ts';
import { startService, type TestProcess } from '../support/e2e/site-processes.ts';
import { slipway } from '../support/fakes/fake-terminal.ts';
import { sharedPostgres } from '../support/postgres/fixture.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

const names = ['d1', 'd2', 'm1', 'm2'] as const;
type Name = (typeof names)[number];

const postgres = sharedPostgres();
const patience = { timeout: 90_000, interval: 300 };

/** The operator reaches only m1, and only m2 watches d2. */
async function startSite() {
  const root = temporaryDirectory();
  const site = join(root, 'site');
  await slipway(['init', site, '--host', '127.0.0.1'], { env: { HOME: root } });
  const { url } = await postgres().createDatabase();
  const ports = await freePorts(names);
  const address = (name: Name) => `127.0.0.1:${ports[name]}`;

  function copyTo(...services: Name[]): void {
    for (const name of services) cpSync(site, join(root, name), { recursive: true });
  }

  async function start(name: Name, discovery?: Name): Promise<TestProcess> {
    const directory = join(root, name);
    const common = { SLIPWAY_LISTEN: address(name), SLIPWAY_MONITOR_PORT: '0' };
    const member = {
      SLIPWAY_CLUSTER_URL: url,
      SLIPWAY_CLUSTER_NAME: name,
      SLIPWAY_DATA_DIR: join(directory, 'data'),
    };
    const service = discovery
      ? startService('provisioner', directory, {
          ...common,
          ...member,
          SLIPWAY_DISCOVERY: address(discovery),
        })
      : startService('discovery', directory, { ...common, SLIPWAY_LISTEN_NODES: '127.0.0.1:0' });
    await expect.poll(service.output, patience).toContain('"started"');
    return service;
  }

  /** Repeats the command until its output has the text, and returns that output. */
  async function rotateUntil(text: string, ...flags: string[]): Promise<string> {
    const args = ['ca', 'rotate', 'site', '--site', site, '--provisioner', address('m1'), '--yes', ...flags];
    let output = '';
    await expect
      .poll(async () => {
        const { out, err } = await slipway(args, { env: { HOME: root } });
        output = out + err;
        return output;
      }, patience)
      .toContain(text);
    return output;
  }

  copyTo(...names);
  const [d1, , , m2] = await Promise.all([start('d1'), start('d2'), start('m1', 'd1'), start('m2', 'd2')]);
  const open = ['identity', 'open', '--yes', '--provisioner', address('m1')];
  await expect.poll(async () => (await slipway(open, { env: { HOME: root } })).code, patience).toBe(0);
  const step = (): string =>
    JSON.parse(readFileSync(join(site, 'certs/rotations/1/progress.json'), 'utf8')).step;
  return { d1, m2, address, copyTo, start, rotateUntil, step };
}

test('takes no step until every member and discovery instance has the files of the last one', async () => {
  const { address, copyTo, rotateUntil, step } = await startSite();
  const stages = [
    ['add', 'Step 1 of 3', 'does not trust the new site CA yet'],
    ['switch', 'Step 2 of 3', 'still presents a certificate from the old site CA'],
    ['drop', 'Step 3 of 3', 'still trusts the old site CA'],
  ] as const;
  for (const [name, done, lag] of stages) {
    await rotateUntil(done);
    copyTo('m1', 'd1');
    await rotateUntil(`Waiting: member m2 ${lag}`);
    copyTo('m2');
    const line = `Waiting: discovery ${address('d2')} (seen by m2) ${lag}.`;
    await expect.poll(async () => (await rotateUntil(line)).match(/^Waiting.*/gm), patience).toEqual([line]);
    expect(step()).toBe(name);
    copyTo('d2');
  }
  await rotateUntil('Finished');
}, 600_000);

test('continues without stopped services, and detects one that returns with its old files', {
  tags: 'extended',
  timeout: 600_000,
}, async () => {
  const { d1, m2, address, copyTo, start, rotateUntil, step } = await startSite();
  const discovery = `discovery ${address('d1')} (seen by m1)`;
  await rotateUntil('Step 1 of 3');
  await Promise.all([d1.stop(), m2.stop('SIGKILL')]);
  copyTo('m1');
  await expect
    .poll(async () => (await rotateUntil('Waiting')).match(/^Waiting.*/gm), patience)
    .toEqual([expect.stringContaining(`${discovery} cannot be reached`)]);
  expect(step()).toBe('add');

  const output = await rotateUntil('Step 2 of 3', '--skip-unreachable');
  expect(output).toContain(`warning: ${discovery} cannot be reached`);
  expect(output).toContain('warning: member m2 is down');

  // It rejects m1's new certificate, so only the handshake reveals its own.
  copyTo('m1');
  await start('d1');
  await expect
    .poll(async () => (await rotateUntil('Waiting', '--skip-unreachable')).match(/^Waiting.*/gm), patience)
    .toEqual([`Waiting: ${discovery} still presents a certificate from the old site CA.`]);
  expect(step()).toBe('switch');
  copyTo('d1');
  await rotateUntil('Step 3 of 3');
});
