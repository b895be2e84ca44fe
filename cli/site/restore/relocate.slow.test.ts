import {
  appendFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { loadDiscoveryConfig } from '../../../services/discovery/config.ts';
import { loadProvisionerConfig } from '../../../services/provisioner/config.ts';
import { snapshot } from '../../../test/support/directory-snapshot.ts';
import { slipway, testFolder } from '../../../test/support/fakes/fake-terminal.ts';
import { siteFile } from '../layout.ts';
import { adoptProject } from '../runtime/compose-project.ts';
import { relocateSite } from './relocate.ts';

const provisionerOf = (site: string) =>
  loadProvisionerConfig({ file: siteFile(site, 'provisioner.yaml'), env: {} }).config;
const discoveryOf = (site: string) =>
  loadDiscoveryConfig({ file: siteFile(site, 'discovery.yaml'), env: {} }).config;

async function editedSite() {
  const site = join(testFolder(), `an "old" $site`);
  await slipway(['init', site, '--host', '127.0.0.1']);
  mkdirSync(join(site, 'templates'));
  for (const file of ['templates/motd', 'certs/tpms.csv']) writeFileSync(join(site, file), '');
  writeFileSync(
    join(site, 'spare.pem'),
    readFileSync(join(site, 'certs/ca-key.pem'), 'utf8').replaceAll('\n', '\r\n'),
  );
  const profile = {
    name: 'a',
    match: { identity: '*' },
    files: [{ path: 'motd', template: 'templates/motd' }],
  };
  writeFileSync(join(site, 'profiles.yaml'), JSON.stringify({ profiles: [profile] }));
  appendFileSync(
    join(site, 'provisioner.yaml'),
    `# Our list.\r\nattestation: { tpm: '${site}/certs/tpms.csv' }\r\n`,
  );
  return site;
}

test('points the settings at a new directory, and keeps their comments', async () => {
  const [from, to] = [await editedSite(), testFolder()];
  cpSync(from, to, { recursive: true });
  await relocateSite(to, { from, to, runtime: 'manual' });
  expect(provisionerOf(to)).toMatchObject({
    helper: [`${to}/helper.sh`],
    data_dir: `${to}/data`,
    attestation: { tpm: `${to}/certs/tpms.csv` },
  });
  expect(readFileSync(join(to, 'provisioner.yaml'), 'utf8')).toContain('# Our list.');
});

test('converts a site for containers and back', async () => {
  const site = await editedSite();
  const files = () =>
    readdirSync(site, { recursive: true })
      .filter((name) => name !== 'docker-compose.yml.old')
      .sort();
  const state = () => [
    files(),
    ...[provisionerOf(site), discoveryOf(site)].map((each) => ({ ...each, node_networks: [] })),
  ];
  const before = state();

  await relocateSite(site, { from: site, to: site, runtime: 'compose' });
  expect(provisionerOf(site)).toMatchObject({
    helper: ['/etc/slipway/provisioner/helper.sh'],
    data_dir: '/var/lib/slipway',
    discovery: ['discovery:7412'],
    tls: { ca: `${site}/public/ca.pem` },
    attestation: { tpm: `${site}/provisioner/certs/tpms.csv` },
  });
  for (const file of [
    'spare.pem',
    'certs/ca-key.pem',
    'provisioner/templates/motd',
    'provisioner/certs/tpms.csv',
  ])
    expect(existsSync(join(site, file)), file).toBe(true);
  expect(readFileSync(join(site, 'docker-compose.yml'), 'utf8')).toContain('"127.0.0.1:7410:7410"');

  await relocateSite(site, { from: site, to: site, runtime: 'manual' });
  expect(state()).toEqual(before);
});

test('a copy of a compose site gets the volume of the site that it replaces, or a new one', async () => {
  const [original, copy] = [testFolder(), testFolder()];
  await slipway(['init', original, '--host', '127.0.0.1', '--compose']);
  cpSync(original, copy, { recursive: true });
  const volumeOf = (site: string) =>
    /^SLIPWAY_DATA_VOLUME=(.+)$/m.exec(readFileSync(join(site, '.env'), 'utf8'))?.[1];
  await adoptProject(copy, testFolder());
  expect(volumeOf(copy)).not.toBe(volumeOf(original));
  await adoptProject(copy, original);
  expect(volumeOf(copy)).toBe(volumeOf(original));
});

test('init --compose refuses profiles outside the mounts, and adopts them once they are moved', async () => {
  const site = testFolder();
  const init = () => slipway(['init', site, '--host', '127.0.0.1', '--compose']);
  writeFileSync(join(site, 'profiles.yaml'), '# ours\n');
  expect((await init()).err).toContain('move profiles.yaml to provisioner/profiles.yaml');
  expect(readdirSync(site)).toEqual(['profiles.yaml']);
  mkdirSync(join(site, 'provisioner'));
  renameSync(join(site, 'profiles.yaml'), join(site, 'provisioner/profiles.yaml'));
  expect((await init()).code).toBe(0);
  expect(readFileSync(siteFile(site, 'profiles.yaml'), 'utf8')).toBe('# ours\n');
});

test.each(['x: *missing', 'x: ['])(
  'init --force changes nothing if the compose file has %j',
  async (line) => {
    const site = testFolder();
    const init = () => slipway(['init', site, '--host', '127.0.0.1', '--compose', '--force']);
    await init();
    appendFileSync(join(site, 'docker-compose.yml'), line);
    const before = snapshot(site);
    expect((await init()).err).toMatch(/cannot read .*docker-compose.yml.*data volume/);
    expect(snapshot(site)).toEqual(before);
  },
);

test.each(['', 'x: ['])("only a site's own backup replaces the damaged compose file %j", async (text) => {
  const [staged, site] = [testFolder(), testFolder()];
  await slipway(['init', staged, '--host', '127.0.0.1', '--compose']);
  writeFileSync(join(site, 'docker-compose.yml'), text);
  const before = snapshot(staged);
  await adoptProject(staged, site, true);
  await expect(adoptProject(staged, site)).rejects.toThrow('data volume');
  expect(snapshot(staged)).toEqual(before);
});
