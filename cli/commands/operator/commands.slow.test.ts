import { createPrivateKey, X509Certificate } from 'node:crypto';
import {
  chownSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { slipway, testFolder } from '../../../test/support/fakes/fake-terminal.ts';
import { freePorts } from '../../demo/launch/ports.ts';
import { mounts, siteFile } from '../../site/layout.ts';

/** Creates a site whose services are not running. */
async function newSite(...flags: string[]) {
  const home = testFolder();
  const [site, file] = [join(home, 'site'), join(home, 'access.json')];
  const env = { HOME: home, SLIPWAY_PROVISIONER: `127.0.0.1:${(await freePorts(['api'])).api}` };
  const run = (...argv: string[]) => slipway(argv, { env });
  await run('init', site, '--host', 'site.example.invalid', ...flags);
  const add = (...more: string[]) => run('operator', 'add', 'ops-2', '--output', file, ...more);
  const list = async (now = new Date()): Promise<string[]> =>
    JSON.parse((await slipway(['operator', 'list', '--json'], { env, now })).out).operators.map(
      ({ name, role, state }: Record<string, string>) => `${name} ${role} ${state}`,
    );
  return { home, env, site, file, run, add, list };
}

/** Returns the path of each entry below a directory, with the text of each file. */
function contentsOf(directory: string): string[][] {
  return readdirSync(directory, { recursive: true, encoding: 'utf8' }).map((name) => {
    const path = join(directory, name);
    return statSync(path).isFile() ? [name, readFileSync(path, 'utf8')] : [name];
  });
}

it('writes a private file with public addresses, which can be imported again after a renewal', async () => {
  const { home, file, run, add } = await newSite();
  for (const prefix of ['', '\uFEFF']) {
    expect((await add()).code).toBe(0);
    const text = readFileSync(file, 'utf8');
    expect(statSync(file).mode & 0o777).toBe(0o600);
    expect(JSON.parse(text)).toMatchObject({
      provisioner: 'site.example.invalid:7420',
      discovery: 'site.example.invalid:7412',
    });
    writeFileSync(file, prefix + text.replaceAll('\n', '\r\n'));
    expect((await run('context', 'import', file)).code).toBe(0);
    expect(readFileSync(join(home, '.config/slipway/contexts/ops-2.tls/key.pem'), 'utf8')).toBe(
      JSON.parse(text).key,
    );
  }
  expect((await run('context', 'import', file, '--name', 'site')).code).toBe(1);
  const text = readFileSync(file, 'utf8');
  for (const damaged of [
    text.slice(0, -50),
    text.replace('ops-2', '../x'),
    text.replace('BEGIN PRIVATE', ''),
  ]) {
    writeFileSync(file, damaged);
    expect((await run('context', 'import', file)).code).toBe(2);
  }
});

it("imports one person's files for two named sites as two contexts, and renews each", async () => {
  const { file, run, add } = await newSite();
  await add();
  const access = JSON.parse(readFileSync(file, 'utf8'));
  const names: string[] = [];
  for (const site of ['staging', 'eu production', 'staging', 'eu production']) {
    writeFileSync(file, JSON.stringify({ ...access, site }));
    names.push(/Saved context (\S+)\./.exec((await run('context', 'import', file)).out)?.[1] ?? '');
  }
  expect(names).toEqual(['ops-2', 'ops-2-eu-production', 'ops-2', 'ops-2-eu-production']);
});

it('writes PEM files instead of an access file or with one, and replaces them at a renewal', async () => {
  const { home, site, file, run, add } = await newSite();
  const pem = join(home, 'new/pem');
  const read = (name: string) => readFileSync(join(pem, `${name}.pem`), 'utf8');
  const first = await run('operator', 'add', 'ops-2', '--pem', pem);
  expect(first.out).toContain('Connect to site.example.invalid:7420; the TLS server name needs no override');
  expect(existsSync('ops-2.slipway.json')).toBe(false);
  expect(new X509Certificate(read('cert')).checkPrivateKey(createPrivateKey(read('key')))).toBe(true);
  expect(read('ca')).toBe(readFileSync(join(site, 'certs/ca.pem'), 'utf8'));

  // The third call finds a key and a certificate that do not match, as after an interrupted call.
  const firstCertificate = read('cert');
  for (const addresses of ['192.0.2.7:7420', 'site.example.invalid:1,192.0.2.7:7420']) {
    writeFileSync(join(pem, 'cert.pem'), firstCertificate);
    const { out } = await add('--pem', pem, '--provisioner', addresses);
    expect(out).toContain('Connect to 192.0.2.7:7420 with the TLS server name provisioner');
    const access = JSON.parse(readFileSync(file, 'utf8'));
    expect(access).toMatchObject({ ca: read('ca'), cert: read('cert'), key: read('key') });
    expect(access.cert).not.toBe(firstCertificate);
    expect(statSync(join(pem, 'key.pem')).mode & 0o777).toBe(0o600);
    renameSync(file, `${file}.old`);
  }
  expect(readdirSync(pem).toSorted()).toEqual(['ca.pem', 'cert.pem', 'key.pem']);
});

it('writes no PEM file over one that belongs to another holder, site or program', async () => {
  const { home, site, run } = await newSite();
  const other = await newSite();
  const add = (pem: string, ...flags: string[]) => run('operator', 'add', 'ops-2', '--pem', pem, ...flags);
  const at = (path: string) => join(home, path);
  for (const directory of ['foreign-ca', 'foreign-key', 'link']) await add(at(directory));
  await run('operator', 'add', 'ops-3', '--pem', at('colleague'));
  await other.add('--pem', at('other-site'));
  copyFileSync(join(other.site, 'certs/ca.pem'), at('foreign-ca/ca.pem'));
  copyFileSync(join(site, 'certs/ca-key.pem'), at('foreign-key/key.pem'));
  mkdirSync(at('only-ca'));
  renameSync(at('link/ca.pem'), at('only-ca/ca.pem'));
  symlinkSync(join(site, 'certs/ca.pem'), at('link/ca.pem'));

  const before = contentsOf(home);
  for (const directory of ['colleague', 'other-site', 'foreign-ca', 'foreign-key', 'only-ca', 'link'])
    expect(await add(at(directory))).toMatchObject({
      code: 1,
      err: expect.stringContaining('already exists'),
    });
  for (const path of ['', join(site, 'certs'), join(site, 'certs/new'), at('only-ca/ca.pem/below')])
    expect((await add(path)).code).toBe(2);
  expect((await add(home, '--output', at('key.pem'))).code).toBe(2);
  expect(contentsOf(home)).toEqual(before);
});

it('signs with an offline key, and writes neither over other files nor into a mount', async () => {
  const { home, site, add } = await newSite();
  const key = join(home, 'offline.pem');
  renameSync(join(site, 'certs/ca-key.pem'), key);
  expect((await add()).err).toContain('--key');
  expect((await add('--key', join(site, 'certs/viewer-key.pem'))).code).toBe(1);
  expect((await add('--key', key, '--output', key)).code).toBe(1);
  for (const mount of mounts) mkdirSync(join(site, mount));
  for (const name of ['provisioner.yaml', 'certs/ca.pem'])
    renameSync(join(site, name), siteFile(site, name, 'compose'));
  expect((await add('--key', key, '--output', join(site, 'public/a.json'))).code).toBe(2);
  expect((await add('--key', key, '--pem', join(site, 'public/new/pem'))).code).toBe(2);
  expect((await add('--key', key)).code).toBe(0);
  expect(readdirSync(join(site, 'certs/operators'))).toHaveLength(1);
});

it('lists each state, and revokes all certificates of a name while the provisioner is down', async () => {
  const { site, run, add, list } = await newSite();
  const other = await newSite();
  await add('--days', '1', '--viewer');
  await add('--operator');
  await run('certs', 'dev', join(other.site, 'certs'), '--operator', 'old');
  renameSync(join(other.site, 'certs/old.pem'), join(site, 'certs/old.pem'));
  expect(await list(new Date(Date.now() + 2 * 86_400_000))).toEqual([
    'old operator ca-dropped',
    'ops-2 viewer expired',
    'ops-2 operator valid',
    'site-admin admin valid',
    'viewer viewer valid',
  ]);
  const refused = [
    ['provisioner'],
    ['discovery'],
    ['operator'],
    [join(site, 'certs/ca.pem')],
    ['viewer', '--site', other.site],
  ];
  for (const argv of refused) expect((await run('operator', 'revoke', ...argv)).code).toBe(2);
  expect((await run('operator', 'revoke', 'nobody')).code).toBe(3);
  expect((await run('operator', 'revoke', 'ops-2')).code).toBe(1);
  expect((await list()).filter((line) => line.endsWith('revoked'))).toEqual([
    'ops-2 viewer revoked',
    'ops-2 operator revoked',
  ]);
});

it('revokes a name together with its key that was replaced', async () => {
  const { site, run, list } = await newSite();
  await run('certs', 'dev', join(site, 'certs'), '--force');
  await run('operator', 'revoke', 'viewer');
  expect((await list()).filter((line) => line.startsWith('viewer'))).toEqual(
    Array(2).fill('viewer viewer revoked'),
  );
});

it('keeps the role of a viewer that is added again', async () => {
  const { add } = await newSite();
  await add('--viewer');
  expect((await add()).out).toContain('Added the viewer ops-2');
});

it('uses the ports that a compose site publishes', async () => {
  const site = testFolder();
  const [compose, file] = [join(site, 'docker-compose.yml'), join(site, 'access.json')];
  await slipway(['init', site, '--host', 'site.example.invalid', '--compose']);
  writeFileSync(compose, readFileSync(compose, 'utf8').replace('- "7420:', '- "8420:'));
  await slipway(['operator', 'add', 'ops-2', '--site', site, '--output', file]);
  expect(JSON.parse(readFileSync(file, 'utf8')).provisioner).toBe('site.example.invalid:8420');
});

it.runIf(process.geteuid?.() === 0)(
  "leaves the records to the site's owner if root adds a colleague",
  async () => {
    const { site, add } = await newSite();
    chownSync(join(site, 'certs'), 4242, 4242);
    await add();
    expect(statSync(join(site, 'certs/operators')).uid).toBe(4242);
  },
);

it("issues an admin only on request, and renews the role of a name's latest certificate", async () => {
  const { env, site, file, run, list } = await newSite();
  let minutes = 0;
  const add = async (...flags: string[]) => {
    const options = { env, now: new Date(Date.now() + ++minutes * 60_000) };
    const { err } = await slipway(['operator', 'add', 'eve', '--output', file, ...flags], options);
    const { subjectAltName = '' } = new X509Certificate(JSON.parse(readFileSync(file, 'utf8')).cert);
    return { roles: subjectAltName.replaceAll('URI:slipway:role:', ''), err };
  };
  const admin = { roles: 'operator, admin', err: '' };
  const demoted = { roles: 'operator', err: expect.stringContaining("also has an admin's certificate") };
  expect(await add()).toEqual({ roles: 'operator', err: '' });
  expect([await add('--admin'), await add()]).toEqual([admin, admin]);
  expect([await add('--operator'), await add()]).toEqual([demoted, demoted]);
  expect((await run('operator', 'add', 'eve', '--admin', '--viewer')).code).toBe(2);
  await add('--admin');
  const revocations = join(site, 'revoked-tokens.txt');
  const valid = readFileSync(revocations, 'utf8');
  writeFileSync(revocations, `${valid}sha256:typo\n`);
  expect((await add()).err).toContain('cannot check whether the admin eve is revoked');
  writeFileSync(revocations, valid);
  await run('operator', 'revoke', 'eve', '--yes');
  expect((await list()).filter((line) => line.startsWith('eve admin'))).toEqual(
    Array(3).fill('eve admin revoked'),
  );
  expect(await add()).toEqual({ roles: 'operator', err: expect.stringContaining('eve was revoked') });

  const settings = join(site, 'provisioner.yaml');
  writeFileSync(
    settings,
    readFileSync(settings, 'utf8').replace('tls:\n', 'tls:\n  roles: {operator: URI:own}\n'),
  );
  expect((await add('--admin')).err).toContain('add "URI:slipway:role:admin" to tls.roles.admin');
});

it("keeps a colleague named admin apart from the site's own admin", async () => {
  const { file, run, list } = await newSite('--production');
  expect((await run('operator', 'add', 'admin', '--output', file)).code).toBe(0);
  await run('operator', 'revoke', 'admin');
  expect(await list()).toEqual(['admin operator revoked', 'site-admin admin valid', 'viewer viewer valid']);
});

it("renews and revokes the site's admin by its former name", async () => {
  const { file, run, list } = await newSite('--production');
  for (let round = 0; round < 2; round++)
    expect((await run('operator', 'add', 'operator', '--output', file)).code).toBe(0);
  expect(new Set(await list())).toEqual(new Set(['site-admin admin valid', 'viewer viewer valid']));
  expect((await run('context', 'import', file)).code).toBe(0);
  await run('operator', 'revoke', 'operator', '--yes');
  expect(new Set(await list())).toEqual(new Set(['site-admin admin revoked', 'viewer viewer valid']));
});

it('lists whole key hashes within 80 columns', async () => {
  const { env, run } = await newSite('--production');
  const { operators } = JSON.parse((await run('operator', 'list', '--json')).out);
  const { out } = await slipway(['operator', 'list'], { env: { ...env, NO_COLOR: '1' }, columns: 80 });
  expect(out.split('\n').filter(({ length }) => length > 80)).toEqual([]);
  expect(out.match(/[0-9a-f]{64}/g)).toEqual(operators.map(({ keyHash }: { keyHash: string }) => keyHash));
});
