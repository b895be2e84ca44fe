import { dirname, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { loaded, oneProfile, replyFor, writeProfiles } from '../../../../test/support/profiles.ts';
import { type Bundle, bundleProblem, loadBundle } from './bundle.ts';

function bundleOf(yaml: string, others: Readonly<Record<string, string | Buffer>> = {}): Bundle {
  const files = Object.entries({ 'profiles.yaml': yaml, ...others });
  return {
    profilesFile: 'profiles.yaml',
    files: files.map(([path, content]) => ({ path, content: Buffer.from(content) })),
  };
}

const sending = (source: string) => oneProfile(`files: [{ path: out, source: "${source}" }]`);

describe('a bundle', () => {
  it('has the revision and the replies of the same files on disk', async () => {
    const yaml = `data: ./nodes.csv\n${oneProfile('files: [{ path: out, template: a/../t/motd }]')}`;
    const others = { 'nodes.csv': 'identity,rack\nn1,r7\n', 't/motd': '{{ data.rack }}\r\n' };
    const { set } = await loadBundle(bundleOf(yaml, others));
    const onDisk = await loaded(yaml, others);
    expect(set.revision).toBe(onDisk.set.revision);
    expect(replyFor(set)).toEqual(replyFor(onDisk.set));
  });

  it('reads no file of the host, by an absolute path or through its parent', async () => {
    const key = join(dirname(writeProfiles('', { key: 'private' })), 'key');
    for (const source of [
      key,
      `..${key}`,
      `a/../..${key}`,
      '/revision/profiles.yaml',
      '../revision/profiles.yaml',
    ])
      await expect(loadBundle(bundleOf(sending(source)))).rejects.toThrow('is not a relative path within');
    await expect(loadBundle(bundleOf(sending(key.slice(1))))).rejects.toThrow('not among the files');
    await expect(loadBundle(bundleOf(`data: ${key}\nprofiles: []`))).rejects.toThrow(
      'is not a relative path',
    );
  });

  it('neither needs nor reads a secrets_dir', async () => {
    const directory = dirname(writeProfiles('', { key: 'private' }));
    const profile = oneProfile('secrets: key', 'files: [{ path: out, content: "{{ secrets.key }}" }]');
    for (const setting of ['', `secrets_dir: ${directory}\n`, 'secrets_dir: .\n']) {
      const { set } = await loadBundle(bundleOf(setting + profile));
      expect(String(replyFor(set)?.files[0]?.content)).toBe('[secret key]');
    }
  });

  it('must not have a file that the profiles do not name', async () => {
    await expect(loadBundle(bundleOf('profiles: []', { '.env': 'x' }))).rejects.toThrow(
      'do not name the file .env',
    );
  });

  it('applies the limit of each kind of file', async () => {
    const yaml = oneProfile('files: [{ path: out, template: t }]');
    await expect(loadBundle(bundleOf(yaml, { t: Buffer.alloc(2 ** 18 + 1, 'x') }))).rejects.toThrow(
      'the limit is',
    );
  });

  it.each(['', '/etc/passwd', '../x', 'a/../b', './a', 'a//b', 'a/', 'a\nb', 'x'.repeat(1_025)])(
    'refuses the path %j',
    (path) => {
      expect(bundleProblem(bundleOf('', { [path]: '' }))).toContain('is not a relative path');
      expect(bundleProblem({ ...bundleOf(''), profilesFile: path })).toContain('is not a relative path');
    },
  );

  it('refuses duplicate paths, too many files and too many bytes', () => {
    const bundle = bundleOf('');
    const withFiles = (count: number, content: Buffer) => ({
      ...bundle,
      files: Array.from({ length: count }, (_, index) => ({ path: String(index), content })),
    });
    expect(bundleProblem({ ...bundle, files: [...bundle.files, ...bundle.files] })).toContain('same path');
    expect(bundleProblem(withFiles(10_000, Buffer.of()))).toBeUndefined();
    expect(bundleProblem(withFiles(10_001, Buffer.of()))).toContain('the limit is 10000');
    expect(bundleProblem(withFiles(64, Buffer.alloc(2 ** 20)))).toContain('the limit is 64 MiB');
  });
});
