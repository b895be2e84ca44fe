import { writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterEach, describe, expect, it } from 'vitest';
import * as z from 'zod';
import { ConfigFiles, problemsOf } from '../../test/support/sample-config.ts';
import {
  duration,
  hostPortOrFile,
  listenAddress,
  listOf,
  network,
  path,
  text,
  unsupportedSetting,
  verificationKey,
} from './fields.ts';
import { loadConfig } from './load.ts';

const files = new ConfigFiles();

afterEach(() => files.remove());

const schema = z.object({
  listen: listenAddress().optional(),
  targets: listOf(hostPortOrFile()).default([]),
  networks: listOf(network()).default([]),
  hold: duration({ max: '1d' }).prefault('60s'),
  name: text('a name').optional(),
  key: verificationKey().optional(),
  validity: unsupportedSetting('1y', 'signing'),
  features: z.object({ jwt: unsupportedSetting(false, 'checking tokens') }).prefault({}),
  cert: unsupportedSetting(undefined, 'a certificate'),
});

function load(yaml: string) {
  const file = files.file(yaml);
  const { config } = loadConfig({ schema, service: 'test', source: { file, env: {} } });
  return { config, folder: dirname(file) };
}

describe('verificationKey', () => {
  const hex = 'ab'.repeat(32);

  it('resolves a path against the configuration folder', () => {
    const { config, folder } = load('key: keys/site.pem\n');
    expect(config.key).toBe(join(folder, 'keys/site.pem'));
  });

  it('treats hex as an inline key unless a file has that name', () => {
    expect(load(`key: ${hex}\n`).config.key).toBe(hex);
    const file = files.file(`key: ${hex}\n`);
    writeFileSync(join(dirname(file), hex), 'a key');
    const { config } = loadConfig({ schema, service: 'test', source: { file, env: {} } });
    expect(config.key).toBe(join(dirname(file), hex));
  });
});

describe('listenAddress', () => {
  it.each(['0.0.0.0:0', '[::]:7410', 'localhost:7410'])('accepts %s', (address) => {
    expect(load(`listen: "${address}"`).config.listen).toBe(address);
  });

  it.each([':7410', '::1:7410', 'localhost', '[::1]:70000'])('rejects %s with a reason', (address) => {
    expect(problemsOf(() => load(`listen: "${address}"`))).toEqual([
      expect.stringMatching(/^listen: expected an address to listen on such as .*: .+/),
    ]);
  });
});

describe('hostPortOrFile', () => {
  it('accepts addresses and resolves file paths', () => {
    const { config, folder } = load('targets: [node1:7430, nodes.txt, /etc/nodes.txt]');
    expect(config.targets).toEqual(['node1:7430', join(folder, 'nodes.txt'), '/etc/nodes.txt']);
  });

  it('accepts an address with a prefix length', () => {
    expect(load('targets: [10.0.0.11/24]').config.targets).toEqual(['10.0.0.11:7430']);
  });
});

describe('network', () => {
  it('accepts a CIDR range or a single address', () => {
    const networks = ['127.0.0.0/8', 'fd00::/8', '10.1.2.3'];
    expect(load(`networks: ${JSON.stringify(networks)}`).config.networks).toEqual(networks);
  });

  it('rejects an invalid range', () => {
    expect(problemsOf(() => load('networks: [10.0.0.0/33]'))).toEqual([
      expect.stringMatching(/^networks\[0\]: expected a network such as /),
    ]);
  });
});

describe('duration', () => {
  it('enforces its maximum', () => {
    expect(load('hold: 1d').config.hold).toBe(86_400_000);
    expect(problemsOf(() => load('hold: 25h'))).toEqual([
      'hold: expected a duration of at most 1d, got 1d1h (line 1)',
    ]);
  });
});

describe('text', () => {
  it('trims the value and rejects an empty one', () => {
    expect(load('name: " a b "').config.name).toBe('a b');
    expect(problemsOf(() => load('name: " "'))).toHaveLength(1);
  });
});

describe('unsupportedSetting', () => {
  it('accepts the default, whether implicit or explicit', () => {
    const expected = { validity: '1y', features: { jwt: false } };
    expect(load('').config).toMatchObject(expected);
    expect(load('validity: 1y\nfeatures: {jwt: false}').config).toMatchObject(expected);
  });

  it('rejects any other value as not available', () => {
    expect(problemsOf(() => load('validity: 2y\nfeatures: {jwt: true}\ncert: a.pem'))).toEqual([
      'validity: signing is not available in this version; leave it out, or "1y" (line 1)',
      'features.jwt: checking tokens is not available in this version; leave it out, or false (line 2)',
      'cert: a certificate is not available in this version; leave it out (line 3)',
    ]);
  });
});

describe('path', () => {
  const pathSchema = z.object({ file: path().optional(), key: verificationKey().optional() });
  const problemsWith = (yaml: string) =>
    problemsOf(() =>
      loadConfig({ schema: pathSchema, service: 'test', source: { file: files.file(yaml), env: {} } }),
    );

  it.each([
    ['"-----BEGIN PRIVATE KEY-----\\nhunter2"', 'PEM content'],
    ['"hunter2\\nhunter2\\n"', 'multiple lines'],
    ['eyJhbGciOiJFZERTQSJ9.eyJjaHQiOiJodW50ZXIyIn0.aHVudGVyMg', 'a value that looks like a token'],
  ])('rejects inline file content without printing it: %s', (text, got) => {
    for (const setting of ['file', 'key']) {
      const problem = `${setting}: expected a path, got ${got}; save it to a file and set that file's path (line 1)`;
      expect(problemsWith(`${setting}: ${text}\n`)).toEqual([problem]);
    }
  });

  it('rejects a hex key unless a file has that name', () => {
    const hex = 'ab'.repeat(32);
    const [problem] = problemsWith(`file: ${hex}\n`);
    expect(problem).toMatch(/^file: expected a path, got a value that looks like a key/);
    expect(problem).not.toContain(hex);
    const file = files.file(`file: ${hex}\n`);
    writeFileSync(join(dirname(file), hex), 'a key');
    expect(
      problemsOf(() => loadConfig({ schema: pathSchema, service: 'test', source: { file, env: {} } })),
    ).toEqual([]);
  });
});
