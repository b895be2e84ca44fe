// Tests that a production site withstands the loss of its store, and a restored copy beside it.

import { once } from 'node:events';
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { freePorts } from '../../cli/demo/launch/ports.ts';
import {
  loseAndRestore,
  nodeName,
  openWithNode,
  patiently,
  productionSite,
} from '../support/e2e/production-site.ts';
import { startService } from '../support/e2e/site-processes.ts';

/** Gives a site a chat webhook for problems and bindings. Returns a function that returns all posted text. */
async function addChat(directory: string): Promise<() => string> {
  let posted = '';
  const server = createServer((request, response) => {
    request.on('data', (chunk) => {
      posted += chunk;
    });
    request.on('end', () => response.end('ok'));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  const chat = {
    name: 'chat',
    url,
    format: 'slack',
    interval: '1s',
    types: ['problem-started', 'binding-changed'],
  };
  appendFileSync(join(directory, 'provisioner.yaml'), `webhooks: ${JSON.stringify([chat])}\n`);
  return () => posted;
}

test('a lost data_dir gives no name away, and its backup brings the node back', {
  timeout: 400_000,
  tags: 'extended',
}, async () => {
  const site = await productionSite();
  await loseAndRestore(site, () => rm(join(site.site, 'data'), { recursive: true }));
});

test('a copy changes neither its original nor a node, until it replaces the original', {
  timeout: 400_000,
}, async () => {
  const site = await productionSite();
  const { root, file, keyFile, run, ok, json, hasProblems, apply } = site;
  const { services } = await openWithNode(site);
  const directory = join(root, 'drill');
  // The second restore finds the context of the first.
  for (const flags of [[], ['--force']])
    await ok('restore', file, directory, '--identity', keyFile, ...flags);
  const inDrill = ['--context', 'drill'];
  expect(await run('pause', ...inDrill)).toMatchObject({
    code: 1,
    err: expect.stringContaining('Nothing was changed'),
  });
  expect(await run('status', ...inDrill)).toMatchObject({ err: expect.stringContaining('can only read') });
  // These commands use the copy's files, and the current context or the copy's address.
  for (const command of [
    ['backup', join(root, 'mixed')],
    ['operator', 'revoke', 'viewer'],
    ['ca', 'rotate'],
  ]) {
    const result = await run(...command, '--site', directory);
    expect(result).toMatchObject({ code: 1, err: expect.stringContaining('are for a restored copy') });
  }
  expect((await json('status')).pause.paused).toBe(false);

  const posted = await addChat(directory);
  const { api } = await freePorts(['api']);
  const atCopy = [...inDrill, '--provisioner', `127.0.0.1:${api}`];
  const copy = startService('provisioner', directory, { SLIPWAY_LISTEN: `127.0.0.1:${api}` });
  await hasProblems(['ORIGINAL_RUNNING'], ...atCopy);
  const files = [{ path: 'role', content: 'rehearsal' }];
  const profiles = [{ name: 'web', match: { identity: '*' }, certificate: { directory: 'tls' }, files }];
  writeFileSync(join(site.site, 'profiles.yaml'), JSON.stringify({ profiles }));
  const role = () => readFileSync(join(root, 'real/node/role'), 'utf8');
  expect(
    (await run('apply', join(site.site, 'profiles.yaml'), '--yes', '--wait', '3s', ...atCopy)).code,
  ).not.toBe(0);
  await ok('identity', 'retire', nodeName, ...atCopy);
  await site.renews('real');
  expect(role).toThrow('ENOENT');
  await expect.poll(posted, patiently).toContain('its original is running');
  expect(posted()).not.toContain(nodeName);

  // The original leaves its entry at discovery, as a host that has lost power does.
  await copy.stop();
  await ok('restore', file, join(root, 'moved'), '--identity', keyFile);
  await services.provisioner.stop('SIGKILL');
  startService('provisioner', join(root, 'moved'));
  await ok('context', 'use', 'moved');
  await hasProblems(['ENROLMENT_CLOSED']);
  await apply();
  expect(role()).toBe('rehearsal');
  // The context from before the restore works too.
  await ok('identity', 'open', '--yes', '--context', 'prod');
});
