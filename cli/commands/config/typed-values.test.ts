// Tests settings as people type them, and that `config check` fails if the start would.

import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { loadDiscoveryConfig } from '../../../services/discovery/config.ts';
import { loadProvisionerConfig } from '../../../services/provisioner/config.ts';
import { slipway, testFolder } from '../../../test/support/fakes/fake-terminal.ts';

const required = {
  discovery: {},
  provisioner: { discovery: 'd:1', helper: '/bin/sh', data_dir: 'data', features: '{jwt: false}' },
};

/** Writes a configuration whose values are YAML text, and other files beside it. */
function site(service: keyof typeof required, settings: object, files: Record<string, string> = {}) {
  const folder = testFolder();
  const file = join(folder, 'slipway.yaml');
  const all = { tls: '{mode: insecure}', ...required[service], ...settings };
  const yaml = Object.entries(all).map(([name, value]) => `${name}: ${value}\n`);
  writeFileSync(file, yaml.join(''));
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text, { mode: 0o755 });
  const source = { file, env: { HOME: join(folder, 'home') } };
  return { folder, source, check: () => slipway(['config', 'check', service, file]) };
}

const provisioner = (settings: object) => loadProvisionerConfig(site('provisioner', settings).source);

describe('settings', () => {
  test('M means months, with a warning that suggests minutes', async () => {
    const { config, warnings } = provisioner({ helper_timeout: '5M' });
    expect(config.helper_timeout).toBe(150 * 86_400_000);
    expect(warnings).toContainEqual(expect.stringMatching(/^helper_timeout: 5M is 150d.* 5m for minutes/));
    expect(() => provisioner({ restart_splay: '5M' })).toThrow('5m for minutes');
    expect((await slipway(['status', '--timeout', '5M'])).err).toContain('--timeout: 5M is 150d');
  });

  test('~ is the home directory, unless a folder named ~ already holds the data', () => {
    const { folder, source } = site('provisioner', { data_dir: '~/slipway' });
    expect(loadProvisionerConfig(source).config.data_dir).toBe(join(folder, 'home/slipway'));
    mkdirSync(join(folder, '~/slipway'), { recursive: true });
    const { config, warnings } = loadProvisionerConfig(source);
    expect(config.data_dir).toBe(join(folder, '~/slipway'));
    expect(warnings).toContainEqual(expect.stringMatching(/^data_dir: .*move it to/));
  });

  test.each(['stderr', '/dev/stderr'])('logfile: %s is standard error', (logfile) => {
    expect(provisioner({ logfile }).config.logfile).toBe('stderr');
  });

  test.each(['"-"', 'syslog'])('logfile: %s gives a warning that it is a file', (logfile) => {
    expect(provisioner({ logfile }).warnings).toContainEqual(
      expect.stringMatching(/^logfile: .*taken as the file/),
    );
  });

  test.each([`\${PROV_TOKEN}`, '$PROV_TOKEN', '"{{ PROV_TOKEN }}"', `[a, "\${PROV_TOKEN:-b}"]`])(
    'token: %s gives a warning that names SLIPWAY_TOKEN and not the value',
    (token) => {
      const { warnings } = provisioner({ token });
      expect(warnings).toContainEqual(
        expect.stringMatching(/^token: variables are not expanded.*SLIPWAY_TOKEN/),
      );
      expect(warnings.join()).not.toContain('PROV_TOKEN');
    },
  );

  test('quotes that are part of a secret give a warning', () => {
    const { file } = site('provisioner', {}).source;
    for (const token of ['"abc"', '“abc”']) {
      const { warnings } = loadProvisionerConfig({ file, env: { SLIPWAY_TOKEN: token } });
      expect(warnings).toContainEqual(expect.stringMatching(/^token: .*quotes are part of the value/));
    }
  });

  test('discovery accepts URLs, commas and addresses without a port', () => {
    const { config } = provisioner({ discovery: 'https://a:1, b,[::1]' });
    expect(config.discovery).toEqual(['a:1', 'b:7412', '[::1]:7412']);
  });

  test('a target without a port gets the default, unless a file has that name', () => {
    const targets = '["[::1]", 10.0.0.1, n1.example.net, nodes, missing.txt]';
    const { folder, source } = site('discovery', { targets }, { nodes: '' });
    expect(loadDiscoveryConfig(source).config.targets).toEqual([
      '[::1]:7430',
      '10.0.0.1:7430',
      'n1.example.net:7430',
      join(folder, 'nodes'),
      join(folder, 'missing.txt'),
    ]);
  });

  test('a confirm_timeout below restart_splay gives a warning', () => {
    const { warnings } = provisioner({ restart_splay: '1h', confirm_timeout: '5m' });
    expect(warnings).toContainEqual(expect.stringMatching(/^confirm_timeout is shorter than restart_splay/));
  });

  test.each([
    ['site:\u00a0lab\ninterval: 1m\n', 'line 1, column 6: a non-breaking'],
    ['site:\u00a0lab\n', 'line 1, column 6: a non-breaking'],
    ['tls:\n\u00a0\u00a0mode: insecure\n', 'line 2, column 1: a non-breaking'],
    ['tls:\n  mode: insecure\n\tca: x\n', 'line 3, column 1: tabs cannot indent'],
    ['targets:\n\t- a:1\n\t- b:1\n', 'line 2, column 1: tabs cannot indent'],
    ['tls:\n  mode: insecure\n  \tca: x\n', 'line 3, column 3: tabs cannot indent'],
    ['site\tlab\n', 'expected a map of settings (name: value)'],
    ['tls:\n', 'tls: is empty'],
    [
      '```yaml\nsite: lab\n```\n',
      'line 1, column 1: invalid YAML: Plain value cannot start with reserved character `',
    ],
  ])('the error for %j names the cause', (yaml, cause) => {
    const { source } = site('discovery', {}, { 'slipway.yaml': yaml });
    expect(() => loadDiscoveryConfig(source)).toThrow(cause);
  });

  test('a special space gives a warning if the file is valid, except in a comment', () => {
    const yaml = 'tls: { mode: insecure } # a\u00a0b\nlogfile: /var/log/x\u00a0# the log\n';
    const { warnings } = loadDiscoveryConfig(site('discovery', {}, { 'slipway.yaml': yaml }).source);
    expect(warnings.filter((warning) => warning.includes('U+00A0'))).toEqual([
      expect.stringContaining('line 2, column 20: a non-breaking'),
    ]);
  });
});

