import { afterEach, describe, expect, it } from 'vitest';
import { ConfigFiles, loadSample, problemsOf, sampleSchema } from '../../test/support/sample-config.ts';
import { defaultRolePatterns } from '../tls/roles.ts';
import { insecureWarnings } from './common.ts';
import { loadConfig } from './load.ts';

const files = new ConfigFiles();

afterEach(() => files.remove());

function load(yaml: string, env: NodeJS.ProcessEnv = {}) {
  return loadSample({ file: files.file(`discovery: [d:1]\n${yaml}`), env }).config.tls;
}

function problemsWith(yaml: string): string[] {
  return problemsOf(() => load(yaml));
}

const all = 'cert: /a/cert.pem, key: /a/key.pem, ca: /a/ca.pem';

describe('tls', () => {
  it('defaults to required mode and the default roles', () => {
    expect(load(`tls: {${all}}`)).toEqual({
      mode: 'required',
      cert: '/a/cert.pem',
      key: '/a/key.pem',
      ca: '/a/ca.pem',
      groups: [],
      roles: defaultRolePatterns,
    });
  });

  it('resolves relative paths and accepts environment overrides', () => {
    const env = { SLIPWAY_TLS_KEY: '/b/key.pem', SLIPWAY_TLS_ROLES_OPERATOR: 'URI:a, DNS:b' };
    const tls = load(`tls: {${all.replace('/a/ca.pem', 'ca.pem')}}`, env);
    expect(tls.ca).toMatch(/^\/.*slipway-config-.*\/ca\.pem$/);
    expect(tls.key).toBe('/b/key.pem');
    expect(tls.roles.operator).toEqual(['URI:a', 'DNS:b']);
  });

  it('preserves the order of groups', () => {
    expect(load(`tls: {${all}}`, { SLIPWAY_TLS_GROUPS: 'X25519, P-256' }).groups).toEqual([
      'X25519',
      'P-256',
    ]);
  });

  it.each(['X25518', 'auto', 'X25519:P-256', '?X25519', 'secp256k1', 'P-256", "P-256'])(
    'rejects the group %s and lists the valid ones',
    (name) => {
      expect(problemsWith(`tls: {${all}, groups: ["${name}"]}`)).toEqual([
        expect.stringMatching(/^tls\.groups.*: expected .*X25519, P-256/),
      ]);
    },
  );

  it.each([
    ['cert: a, key: b', ['tls.ca: is required: expected a path (or set SLIPWAY_TLS_CA)']],
    [
      'mode: required, ca: a',
      [
        'tls.cert: is required: expected a path (or set SLIPWAY_TLS_CERT)',
        'tls.key: is required: expected a path (or set SLIPWAY_TLS_KEY)',
      ],
    ],
  ])('names the file that is missing: %s', (yaml, problems) => {
    expect(problemsWith(`tls: {${yaml}}`)).toEqual(problems);
  });

  it('reports a single problem if no files are configured', () => {
    expect(problemsWith('tls: {}')).toEqual([expect.stringMatching(/^tls\.mode: TLS needs a certificate/)]);
  });

  it('replaces the default patterns only for configured roles', () => {
    const { roles } = load(
      `tls: {${all}, roles: {viewer: ['DNS:.*\\.ops\\.example\\.net'], provisioner: []}}`,
    );
    expect(roles).toEqual({
      ...defaultRolePatterns,
      viewer: ['DNS:.*\\.ops\\.example\\.net'],
      provisioner: [],
    });
  });

  it.each([
    ['viewer: [ops]', /^tls\.roles\.viewer\[0\]: the pattern "ops" must start with URI: or DNS: /],
    ['operator: ["URI:"]', /^tls\.roles\.operator\[0\]: the pattern "URI:" has nothing after URI: /],
    [
      'viewer: ["URI:a", "DNS:("]',
      /^tls\.roles\.viewer\[1\]: the pattern "DNS:\(" is not a valid RE2 regular expression: /,
    ],
    ['viewer: ["DNS:(?=a)"]', /^tls\.roles\.viewer\[0\]: the pattern "DNS:\(\?=a\)" is not a valid RE2/],
    ['root: ["URI:a"]', /^tls\.roles\.root: unknown setting/],
  ])('rejects invalid role settings: %s', (roles, problem) => {
    expect(problemsWith(`tls: {${all}, roles: {${roles}}}`)).toEqual([expect.stringMatching(problem)]);
  });

  it('warns that files are ignored in insecure mode', () => {
    const source = { file: files.file('discovery: [d:1]\ntls: {mode: insecure, cert: a, ca: b}'), env: {} };
    const { warnings } = loadConfig({
      schema: sampleSchema,
      service: 'provisioner',
      source,
      warn: insecureWarnings,
    });
    expect(warnings).toEqual([
      expect.stringMatching(/bearer tokens and proofs protect nothing/),
      'tls.cert, tls.ca: ignored because tls.mode is insecure',
    ]);
  });
});
