import { copyFileSync, linkSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { loadBundle } from '../../services/provisioner/offline/profiles.ts';
import { slipway } from '../../test/support/fakes/fake-terminal.ts';
import { oneProfile, replyFor, writeProfiles } from '../../test/support/profiles.ts';
import { temporaryDirectory } from '../../test/support/temporary-directory.ts';
import { readCheckout } from './checkout.ts';

const sending = (source: string) => oneProfile(`files: [{ path: out, source: "${source}" }]`);

function checkoutOf(yaml: string, others: Readonly<Record<string, string>> = {}): string {
  return dirname(writeProfiles(yaml, others));
}

describe('a checkout', () => {
  it('has only the files that the profiles name, each once, and no secret', async () => {
    const files =
      '[{ path: a, template: ./t/a }, { path: b, source: t/a }, { path: c, content: "{{ secrets.pw }}" }]';
    const yaml = `data: nodes.csv\nsecrets_dir: secrets\n${oneProfile('secrets: pw', `files: ${files}`)}`;
    const others = { 'nodes.csv': 'identity\nn1\n', 't/a': 'a', 't/unused': 'b', 'secrets/pw': 'private' };
    const directory = checkoutOf(yaml, others);
    const { bundle, set } = await readCheckout(directory);
    expect(bundle.files.map(({ path }) => path)).toEqual(['profiles.yaml', 'nodes.csv', 't/a']);

    writeFileSync(join(directory, 'secrets/pw'), 'another');
    expect((await readCheckout(join(directory, 'profiles.yaml'))).set.revision).toBe(set.revision);
  });

  it("has a directory's files, from which the provisioner loads the same revision", async () => {
    const files = `[{ path: out, source: app/ }, { path: out/a, source: app/a.orig }, { path: t, template: app/z }]`;
    const others = { 'app/a': 'a', 'app/a.orig': 'named', 'app/a~': 'stray', 'app/z/b': 'b', 'app-2/c': 'c' };
    const directory = checkoutOf(oneProfile(`files: ${files}`), others);
    symlinkSync('../app-2', join(directory, 'app/link'));
    const { bundle, set } = await readCheckout(directory);
    expect(bundle.files.map(({ path }) => path)).toEqual([
      'profiles.yaml',
      'app/a',
      'app/link/c',
      'app/z/b',
      'app/a.orig',
    ]);
    const published = await loadBundle({ ...bundle, files: bundle.files.toReversed() });
    expect(published.set.revision).toBe(set.revision);
    expect(replyFor(published.set)).toEqual(replyFor(set));
  });

  it('refuses a directory that is outside', async () => {
    const outside = checkoutOf('', { 'app/file': 'private' });
    const checkout = (source: string) => dirname(writeProfiles(sending(source), {}, join(outside, 'repo')));
    await expect(readCheckout(checkout('../app'))).rejects.toThrow('cannot be published');
    symlinkSync('../app', join(outside, 'repo/link'));
    await expect(readCheckout(checkout('link'))).rejects.toThrow('outside the directory');
  });

  it('follows links that stay in its directory, also if that is reached through one', async () => {
    const directory = checkoutOf(sending('link'), { 'data/file': 'content' });
    symlinkSync('data/file', join(directory, 'link'));
    const alias = join(temporaryDirectory(), 'alias');
    symlinkSync(directory, alias);
    expect((await readCheckout(alias)).bundle.files[1]).toEqual({
      path: 'link',
      content: Buffer.from('content'),
    });
  });

  it('is checked without a connection by profiles check --publish', async () => {
    const outside = checkoutOf('', { file: 'text' });
    const check = (source: string, ...flags: string[]) =>
      slipway(['profiles', 'check', writeProfiles(sending(source), { file: 'text' }), ...flags]);
    expect(await check('file', '--publish')).toMatchObject({ code: 0 });
    expect(await check(join(outside, 'file'))).toMatchObject({ code: 0 });
    const refused = await check(join(outside, 'file'), '--publish', '--json');
    expect([refused.code, JSON.parse(refused.out).ok]).toEqual([2, false]);
    const withTab = writeProfiles(sending('a\\tb'), { 'a\tb': 'text' });
    const { out } = await slipway(['profiles', 'check', withTab, '--publish', '--json']);
    expect(JSON.parse(out).problems).toMatchObject([{ message: expect.stringContaining('cannot publish') }]);
  });

  it.each(['OUTSIDE/file', '../file', 'link', 'folder/file'])(
    'refuses %s, which is outside',
    async (source) => {
      const outside = checkoutOf('', { file: 'private' });
      const directory = dirname(
        writeProfiles(sending(source.replace('OUTSIDE', outside)), {}, join(outside, 'repo')),
      );
      symlinkSync('../file', join(directory, 'link'));
      symlinkSync(outside, join(directory, 'folder'));
      await expect(readCheckout(directory)).rejects.toThrow(/directory of the profiles file/);
    },
  );

  it.each(['secrets/pw', 'link'])('refuses %s, which is in secrets_dir', async (source) => {
    const directory = checkoutOf(`secrets_dir: secrets\n${sending(source)}`, { 'secrets/pw': 'private' });
    symlinkSync('secrets/pw', join(directory, 'link'));
    await expect(readCheckout(directory)).rejects.toThrow('is in secrets_dir');
  });

  it.each([
    'site.seed',
    'certs/ca-key.pem',
    'own.key',
    'vault/pw',
    'data/keyed.journal',
    'link',
    'hard',
    'copy',
  ])("refuses %s in a site's directory", async (source) => {
    const site = checkoutOf(sending(source), {
      'provisioner.yaml': 'tls: { key: own.key }\nsecrets_dir: vault\ndata_dir: data\n',
      ...{
        'site.seed': 'a',
        'certs/ca-key.pem': 'b',
        'own.key': 'c',
        'vault/pw': 'd',
        'data/keyed.journal': 'e',
      },
    });
    symlinkSync('site.seed', join(site, 'link'));
    linkSync(join(site, 'site.seed'), join(site, 'hard'));
    copyFileSync(join(site, 'own.key'), join(site, 'copy'));
    await expect(readCheckout(site)).rejects.toThrow('a key or a secret of the site');
  });

  it("accepts a site's public files", async () => {
    const site = checkoutOf(sending('node-ca.pem'), {
      'provisioner.yaml': 'certificates: { ca_cert: node-ca.pem }',
      'node-ca.pem': 'public',
    });
    expect((await readCheckout(site)).bundle.files).toHaveLength(2);
  });

  it('refuses an access file', async () => {
    const access = { format: 1, name: 'eve', provisioner: 'a', discovery: 'b', ca: 'c', cert: 'd', key: 'e' };
    const directory = checkoutOf(sending('eve.json'), { 'eve.json': JSON.stringify(access) });
    await expect(readCheckout(directory)).rejects.toThrow('an access file');
  });

  it('names the missing file of an empty directory', async () => {
    await expect(readCheckout(temporaryDirectory())).rejects.toThrow('profiles.yaml does not exist');
  });
});
