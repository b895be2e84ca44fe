import { execFileSync, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { connect, createServer } from 'node:tls';
import { expect, onTestFinished, test } from 'vitest';
import { authoritySettings, createAuthorities } from '../../../cli/site/certs/authorities.ts';
import { snapshot } from '../../support/directory-snapshot.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { Site, slipway } from './site.ts';

const identity = 'web1.example.net';

test('a node is refused, then gets certificates that clients accept and that a rollback restores', async ({
  skip,
}) => {
  skip(spawnSync('ssh-keygen', ['-?']).error !== undefined, 'ssh-keygen is not on the PATH');
  const authorities = temporaryDirectory();
  await createAuthorities(authorities, new Date());
  const env = Object.fromEntries(
    Object.entries(authoritySettings(authorities)).map(([key, path]) => [
      `SLIPWAY_CERTIFICATES_${key.toUpperCase()}`,
      path,
    ]),
  );
  const site = await Site.start(env);
  const output = async (...args: string[]) => (await site.operator(...args)).stdout.replace(/\s+/g, ' ');
  const etc = site.newDirectory('etc');
  const [tls, hostKey] = [join(etc, 'tls'), join(etc, 'ssh_host_ed25519_key')];
  execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', hostKey]);
  site.reply({ refuse: true, msg: 'not in the inventory' });
  const broken = join(site.root, 'broken');
  site.agent({
    SLIPWAY_IDENTITY: identity,
    SLIPWAY_ALLOWED_PATHS: etc,
    SLIPWAY_HOOKS_ACTIVATE: `test ! -e '${broken}'`,
  });
  await site.provisioner.logged(/run finished: REFUSED/);
  expect(await output('why', identity)).toMatch(/is inactive\..* not in the inventory/);
  expect(await output('fleet', '--state', 'refused', '--verbose')).toMatch(
    /web1\S+ inactive refused .*NODE_REFUSED/,
  );
  expect(await output('hosts')).toContain('REFUSED');
  expect(await output('events', '--since', '1h', '--outcome', 'refused')).toContain('not in the inventory');
  expect(await output('helper', 'test', identity)).toContain('would end as REFUSED');

  site.reply({ issue_certificate: { ssh: { directory: site.root } } });
  await site.operator('provision', identity);
  await site.provisioner.logged(
    /run finished: FAILED.*outside config_dir|outside config_dir.*run finished: FAILED/,
  );

  const group = String(process.getgid?.());
  const names = ['*.example.net', '127.0.0.1'];
  site.reply({
    issue_certificate: { tls: { directory: tls, names, lifetime: '1h', group }, ssh: { directory: etc } },
  });
  expect(await output('helper', 'test', identity)).toContain(
    'a TLS certificate for *.example.net, 127.0.0.1',
  );
  await site.operator('provision', identity);
  await site.confirmed();
  expect(readdirSync(join(site.directory, 'node'))).toContain('server.jwt');
  expect(statSync(join(tls, 'key.pem')).mode & 0o777).toBe(0o640);
  expect(await output('status', '--verbose')).toContain('certificates.ca_cert: expires');
  const expiresAt = /"credentialExpiresAt": ?"([^"]+)"/.exec(await output('fleet', '--json'))?.[1] ?? '';
  expect(Date.parse(expiresAt)).toBeLessThanOrEqual(Date.now() + 3_600_000);

  const show = async (...flags: string[]) =>
    (await slipway(['ca', 'show', '--config', join(site.directory, 'provisioner.yaml'), ...flags], env))
      .stdout;
  const read = (name: string) => readFileSync(join(tls, name), 'utf8');
  const ca = await show();
  expect(read('ca.pem')).toBe(ca);
  const server = createServer({ key: read('key.pem'), cert: read('cert.pem') }).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const client = connect({
    host: '127.0.0.1',
    port: (server.address() as AddressInfo).port,
    servername: identity,
    ca,
  });
  await once(client, 'secureConnect');
  expect(client.authorized).toBe(true);
  client.end();

  const input = (await show('--ssh', identity)).replace(`@cert-authority ${identity} `, '');
  const fingerprint = execFileSync('ssh-keygen', ['-l', '-f', '-'], { input, encoding: 'utf8' }).split(
    ' ',
  )[1];
  expect(execFileSync('ssh-keygen', ['-L', '-f', `${hostKey}-cert.pub`], { encoding: 'utf8' })).toContain(
    `Signing CA: ED25519 ${fingerprint}`,
  );

  const before = snapshot(etc);
  writeFileSync(broken, '');
  await site.operator('reprovision', identity);
  await site.provisioner.logged(/activation failed/i);
  expect(snapshot(etc)).toEqual(before);
});
