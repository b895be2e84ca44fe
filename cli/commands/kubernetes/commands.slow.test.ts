import {
  appendFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { parse, parseAllDocuments } from 'yaml';
import { slipway, testFolder } from '../../../test/support/fakes/fake-terminal.ts';
import { initNetworkedTrial } from '../../../test/support/networked-trial.ts';
import { freePorts } from '../../demo/launch/ports.ts';
import { contextOf } from '../../site/context.ts';
import { siteFiles } from '../../site/file-table.ts';
import { isOnKubernetes } from '../../site/layout.ts';

async function newSite(flag = '--kubernetes') {
  const site = join(testFolder(), "Ann's site");
  await initNetworkedTrial(site, 'site.example.net', [flag]);
  const read = (name: string) => readFileSync(join(site, name), 'utf8');
  const append = (name: string, text: string) => {
    mkdirSync(dirname(join(site, name)), { recursive: true });
    appendFileSync(join(site, name), text);
  };
  return { site, read, append };
}

type Site = Awaited<ReturnType<typeof newSite>>;

/** Returns the decoded files by `SECRET/KEY`. */
async function printed(site: string) {
  const { code, out, err } = await slipway(['kubernetes', 'secrets', '--site', site]);
  expect(code, err).toBe(0);
  const files = new Map<string, string>();
  for (const { metadata, data } of parseAllDocuments(out).map((each) => each.toJS()))
    for (const [key, value] of Object.entries<string>(data))
      files.set(`${metadata.name}/${key}`, atob(value));
  return { files, err, settings: parse(files.get('slipway-provisioner/provisioner.yaml') ?? '') };
}

/** Backs up a site whose provisioner does not answer. */
async function backUpStopped(site: string) {
  const { closed } = await freePorts(['closed']);
  const file = join(testFolder(), 'site.tar.gz');
  return {
    file,
    ...(await slipway(['backup', file, '--site', site, '--provisioner', `127.0.0.1:${closed}`])),
  };
}

describe('slipway kubernetes secrets', () => {
  test('gives each pod only its own keys', async () => {
    const { site, read } = await newSite();
    const { files, err } = await printed(site);
    expect(err).toBe('');
    const secrets = siteFiles.filter(({ isSecret }) => isSecret).map(({ path }) => path);
    const heldBy = (name: string) =>
      secrets.filter((path) =>
        [...files].some(([key, text]) => dirname(key) === name && text.includes(read(path))),
      );
    expect(heldBy('slipway-discovery')).toEqual(['certs/discovery-key.pem']);
    expect(heldBy('slipway-dashboard')).toEqual(['dashboard.token', 'certs/viewer-key.pem']);
    expect(heldBy('slipway-provisioner')).toEqual([
      'site.seed',
      'provisioning.secret',
      'digest.key',
      'node-ca-key.pem',
      'ssh-ca-key.pem',
      'provisioning.jwt',
      'certs/provisioner-key.pem',
    ]);
  });

  test('includes the approvals and the files that settings name, and warns about what it leaves out', async () => {
    const { site, append } = await newSite();
    append('my lists/tpm.csv', 'rows');
    append('node-ca-approval.json', '{}');
    append('provisioner.yaml', 'attestation: {tpm: my lists/tpm.csv, tpm_ca: /mnt/tpm.pem}\nlogfile: log\n');
    for (const name of ['db', 'db~', '.gitignore', 'keys/web-1']) append(`secrets/${name}`, 'value');
    rmSync(join(site, 'provisioning.jwt'));
    const { files, settings, err } = await printed(site);
    expect(settings.attestation).toEqual({
      tpm: '/etc/slipway/provisioner/my_lists_tpm.csv',
      tpm_ca: '/mnt/tpm.pem',
    });
    expect(settings).not.toHaveProperty('logfile');
    expect(files.get('slipway-provisioner/my_lists_tpm.csv')).toBe('rows');
    expect(files.has('slipway-provisioner/node-ca-approval.json')).toBe(true);
    expect([...files.keys()].filter((key) => key.includes('-secrets')).map((key) => basename(key))).toEqual([
      'db',
      'web-1',
    ]);
    expect(err).toMatch(
      /tpm.pem is outside the site.*db~ is left out.*add keys to provisioner.secretDirectories/s,
    );
  });

  test('includes the files of join rules, and keeps their claims as they are', async () => {
    const { site, append } = await newSite();
    const claims = { 'https://sts.example.net/': { account: '012345678901', path: '/etc/slipway/a' } };
    const rule = { issuer: 'https://issuer.example.net', claims, identity: '{{ claims.sub }}' };
    const rules = (folder: string) => [
      { ...rule, name: 'a', names: 'a-*', keys_file: `${folder}keys.json` },
      { ...rule, name: 'b', names: 'b-*', ca_file: `${folder}ca.pem` },
    ];
    append('issuer/keys.json', 'keys');
    append('issuer/ca.pem', 'CA');
    append('provisioner.yaml', `join: ${JSON.stringify(rules('issuer/'))}`);
    const { files, settings } = await printed(site);
    expect(settings.join).toEqual(rules('/etc/slipway/provisioner/issuer_'));
    expect(files.get('slipway-provisioner/issuer_keys.json')).toBe('keys');
    expect(files.get('slipway-provisioner/issuer_ca.pem')).toBe('CA');
  });

  test("includes a helper's script that has a relative path", async () => {
    const { site, read } = await newSite();
    writeFileSync(
      join(site, 'provisioner.yaml'),
      read('provisioner.yaml').replace(/^helper: .*/m, 'helper: sh helper.sh'),
    );
    const { files, settings } = await printed(site);
    expect(settings.helper).toContain('/etc/slipway/provisioner/helper.sh');
    expect(files.get('slipway-provisioner/helper.sh')).toBe(read('helper.sh'));
  });

  const setting = (text: string) => (site: Site) => site.append('provisioner.yaml', text);
  test.each<[string, (site: Site) => unknown]>([
    ["has the site's certs/ca-key.pem", setting('attestation: {tpm: certs/ca-key.pem}')],
    [
      "has the site's certs/operator-key.pem",
      ({ append, read }) => append('secrets/copy', `x\n${read('certs/operator-key.pem')}`),
    ],
    ["has the site's site.seed", ({ site }) => symlinkSync('../site.seed', join(site, 'secrets/link'))],
    [
      'access file',
      ({ site }) =>
        slipway(['operator', 'add', 'ann', '--site', site, '--output', join(site, 'secrets/ann')]),
    ],
    ['does not exist', ({ site }) => rmSync(join(site, 'digest.key'))],
    ['not a regular file', ({ append }) => append('secrets/a/b/c', 'value')],
    [
      'exceed 1 MiB',
      ({ append }) => ['a', 'b'].map((name) => append(`secrets/${name}`, 'x'.repeat(600_000))),
    ],
    ['has the same key', setting('attestation: {tpm: certs_ca.pem}')],
    ['wrokers', setting('wrokers: 3')],
    ['set postgres.secret', setting('cluster: {url_file: db.url}')],
    [
      'publish: true',
      ({ site, read }) =>
        writeFileSync(join(site, 'provisioner.yaml'), read('provisioner.yaml').replace('publish: true', '')),
    ],
    ['not a site for Kubernetes', ({ site }) => rmSync(join(site, 'on-kubernetes.txt'))],
  ])('prints nothing, and reports: %s', async (message, change) => {
    const created = await newSite();
    await change(created);
    const result = await slipway(['kubernetes', 'secrets', '--site', created.site]);
    expect(result).toMatchObject({ out: '', err: expect.stringContaining(message) });
    expect(result.code).not.toBe(0);
  });
});

describe('a site on Kubernetes', () => {
  test('keeps its address and values through init --force', async () => {
    const { site, read, append } = await newSite();
    append('helm-values.yaml', '# edited');
    expect((await slipway(['init', site, '--host', 'site.example.net', '--force'])).out).toContain(
      'helm upgrade',
    );
    expect(read('helm-values.yaml')).toContain('# edited');
    expect(contextOf(site).provisioner).toBe('site.example.net:7420');
  });

  test('is reminded of its Secrets after a renewal and a revocation', async () => {
    const { site } = await newSite();
    const renewal = await slipway(['certs', 'renew', site, '--host', 'other.example.net']);
    expect(renewal.out).toContain('slipway kubernetes secrets');
    const revocation = await slipway([
      'token',
      'revoke',
      '--id',
      'a',
      '--revoked-tokens',
      join(site, 'revoked-tokens.txt'),
    ]);
    expect(revocation.err).toContain('slipway kubernetes secrets');
  });

  test('is not backed up without its store', async () => {
    const { file, err } = await backUpStopped((await newSite()).site);
    expect(err).toContain('it is in the cluster');
    expect(existsSync(file)).toBe(false);
  });

  test('is not restored from a site that does not publish its profiles', async () => {
    const { file } = await backUpStopped((await newSite('--no-context')).site);
    const moved = testFolder();
    expect((await slipway(['restore', file, moved, '--kubernetes'])).err).toContain('does not publish');
    expect(readdirSync(moved)).toEqual([]);
  });

  test('moves in and out by a restore, and not by init', async () => {
    const { site, append } = await newSite('--publish');
    append('provisioner.yaml', 'cluster: {name: one, lease: 5s}\n');
    const refused = await slipway(['init', site, '--host', 'site.example.net', '--force', '--kubernetes']);
    expect(refused.err).toContain('slipway restore --kubernetes');
    const { file } = await backUpStopped(site);
    const moved = testFolder();
    expect((await slipway(['restore', file, moved, '--kubernetes', '--no-cluster'])).code).toBe(2);
    expect((await slipway(['restore', file, moved, '--kubernetes'])).out).toContain('load-store');
    const { settings, err } = await printed(moved);
    expect(settings.cluster).toEqual({ lease: '5s' });
    expect(settings.helper).toBe("'/etc/slipway/provisioner/helper.sh'");
    expect(err).toContain('do not hold the store');
    expect((await slipway(['restore', file, moved, '--compose', '--force'])).code).toBe(0);
    expect(isOnKubernetes(moved)).toBe(false);
    expect(existsSync(join(moved, 'on-kubernetes.txt'))).toBe(false);
  });
});

test('slipway kubernetes load-store loads only a whole store, and replaces one only with --force', async () => {
  const { file } = await backUpStopped((await newSite('--publish')).site);
  const site = testFolder();
  await slipway(['restore', file, site, '--kubernetes']);
  const store = readFileSync(join(site, 'pending-restore/store.jsonl'), 'utf8');
  const env = { SLIPWAY_CONFIG: join(site, 'provisioner.yaml'), SLIPWAY_DATA_DIR: testFolder() };
  const load = (input: string, ...flags: string[]) =>
    slipway(['kubernetes', 'load-store', ...flags], { env, input });

  expect((await slipway(['kubernetes', 'load-store'])).err).toContain('SLIPWAY_CONFIG');
  expect((await load('')).err).toContain('no input');
  expect((await load(store.slice(0, -5))).err).toContain('incomplete');
  expect(readdirSync(env.SLIPWAY_DATA_DIR)).toEqual([]);
  expect((await load(store)).code).toBe(0);
  expect((await load(store)).err).toContain('repeat load-store with --force');
  expect((await load(store, '--force')).out).toContain('replaced-');
});
