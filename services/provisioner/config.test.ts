import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { availableParallelism, tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { loadProvisionerConfig, readEnrolmentSettings } from './config.ts';

let folder: string;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'slipway-config-'));
});

afterEach(() => rmSync(folder, { recursive: true }));

const bare = 'discovery: [10.0.0.1:7412]\nhelper: /usr/bin/helper --site "a b"\n';
const secure = `${bare}tls: {cert: c, key: k, ca: a}\njwt_verify_cert: org\n`;
const keyless = `${bare}tls: {mode: insecure}\n`;
const minimal = `${keyless}jwt_verify_cert: org\n`;

function load(yaml: string, env: NodeJS.ProcessEnv = {}) {
  const file = join(folder, 'provisioner.yaml');
  writeFileSync(file, yaml);
  return loadProvisionerConfig({ file, env });
}

function loadError(yaml: string, env: NodeJS.ProcessEnv = {}): string {
  try {
    load(yaml, env);
  } catch (error) {
    return String(error);
  }
  return 'the configuration was accepted';
}

describe("the provisioner's settings", () => {
  it('have the documented defaults', () => {
    const { config } = load(secure);
    expect(config).toMatchObject({
      site: 'default',
      listen: '0.0.0.0:7420',
      monitor_port: 7421,
      discovery: ['10.0.0.1:7412'],
      lifecycle_component: ['provision_mode_server'],
      interval: 60_000,
      workers: 64,
      queue_limit: 50_000,
      hold: 60_000,
      backoff_max: 1_800_000,
      run_timeout: 600_000,
      rpc_timeout: 10_000,
      identify_timeout: 2_000,
      upgrade_timeout: 120_000,
      restart_splay: 1_000,
      max_inventory: 4_194_304,
      node_networks: [],
      helper: ['/usr/bin/helper', '--site', 'a b'],
      helper_mode: 'exec',
      helper_timeout: 10_000,
      helper_concurrency: 2 * availableParallelism(),
      helper_breaker: 20,
      features: { jwt: true, ed25519: false, pki: false, upgrades: false, files: false },
      node_keys: 'required',
      empty_store: 'closed',
      keep_originals: true,
      reconnect_timeout: 120_000,
      update_catch_up: 30 * 86_400_000,
      cert_allowed_names: [],
      certificates: { require_server_auth: true },
      backup_within: 2 * 86_400_000,
      require_newer_commit: true,
      leader_election: false,
      cluster: { synchronous_failover: false },
      data_dir: '/var/lib/slipway',
      shutdown_grace: 20_000,
      tokens: [],
    });
    expect(config.confirm_timeout).toBeUndefined();
  });

  it.each([
    [minimal, 'off', 'open'],
    [`${secure}features: {jwt: false}`, 'off', 'open'],
    [`${secure}features: {jwt: false, ed25519: true}\njwt_signing_key: k`, 'required', 'closed'],
    [`${secure}node_keys: off`, 'off', 'open'],
    [`${secure}node_keys: optional`, 'optional', 'closed'],
    [`${secure}empty_store: open`, 'required', 'open'],
  ])('turn a default off only with what it needs: %j', (yaml, nodeKeys, emptyStore) => {
    const expected = { node_keys: nodeKeys, empty_store: emptyStore };
    expect(load(yaml).config).toMatchObject(expected);
    expect(readEnrolmentSettings(parse(yaml))).toEqual(expected);
  });

  it('limit the time of the reconnect check', () => {
    for (const value of ['10ms', '2h'])
      expect(() => load(`${minimal}reconnect_timeout: ${value}\n`)).toThrow(/reconnect_timeout/);
    const { warnings } = load(`${minimal}reconnect_timeout: 5m\nconfirm_timeout: 5m\n`);
    expect(warnings).toContainEqual(expect.stringContaining('not longer than reconnect_timeout'));
  });

  it('accept a list or a single value', () => {
    const { config } = load(`${minimal}lifecycle_component: agent\ntoken: [new, old]\n`, {
      SLIPWAY_DISCOVERY: '10.0.0.2:1,10.0.0.3:1',
    });
    expect(config.discovery).toEqual(['10.0.0.2:1', '10.0.0.3:1']);
    expect(config.lifecycle_component).toEqual(['agent']);
    expect(config.tokens.map((token) => token.reveal())).toEqual(['new', 'old']);
    expect(JSON.stringify(config)).not.toMatch(/"(new|old)"/);
    const fromEnv = load(minimal, { SLIPWAY_TOKEN: 's3cret' }).config;
    expect(fromEnv.tokens.map((token) => token.reveal())).toEqual(['s3cret']);
  });

  it('read and trim tokens from a file relative to the configuration file', () => {
    writeFileSync(join(folder, 'token'), ' new \n\nold\n');
    const { config } = load(`${minimal}token_file: token\n`);
    expect(config.tokens.map((token) => token.reveal())).toEqual(['new', 'old']);
  });

  it('reject features that this version lacks', () => {
    expect(loadError(`${minimal}leader_election: true\n`)).toMatch(/leader_election: needs cluster.url/);
  });

  it('accept only exec and persistent as helper_mode', () => {
    expect(load(`${minimal}helper_mode: persistent\n`).config.helper_mode).toBe('persistent');
    expect(loadError(`${minimal}helper_mode: fork\n`)).toMatch(
      /helper_mode: expected one of exec, persistent/,
    );
  });

  it('turn on features.jwt if features.ed25519 is on', () => {
    const { config } = load(`${minimal}features: {jwt: false, ed25519: true}\njwt_signing_key: key\n`);
    expect(config.features).toEqual({ jwt: true, ed25519: true, pki: false, upgrades: false, files: false });
    expect(config.jwt_signing_key).toBe(join(folder, 'key'));
  });

  it('report every invalid pattern in the deny list', () => {
    const message = loadError(`${minimal}features: {pki: true}\ncert_deny_list: ['ok', '(', '(?=x)']\n`);
    expect(message).toMatch(/cert_deny_list\[1\]: .*RE2/);
    expect(message).toMatch(/cert_deny_list\[2\]: .*RE2/);
    expect(message).not.toMatch(/cert_deny_list\[0\]/);
  });

  const mistakes: [string, string, RegExp][] = [
    ['a missing discovery address', 'tls: {mode: insecure}\nhelper: h\n', /discovery: is required/],
    ['a missing helper', 'tls: {mode: insecure}\ndiscovery: [a:1]\n', /helper: is required/],
    [
      'a helper with an open quote',
      `${minimal.replace(/helper.*\n/, '')}helper: "h 'x"\n`,
      /helper: expected a command/,
    ],
    ['missing TLS settings', 'discovery: [a:1]\nhelper: h\n', /tls\.mode: .*insecure/],
    ['a breaker limit of zero', `${minimal}helper_breaker: 0\n`, /helper_breaker: .*from 1 to 1000000/],
    ['a typo', `${minimal}wokers: 3\n`, /wokers: unknown setting; did you mean workers\?/],
    [
      'a run_timeout that is too short for upgrades',
      `${minimal}run_timeout: 7m\n`,
      /run_timeout: .*at least 3 × upgrade_timeout \+ 2m, which is 8m/,
    ],
    [
      'token together with token_file',
      `${minimal}token: a\ntoken_file: b\n`,
      /token: expected one of token and token_file/,
    ],
    ['a missing token file', `${minimal}token_file: b\n`, /token_file: .*b cannot be read/],
    ['a restart_splay above one hour', `${minimal}restart_splay: 2h\n`, /restart_splay: .*at most 1h/],
    [
      'a missing verification key',
      keyless,
      /jwt_verify_cert: is required: set it to the key .*, or set features.jwt to false/,
    ],
    ['node keys without TLS', `${minimal}node_keys: optional`, /node_keys: needs TLS/],
    [
      'a closed store without TLS',
      `${minimal}empty_store: closed`,
      /empty_store: needs node keys, which need TLS/,
    ],
    [
      'a closed store without node keys',
      `${secure}node_keys: off\nempty_store: closed`,
      /empty_store: needs node keys; set/,
    ],
    [
      'features.ed25519 without a verification key',
      `${keyless}features: {ed25519: true}\njwt_signing_key: k\n`,
      /jwt_verify_cert: is required: .* or set features.jwt and features.ed25519 to false/,
    ],
    [
      'features.ed25519 without a signing key',
      `${minimal}features: {ed25519: true}\n`,
      /jwt_signing_key: is required: features.ed25519/,
    ],
    [
      'a repository URL with a line break',
      `${minimal}upgrades_repository: "http://a\\nb"\n`,
      /upgrades_repository: expected a URL, on one line/,
    ],
    ['an invalid network', `${minimal}node_networks: [x]\n`, /node_networks\[0\]/],
  ];
  for (const [name, yaml, message] of mistakes) {
    it(`refuse ${name}`, () => expect(loadError(yaml)).toMatch(message));
  }

  it('read workers: 0 as the default', () => {
    expect(load(`${minimal}workers: 0\n`).config.workers).toBe(64);
  });

  it('accept features.ed25519 together with features.pki', () => {
    const yaml = `${minimal}features: {ed25519: true, pki: true}\njwt_signing_key: k\n`;
    expect(load(yaml).config.features).toMatchObject({ ed25519: true, pki: true });
  });

  it('warn if certificates are issued without provisioning tokens', () => {
    const pki = load(`${minimal}features: {pki: true, jwt: false}\n`).warnings.join('\n');
    const both = load(`${minimal}features: {pki: true}\n`).warnings.join('\n');
    expect([pki, both].map((text) => text.includes('features.jwt is off'))).toEqual([true, false]);
    expect(pki).not.toMatch(/are all off/);
  });

  it('enable upgrades, and warn if no repository is set', () => {
    const { config, warnings } = load(
      `${minimal}features: {upgrades: true}\nupgrades_repository: https://repo\nupgrades_optional: true\n`,
    );
    expect(config).toMatchObject({
      features: { upgrades: true },
      upgrades_repository: 'https://repo',
      upgrades_optional: true,
    });
    expect(warnings.join('\n')).not.toMatch(/upgrades/);
    const without = load(`${minimal}features: {upgrades: true}\n`).warnings.join('\n');
    expect(without).toMatch(
      /upgrades_repository is not set: every upgrade .* is refused; set upgrades_repository/,
    );
    expect(without).not.toMatch(/their current release/);
    const optional = load(`${minimal}features: {upgrades: true}\nupgrades_optional: true\n`).warnings.join(
      '\n',
    );
    expect(optional).toMatch(/is refused, and nodes are configured with their current release; set/);
    expect(load(`${minimal}upgrades_optional: true\n`).warnings.join('\n')).toMatch(
      /upgrades_optional has no effect: features\.upgrades is off/,
    );
  });

  it('take an empty cert_deny_list for the default one, as Choria does', () => {
    expect(load(`${minimal}cert_deny_list: []\n`).config).toEqual(load(minimal).config);
  });

  it('warn about unsafe and ineffective settings', () => {
    const warnings = load(
      `${minimal}features: {jwt: false}\ncert_deny_list: [x]\njwt_signing_key: k\njwt_signing_token: t\nupgrades_repository: https://repo\nchoria_insecure: true\n`,
    ).warnings;
    expect(warnings.join('\n')).toMatch(/tls\.mode is insecure/);
    expect(warnings.join('\n')).toMatch(/ANY MACHINE THAT REPORTS AS A NODE GETS A CONFIGURATION/);
    expect(warnings.join('\n')).toMatch(/cert_deny_list has no effect/);
    expect(warnings.join('\n')).toMatch(/jwt_verify_cert has no effect/);
    expect(warnings.join('\n')).toMatch(/jwt_signing_key has no effect/);
    expect(warnings.join('\n')).toMatch(/jwt_signing_token has no effect/);
    expect(warnings.join('\n')).toMatch(/upgrades_repository has no effect/);
    expect(warnings.join('\n')).toMatch(/choria_insecure is a Choria Provisioner setting/);
  });
});

