import {
  appendFileSync,
  existsSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { Site, timeoutMs } from './site.js';

const identity = 'web1.example.net';

test('an update does what its plan said, and the plan follows the settings of the agent', async () => {
  const site = await Site.start();
  const at = (path: string) => join(site.root, path);
  const read = (path: string) => readFileSync(at(path), 'utf8');
  const plan = async () => JSON.parse((await site.operator('plan', '--json')).stdout).nodes[0];
  const edit = (...paths: string[]) => {
    const files = paths.map((path) => ({ path: at(path), content: 'new' }));
    const profile = { name: 'web', match: { identity }, certificate: { directory: at('tls') }, files };
    writeFileSync(at('profiles'), JSON.stringify({ profiles: [profile] }));
    renameSync(at('profiles'), join(site.directory, 'profiles.yaml'));
    return plan();
  };
  const services = ['restored', 'deleted', 'left', 'same', 'tls'].map((name) => [
    name,
    { paths: [site.newDirectory(name)], activate: `echo ${name} >> '${at('hooks')}'` },
  ]);
  appendFileSync(
    join(site.directory, 'agent.yaml'),
    `\nservices: ${JSON.stringify(Object.fromEntries(services))}\n`,
  );
  writeFileSync(at('restored/a'), 'original');
  symlinkSync(at('restored/a'), at('link'));
  writeFileSync(at('left/a'), Buffer.alloc(2 ** 24 + 1));
  await edit('link', 'deleted/a', 'left/a', 'same/a');
  const agent = site.agent({ SLIPWAY_IDENTITY: identity });
  await site.confirmed();
  expect((await plan()).result).toContain('UNCHANGED');

  const { effects } = await edit('same/a');
  expect(effects).toMatchObject({
    restored: [at('link')],
    deleted: [at('deleted/a')],
    leftInPlace: [at('left/a')],
    services: ['restored', 'deleted'],
  });
  expect((await site.operator('plan', '--allow-removal')).stdout).toContain('update --all --allow-removal');
  rmSync(at('hooks'));
  expect(await site.operator('update', identity)).toMatchObject({ code: 0 });
  expect([read('link'), existsSync(at('deleted/a')), read('left/a')]).toEqual(['original', false, 'new']);
  expect(read('hooks').trim().split('\n')).toEqual(effects.services);
  expect((await plan()).result).toContain('UNCHANGED');

  expect(await edit('same/a', 'other/a')).toMatchObject({
    reason: 'PATH_NOT_ALLOWED',
    refusedPaths: [at('other/a')],
  });
  expect(await site.operator('update', identity)).toMatchObject({ code: 1 });
  await agent.stop();
  site.agent({ SLIPWAY_IDENTITY: identity, SLIPWAY_ALLOWED_PATHS: at('other') });
  await expect.poll(plan, { timeout: timeoutMs, interval: 1_000 }).toMatchObject({ added: [at('other/a')] });
});