describe('slipway config check', () => {
  test.each([
    ['provisioner', { data_dir: '/proc/slipway/data' }, 'data_dir: '],
    ['provisioner', { data_dir: 'file/data' }, 'data_dir: '],
    ['provisioner', { data_dir: 'file' }, 'data_dir: '],
    ['provisioner', { logfile: 'missing/slipway.log' }, 'logfile: cannot be opened'],
    ['provisioner', { monitor_port: 7420 }, 'monitor_port: port 7420 is also used by listen'],
    ['discovery', { logfile: '.' }, 'logfile: cannot be opened'],
    ['discovery', { monitor_host: '0.0.0.0:7411' }, 'monitor_host: '],
    ['discovery', { listen_nodes: '127.0.0.1:7412' }, 'listen_nodes: port 7412'],
    ['discovery', { targets: '[file]' }, 'no line is a usable target'],
    ['discovery', { targets: '[inventory]' }, 'Ansible inventory'],
    ['discovery', { targets: '["a:1,b:2"]' }, 'write one host:port'],
  ] as const)('rejects a %s with %j', async (service, settings, problem) => {
    const { check } = site(service, settings, { file: 'not a target\n', inventory: '[web]\nweb1:2222\n' });
    expect(await check()).toMatchObject({ code: 2, err: expect.stringContaining(problem) });
  });

  test('creates neither data_dir nor the log file', async () => {
    const { folder, check } = site('provisioner', { data_dir: 'a/b', logfile: 'slipway.log' });
    expect((await check()).code).toBe(0);
    expect(readdirSync(folder)).toEqual(['slipway.yaml']);
  });

  test('warns about invalid targets and an address that is not local', async () => {
    const { check } = site(
      'discovery',
      { targets: '[nodes]', listen: '192.0.2.1:7412' },
      { nodes: 'n1\nn2:0\n' },
    );
    const { code, err } = await check();
    expect(code).toBe(0);
    expect(err).toMatch(/^warning: targets\[0\]: .*line 2: /m);
    expect(err).toMatch(/^warning: listen: this machine cannot listen on 192\.0\.2\.1/m);
  });
});
