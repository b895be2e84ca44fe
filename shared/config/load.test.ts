import { chmodSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { ConfigFiles, loadSample, minimalConfig, sampleSchema } from '../../test/support/sample-config.ts';
import { ConfigError } from '../config-error.ts';
import { insecureWarnings } from './common.ts';
import { loadConfig } from './load.ts';

const files = new ConfigFiles();

afterEach(() => files.remove());

function load(yaml: string, env: NodeJS.ProcessEnv = {}) {
  return loadSample({ file: files.file(yaml), env });
}

describe('a configuration file', () => {
  it('yields typed settings with defaults', () => {
    const { config, warnings } = load(`${minimalConfig}interval: 1m30s\nevents:\n  max_count: 5\n`);
    expect(config).toMatchObject({
      site: 'default',
      loglevel: 'info',
      logfile: 'stdout',
      listen: '0.0.0.0:7420',
      monitor_host: '0.0.0.0',
      monitor_port: 7421,
      shutdown_grace: 20_000,
      discovery: ['d1.example.net:7412'],
      interval: 90_000,
      workers: 64,
      leader_election: false,
      events: { max_count: 5, max_age: 604_800_000 },
    });
    expect(warnings).toEqual([]);
  });

  it('is deeply frozen', () => {
    const { config } = load(minimalConfig);
    for (const part of [config, config.tls, config.discovery, config.targets, config.events]) {
      expect(Object.isFrozen(part)).toBe(true);
    }
  });

  it('may give a single item in place of a list', () => {
    expect(load('tls: {mode: insecure}\ndiscovery: d1:7412').config.discovery).toEqual(['d1:7412']);
  });

  it('may be empty if the environment provides the required settings', () => {
    const env = { SLIPWAY_TLS_MODE: 'insecure', SLIPWAY_DISCOVERY: 'd1:7412' };
    for (const yaml of ['', '# nothing yet\n', '---\n']) {
      expect(load(yaml, env).config.discovery).toEqual(['d1:7412']);
    }
  });

  it('has paths that are relative to its folder', () => {
    const file = files.file(`${minimalConfig}data_dir: state\nlogfile: ../slipway.log`);
    const { config } = loadSample({ file, env: {} });
    expect(config.data_dir).toBe(join(file, '..', 'state'));
    expect(config.logfile).toBe(join(file, '..', '..', 'slipway.log'));
  });

  it('is selected by SLIPWAY_CONFIG if --config is absent', () => {
    const file = files.file(`${minimalConfig}site: lab`);
    expect(loadSample({ file: undefined, env: { SLIPWAY_CONFIG: file } }).config.site).toBe('lab');
  });

  it('given with --config takes precedence over SLIPWAY_CONFIG', () => {
    const env = { SLIPWAY_CONFIG: '/does/not/exist' };
    expect(loadSample({ file: files.file(`${minimalConfig}site: lab`), env }).config.site).toBe('lab');
  });

  it('may be missing at the default path', () => {
    const env = { SLIPWAY_TLS_MODE: 'insecure', SLIPWAY_DISCOVERY: 'd1:7412' };
    const source = { file: undefined, env };
    expect(loadConfig({ schema: sampleSchema, service: 'no-such-service', source }).config.discovery).toEqual(
      ['d1:7412'],
    );
  });

  it('must exist and be a file if selected explicitly', () => {
    expect(() => loadSample({ file: '/no/such.yaml', env: {} })).toThrow(
      '1 problem in /no/such.yaml (named by --config):\n  the configuration file does not exist',
    );
    expect(() => loadSample({ file: undefined, env: { SLIPWAY_CONFIG: '/no/such.yaml' } })).toThrow(
      /named by SLIPWAY_CONFIG/,
    );
    expect(() => loadSample({ file: files.folder(), env: {} })).toThrow(/this is a directory/);
  });

  it.skipIf(process.getuid?.() === 0)('is reported if it is unreadable', () => {
    const file = files.file(minimalConfig);
    chmodSync(file, 0o000);
    expect(() => loadSample({ file, env: {} })).toThrow(/is not readable by .*uid \d+/);
  });
});

describe('invalid YAML', () => {
  it('is reported with line and column', () => {
    expect(() => load('site: lab\nlisten: [a\nworkers: 4\n')).toThrow(/line \d, column \d+: invalid YAML: /);
  });

  it('is reported for a duplicate key', () => {
    expect(() => load('site: a\nworkers: 3\nsite: b\n')).toThrow(/line 3, column 1: duplicate key/);
  });

  it('is reported for tab indentation', () => {
    expect(() => load('tls:\n\tmode: insecure\n')).toThrow(/line 2, column \d: tabs cannot indent YAML/);
  });

  it('is reported with a hint for an unquoted IPv6 address', () => {
    expect(() => load('listen: [::1]:7410\n')).toThrow('put an IPv6 address in quotes: "[::1]:7410"');
    expect(() => load('listen: [x:1]:7410\n')).toThrow(/invalid YAML/);
  });

  it.each([
    ['- a\n- b\n', 'a list'],
    ['just words\n', 'a string'],
    ['42\n', 'a number'],
  ])('is reported if the document %j is not a map', (yaml, got) => {
    expect(() => load(yaml)).toThrow(`expected a map of settings (name: value), got ${got}`);
  });

  it('is reported for multiple documents and undefined aliases', () => {
    expect(() => load('site: a\n---\nsite: b\n')).toThrow(/line 2, column 1: another document begins here/);
    expect(() => load('site: *nothing\n')).toThrow(/line 1, column 7: undefined YAML alias/);
  });

  it.each([
    ...['*hunter2', '!hunter2', '!hunter2 x', '!!hunter2 x', '!<hunter2> x', '!e!hunter2 x', '|hunter2'],
    ...['>hunter2', '@hunter2', '%hunter2', '&hunter2 *x', ']hunter2', '}hunter2', '"hunter2', "'hunter2"],
    ...['"a" hunter2', '"\\hunter2"', 'a: hunter2', '[hunter2', '{hunter2', '{[hunter2]: a}', '- hunter2'],
    '{{ hunter2 }}',
  ])('is reported without revealing the value: token: %s', (value) => {
    const emitWarning = vi.spyOn(process, 'emitWarning');
    onTestFinished(() => emitWarning.mockRestore());
    const messages: string[] = [];
    try {
      messages.push(
        ...loadSample({ file: files.file(`${minimalConfig}token: ${value}\n`), env: {} }).warnings,
      );
    } catch (error) {
      if (!(error instanceof ConfigError)) throw error;
      messages.push(error.message);
    }
    expect(messages.join('\n')).toMatch(/token|line \d+, column \d+/);
    expect(messages.join('\n')).not.toMatch(/hunter2/);
    expect(emitWarning).not.toHaveBeenCalled();
  });
});

describe('tls.mode', () => {
  it.each(['discovery: [d:1]', 'discovery: [d:1]\ntls: {}', 'discovery: [d:1]\ntls: {mode: required}'])(
    'must be set to insecure if no certificates are configured: %j',
    (yaml) => {
      expect(() => load(yaml)).toThrow(
        /tls\.mode: TLS needs a certificate.*; or write `tls: \{mode: insecure\}`/,
      );
    },
  );

  it('causes a warning if it is insecure', () => {
    const warn = insecureWarnings;
    const source = { file: files.file(minimalConfig), env: {} };
    const { warnings } = loadConfig({ schema: sampleSchema, service: 'provisioner', source, warn });
    expect(warnings).toEqual([expect.stringMatching(/bearer tokens and proofs protect nothing/)]);
  });
});