describe('the setting publish', () => {
  const publishing =
    'tls: {cert: c, key: keys/tls.pem, ca: a}\ndiscovery: d:7412\npublish: true\njwt_verify_cert: org\n';

  it('needs no helper, and overrides profiles with a warning', () => {
    const { config, warnings } = load(`${publishing}profiles: profiles.yaml\nsecrets_dir: secrets`);
    expect(config).toMatchObject({ profiles: undefined, secrets_dir: join(folder, 'secrets') });
    expect(warnings).toContainEqual(expect.stringContaining('profiles has no effect'));
  });

  it('needs TLS', () => {
    expect(loadError(`${minimal}publish: true`)).toContain('any caller could otherwise publish');
  });

  it.each([
    ['secrets_dir: .', 'the settings file'],
    ['secrets_dir: link', 'the settings file'],
    ['secrets_dir: keys', 'tls.key'],
    ['secrets_dir: s\ndata_dir: s/data', 'data_dir'],
    [
      'secrets_dir: s\nwebhooks: [{ name: a, url: "https://a.example.net", secret_file: s/a }]',
      "a webhook's secret",
    ],
  ])("refuses %j, which would expose the site's own files", (settings, exposed) => {
    symlinkSync('.', join(folder, 'link'));
    expect(loadError(publishing + settings)).toContain(`secrets_dir: contains ${exposed}`);
  });
});
