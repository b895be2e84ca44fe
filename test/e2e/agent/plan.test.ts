import { execFileSync } from 'node:child_process';
import { hash } from 'node:crypto';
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
import { snapshot } from '../../support/directory-snapshot.ts';
import { writeProfiles } from '../../support/profiles.ts';
import { Site, timeoutMs } from './site.ts';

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
  writeFileSync(at('left/a'), 'original');
  await edit('link', 'deleted/a', 'left/a', 'same/a');
  const first = site.agent({ SLIPWAY_IDENTITY: identity });
  await site.confirmed();
  expect((await plan()).result).toContain('UNCHANGED');

  // A replaced file stays in place if the node has lost its original.
  await first.stop();
  rmSync(join(site.directory, 'agent-state/state/originals', hash('sha256', at('left/a'))));
  const agent = site.agent({ SLIPWAY_IDENTITY: identity });
  const dropAll = async () => (await edit('same/a')).effects?.leftInPlace;
  await expect.poll(dropAll, { timeout: timeoutMs, interval: 1_000 }).toHaveLength(1);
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

test('a file that leaves a directory source leaves the node, and a supplied EC key arrives', async () => {
  const site = await Site.start();
  const app = site.newDirectory('app');
  const ssldir = site.newDirectory('ssl');
  const openssl = (args: string, cwd: string) =>
    execFileSync('openssl', args.split(' '), { cwd, stdio: 'pipe' });
  openssl('ecparam -genkey -name prime256v1 -out bought.key', site.directory);
  openssl(`req -x509 -key bought.key -subj /CN=${identity} -out bought.pem`, site.directory);
  const profile = {
    name: 'web',
    match: { identity },
    files: [{ path: app, source: 'tree' }],
    supplied_certificate: { certificate: { source: 'bought.pem' }, key: { source: 'bought.key' }, ssldir },
  };
  writeProfiles(
    JSON.stringify({ profiles: [profile] }),
    { 'tree/a': 'a', 'tree/tls/b': 'b' },
    site.directory,
  );
  const plan = async () => JSON.parse((await site.operator('plan', '--json')).stdout).nodes[0];
  // The command waits for the provisioner to reload.
  await plan();
  site.agent({ SLIPWAY_IDENTITY: identity, SLIPWAY_ALLOWED_PATHS: `${app},${ssldir}` });
  await site.confirmed();
  expect(readFileSync(join(app, 'tls/b'), 'utf8')).toBe('b');
  expect(openssl('pkey -in private.pem -pubout', ssldir)).toEqual(
    openssl('x509 -in certificate.pem -pubkey -noout', ssldir),
  );

  rmSync(join(site.directory, 'tree/tls/b'));
  expect((await plan()).effects).toMatchObject({ deleted: [join(app, 'tls/b')] });
  expect(await site.operator('update', identity)).toMatchObject({ code: 0 });
  expect([existsSync(join(app, 'a')), existsSync(join(app, 'tls/b'))]).toEqual([true, false]);
});

test.runIf(process.geteuid?.() === 0)(
  'a revert resets the attributes that its plan lists, also those of a key',
  async () => {
    const site = await Site.start();
    const app = site.newDirectory('app');
    const edit = (file: object, certificate: object, directories?: object[]) => {
      const files = [{ path: `${app}/etc/conf`, content: 'a', ...file }];
      const profile = {
        name: 'web',
        match: { identity },
        files,
        directories,
        certificate: { directory: app, ...certificate },
      };
      writeFileSync(join(site.root, 'profiles'), JSON.stringify({ profiles: [profile] }));
      renameSync(join(site.root, 'profiles'), join(site.directory, 'profiles.yaml'));
      return site.operator('plan');
    };
    const attributes = () =>
      Object.entries(snapshot(app)).map(([path, text]) => [path, ...text.split(' ', 2)]);
    await edit({}, {});
    site.agent({ SLIPWAY_IDENTITY: identity, SLIPWAY_ALLOWED_PATHS: app });
    await site.confirmed();
    const before = attributes();

    const change = await edit({ mode: '0600', owner: '1002' }, { group: '1001' }, [
      { path: `${app}/etc`, owner: '1002' },
    ]);
    expect(change.stdout).not.toContain('reset');
    expect(await site.operator('update', identity)).toMatchObject({ code: 0 });
    expect(attributes()).toContainEqual(['key.pem', '100640', '0:1001']);

    const { stdout } = await edit({}, {});
    expect(stdout.replaceAll(app, '').match(/(?<=reset +)\/.*/g)).toEqual([
      '/ca.pem (group returns to 0)',
      '/cert.pem (group returns to 0)',
      '/etc/ (owner returns to 0)',
      '/etc/conf (mode returns to 0644, owner returns to 0)',
      '/key.pem (group returns to 0)',
    ]);
    expect(await site.operator('update', identity)).toMatchObject({ code: 0 });
    expect(attributes()).toEqual(before);
  },
);
