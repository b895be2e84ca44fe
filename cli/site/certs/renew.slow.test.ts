import { execFileSync } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { decodeJwt } from 'jose';
import { describe, expect, test } from 'vitest';
import { pinOf } from '../../../shared/trust/ca-pin.ts';
import { parseStatements } from '../../../shared/trust/ca-statement.ts';
import { slipway, testFolder } from '../../../test/support/fakes/fake-terminal.ts';
import { initNetworkedTrial } from '../../../test/support/networked-trial.ts';
import { siteFile } from '../layout.ts';

const inYear = (year: number) => new Date(Date.now() + year * 365 * 86_400_000);
const members = ['discovery', 'provisioner', 'operator', 'viewer'];

async function newSite(...flags: string[]) {
  const directory = testFolder();
  await initNetworkedTrial(directory, 'site.example.net', flags, inYear(0));
  const path = (name: string) => siteFile(directory, name);
  const read = (name: string) => readFileSync(path(name), 'utf8');
  const renew = async (year: number, ...args: string[]) => {
    const result = await slipway(['certs', 'renew', directory, ...args], { now: inYear(year) });
    return { ...result, renewed: (result.out.match(/^renewed .*/gm) ?? []).map((line) => basename(line)) };
  };
  const verify = (year: number, names = members) => {
    const time = String(Math.floor(inYear(year).getTime() / 1000));
    const files = names.map((name) => path(`certs/${name}.pem`));
    const args = ['verify', '-x509_strict', '-attime', time, '-CAfile', path('certs/ca.pem'), ...files];
    expect(String(execFileSync('openssl', args)).match(/: OK/g)).toHaveLength(names.length);
  };
  return { directory, path, read, renew, verify };
}

describe('slipway certs renew', () => {
  test('changes nothing in a new site, which is valid for over five years', async () => {
    const site = await newSite();
    expect(await site.renew(0)).toMatchObject({ code: 0, renewed: [] });
    site.verify(5.9);
  });

  test.each<string[]>([[], ['--compose']])(
    'renews an expired site once, under the same keys %s',
    async (...flags) => {
      const site = await newSite(...flags);
      const keys = () =>
        ['node-ca.pem', 'certs/ca.pem', 'certs/operator.pem'].map(
          (name) => pinOf(new X509Certificate(site.read(name))).caKeySha256,
        );
      const [before, oldCa] = [keys(), site.read('certs/ca.pem')];
      // The command cannot read the revocations on a volume.
      const assume = flags.includes('--compose') ? ['--assume-not-revoked'] : [];
      expect((await site.renew(11, ...assume)).renewed).toHaveLength(8);

      expect(keys()).toEqual(before);
      site.verify(11);
      site.verify(16);
      expect(site.read('certs/ca.pem')).toContain(oldCa);
      expect(parseStatements(site.read('ca-statements.json')).map(({ cas }) => cas.join(''))).toEqual([
        String(new X509Certificate(site.read('certs/ca.pem'))),
      ]);
      expect(decodeJwt(site.read('provisioning.jwt')).exp).toBeGreaterThan(inYear(20).getTime() / 1000);
      expect(site.read('cloud-init.yaml')).toContain(site.read('provisioning.jwt'));
      expect(await site.renew(11)).toMatchObject({ code: 0, renewed: [] });
      const mint = [
        'token',
        'provisioning',
        site.path('new.jwt'),
        '--signing-key',
        site.path('site.seed'),
        '--ca',
        site.path('certs/ca.pem'),
      ];
      expect(await slipway(mint)).toMatchObject({ code: 0 });
    },
  );

  test('extends one-year certificates at once, including additional operators', async () => {
    const site = await newSite();
    await slipway(['certs', 'dev', site.path('certs'), '--force', '--operator', 'dashboard'], {
      now: inYear(0),
    });
    await site.renew(0);
    site.verify(5, [...members, 'dashboard']);
  });

  test("does not revive an additional operator's temporary certificate", async () => {
    const site = await newSite();
    await slipway(['certs', 'dev', site.path('certs'), '--operator', 'visitor', '--days', '7'], {
      now: inYear(0),
    });
    expect(await site.renew(1)).toMatchObject({
      code: 0,
      renewed: [],
      out: expect.stringContaining('operator add visitor'),
    });
  });

  test('repairs a renewal that ran with a clock in the future', async () => {
    const site = await newSite();
    await site.renew(30);
    expect((await site.renew(0)).renewed).toContain('node-ca.pem');
    site.verify(0);
  });

  test('adds host names to the services, and keeps their other names', async () => {
    const site = await newSite();
    const before = new X509Certificate(site.read('certs/discovery.pem')).subjectAltName;
    const { renewed } = await site.renew(0, '--host', 'New.example.net', '--host', '2001:db8::1');
    expect(renewed).toEqual(['discovery.pem', 'provisioner.pem']);
    expect(new X509Certificate(site.read('certs/discovery.pem')).subjectAltName).toBe(
      `${before}, DNS:new.example.net, IP Address:2001:DB8:0:0:0:0:0:1`,
    );
  });

  test('keeps the constraints of an RSA node CA that was saved with a BOM and CRLF', async () => {
    const site = await newSite();
    const request =
      'req -x509 -newkey rsa:2048 -nodes -subj /O=Example/CN=root -addext nameConstraints=permitted;DNS:example.net -keyout node-ca-key.pem -out node-ca.pem';
    execFileSync('openssl', request.split(' '), { cwd: site.directory, stdio: 'ignore' });
    writeFileSync(site.path('node-ca.pem'), `\uFEFF${site.read('node-ca.pem').replaceAll('\n', '\r\n')}`);
    expect((await site.renew(1)).renewed).toEqual(['node-ca.pem']);
    expect(String(execFileSync('openssl', ['x509', '-text', '-in', site.path('node-ca.pem')]))).toMatch(
      /Permitted:\s+DNS:example.net/,
    );
  });

  test("renews the other files and fails if the site CA's key is offline", async () => {
    const site = await newSite();
    rmSync(site.path('certs/ca-key.pem'));
    expect(await site.renew(6)).toMatchObject({
      code: 1,
      renewed: ['node-ca.pem', 'provisioning.jwt'],
      out: expect.stringContaining('ca-key.pem is missing'),
    });
  });

  test('is the advice of "certs dev" for a CA near or past its end, and works on its directory', async () => {
    const directory = join(testFolder(), 'development');
    const dev = (year: number) => slipway(['certs', 'dev', directory, '--force'], { now: inYear(year) });
    await dev(0);
    for (const year of [9.9, 11]) expect((await dev(year)).err).toContain('slipway certs renew');
    await slipway(['certs', 'renew', directory], { now: inYear(11) });
    expect(await dev(11)).toMatchObject({ code: 0, err: '' });
  });
});
