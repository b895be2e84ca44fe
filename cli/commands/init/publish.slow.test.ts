import { X509Certificate } from 'node:crypto';
import { appendFileSync, existsSync, mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { loadProvisionerConfig } from '../../../services/provisioner/config.ts';
import { snapshot } from '../../../test/support/directory-snapshot.ts';
import { slipway, testFolder } from '../../../test/support/fakes/fake-terminal.ts';
import { reissueSiteCredentials } from '../../site/certs/renew.ts';
import { siteFile } from '../../site/layout.ts';
import { defaultProfilesFile } from '../../site/profiles.ts';

const runtimes = [{ flags: [] }, { flags: ['--compose'] }];
const operatorUri = 'URI:slipway:role:operator';
const adminUris = `${operatorUri}, URI:slipway:role:admin`;

const init = (site: string, ...flags: string[]) => slipway(['init', site, '--host', '127.0.0.1', ...flags]);
const settingsOf = (site: string) =>
  loadProvisionerConfig({ file: siteFile(site, 'provisioner.yaml'), env: {} }).config;
const operatorOf = (site: string) => new X509Certificate(readFileSync(siteFile(site, 'certs/operator.pem')));

function writeProfiles(site: string, secretsDir: string): void {
  writeFileSync(siteFile(site, 'profiles.yaml'), JSON.stringify({ secrets_dir: secretsDir, profiles: [] }));
}

test.each(runtimes)(
  'init --publish $flags writes a site that --force leaves publishing',
  async ({ flags }) => {
    const site = testFolder();
    for (const more of [['--publish'], ['--force']]) {
      const { code, out, err } = await init(site, ...flags, ...more);
      const warnings =
        more.includes('--force') && flags.length > 0
          ? /^warning: could not check the revocations .*\n(?:warning: cannot check whether .*\n){2}$/
          : /^$/;
      expect({ code, err }).toEqual({ code: 0, err: expect.stringMatching(warnings) });
      expect(out.includes('\n  slipway apply\n')).toBe(more.includes('--publish'));
      const { publish, profiles, secrets_dir: secrets, node_discovery: discovery } = settingsOf(site);
      expect([publish, profiles, secrets]).toEqual([true, undefined, siteFile(site, 'secrets')]);
      expect(discovery).toEqual(['127.0.0.1:7410']);
      const { uid } = statSync(siteFile(site, 'site.seed'));
      expect(statSync(siteFile(site, 'secrets'))).toMatchObject({ mode: 0o40700, uid });
      expect(operatorOf(site).subjectAltName).toBe(adminUris);
    }
    const before = process.cwd();
    onTestFinished(() => process.chdir(before));
    process.chdir(join(site, 'certs'));
    expect(await defaultProfilesFile()).toBe(siteFile(site, 'profiles.yaml'));
  },
);

test.each(runtimes)(
  "a site $flags switches with its profiles' secrets_dir and a new key",
  async ({ flags }) => {
    const site = testFolder();
    await init(site, ...flags);
    const old = operatorOf(site);
    expect(existsSync(siteFile(site, 'secrets'))).toBe(false);
    const root = flags.length > 0 ? '/etc/slipway/provisioner' : site;
    writeProfiles(site, join(root, 'vault/out'));
    for (const more of [['--publish'], []]) {
      const { code, out } = await init(site, '--force', ...more);
      expect(code).toBe(0);
      // Only the switch needs the site's own file to be published.
      expect(out.includes(` ${siteFile(site, 'profiles.yaml')}\n`)).toBe(more.length > 0);
      expect(settingsOf(site)).toMatchObject({ publish: true, secrets_dir: siteFile(site, 'vault/out') });
      // From now on, only the setting counts.
      writeProfiles(site, 'other');
    }
    expect(operatorOf(site).subjectAltName).toBe(adminUris);
    expect(operatorOf(site).publicKey.equals(old.publicKey)).toBe(false);
  },
);

test("a site does not switch if its secrets are beside the site's keys", async () => {
  const site = testFolder();
  await init(site);
  writeProfiles(site, '.');
  const before = snapshot(site);
  const { code, err } = await init(site, '--force', '--publish');
  expect([code, err]).toEqual([1, expect.stringContaining("holds the site's own files")]);
  expect(snapshot(site)).toEqual(before);
});

test.each([
  { flags: ['--publish'], later: [], name: 'site-admin', uris: adminUris },
  // Earlier releases gave every site's admin this name.
  { flags: [], later: ['--publish'], name: 'operator', uris: adminUris },
  { flags: [], later: [], name: 'operator', uris: operatorUri },
])("each way to renew the site's own certificate keeps $name and $uris", async (expected) => {
  const { flags, later, name, uris } = expected;
  const site = testFolder();
  await init(site, ...flags);
  if (later.length > 0) await init(site, '--force', ...later);
  // The setting alone grants no role.
  if (uris === operatorUri) appendFileSync(join(site, 'provisioner.yaml'), 'publish: true\n');
  const now = new Date(Date.now() + 4 * 365 * 86_400_000);
  for (const renew of [
    () => init(site, '--force'),
    () => reissueSiteCredentials(site, new Date()),
    () => slipway(['certs', 'renew', site], { now }),
    () => slipway(['certs', 'dev', join(site, 'certs'), '--force']),
  ]) {
    const old = operatorOf(site);
    await renew();
    expect(operatorOf(site).serialNumber).not.toBe(old.serialNumber);
    expect(operatorOf(site)).toMatchObject({ subject: `CN=${name}`, subjectAltName: uris });
  }
});

test.runIf(process.geteuid?.() === 0)(
  "config check names a node's secret that the container cannot read, and init --force grants it",
  async () => {
    const site = testFolder();
    await init(site, '--publish', '--compose');
    const secret = siteFile(site, 'secrets/password/web-1');
    mkdirSync(join(secret, '..'));
    writeFileSync(secret, 'planted', { mode: 0o600 });
    const check = () => slipway(['config', 'check', 'provisioner', siteFile(site, 'provisioner.yaml')]);
    expect(await check()).toMatchObject({ code: 0, err: expect.stringContaining(`cannot read ${secret}`) });
    await init(site, '--force');
    expect((await check()).err).not.toContain(secret);
  },
);
