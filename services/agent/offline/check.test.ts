import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { ConfigError } from '../../../shared/config-error.ts';
import { makeAuthority } from '../../../test/support/certificates.ts';
import { temporaryDirectory } from '../../../test/support/temporary-directory.ts';
import { loadAgentConfig } from '../config.ts';
import { WritePolicy } from '../platform/write-policy.ts';
import { checkAgent } from './check.ts';

function token(claims: object = {}): string {
  const encode = (value: object) => Buffer.from(JSON.stringify(value)).toString('base64url');
  const payload = {
    purpose: 'choria_provisioning',
    extensions: { slipway_ca_sha256: 'a'.repeat(64) },
    ...claims,
  };
  return `${encode({ alg: 'EdDSA', typ: 'JWT' })}.${encode(payload)}.${Buffer.alloc(64).toString('base64url')}`;
}

const settings = 'discovery: d:7410\njwt_file: token\nconfig_dir: node\nstate_dir: state\n';

async function check(files: Record<string, string | Buffer>, env: NodeJS.ProcessEnv = {}) {
  const directory = temporaryDirectory();
  for (const [name, content] of Object.entries({ 'agent.yaml': settings, token: token(), ...files })) {
    writeFileSync(join(directory, name), content, { mode: 0o600 });
  }
  const warnings: string[] = [];
  const problems = await checkAgent({ file: join(directory, 'agent.yaml'), env }, (line) =>
    warnings.push(line),
  ).then(
    () => [],
    (error: ConfigError) => error.problems.map(({ path }) => path),
  );
  return { problems, warnings };
}

test.each([
  ['CRLF and a byte order mark', (text: string) => Buffer.from(`\ufeff${text}\n`.replaceAll('\n', '\r\n'))],
  ['UTF-16', (text: string) => Buffer.from(`\ufeff${text}`, 'utf16le')],
])('accepts settings, token and CA saved with %s', async (_name, encode) => {
  const ca = (await makeAuthority()).certificatePem;
  const files = {
    'agent.yaml': encode(`${settings}ca: ca`),
    token: encode(token({ extensions: null })),
    ca: encode(ca),
  };
  expect(await check(files)).toEqual({ problems: [], warnings: [] });
});

test.each([
  ['a missing token', {}, { SLIPWAY_JWT_FILE: 'missing' }, 'jwt_file'],
  ['an empty token', { token: '\n' }, {}, 'jwt_file'],
  ['a server token', { token: token({ purpose: 'choria_server' }) }, {}, 'jwt_file'],
  ['a device as the token', {}, { SLIPWAY_JWT_FILE: '/dev/zero' }, 'jwt_file'],
  ['neither a CA nor a pin', { token: token({ extensions: null }) }, {}, 'ca'],
  ['a CA file without a certificate', { ca: 'text' }, { SLIPWAY_CA: 'ca' }, 'ca'],
  ['config_dir inside state_dir', {}, { SLIPWAY_CONFIG_DIR: 'state/node' }, 'config_dir'],
  ['a state_dir that cannot be created', {}, { SLIPWAY_STATE_DIR: 'token/state' }, 'state_dir'],
  ['a state_dir that all users can write to', {}, { SLIPWAY_STATE_DIR: '/dev/shm' }, 'state_dir'],
  ['a wildcard in allowed_paths', {}, { SLIPWAY_ALLOWED_PATHS: '/etc/app/*' }, 'allowed_paths[0]'],
  ['an inner tilde in allowed_paths', {}, { SLIPWAY_ALLOWED_PATHS: '~/app,app/~/app' }, 'allowed_paths[1]'],
  ['a state_dir in /proc', {}, { SLIPWAY_STATE_DIR: '/proc/slipway' }, 'state_dir'],
  ['a logfile in a missing folder', {}, { SLIPWAY_LOGFILE: 'missing/agent.log' }, 'logfile'],
  [
    'a damaged journal',
    { 'activation.json': '{' },
    { SLIPWAY_STATE_DIR: '.', SLIPWAY_CONFIG_DIR: '../node' },
    'state_dir',
  ],
  ['an invalid identity', {}, { SLIPWAY_IDENTITY: 'a b' }, 'identity'],
  ['a label that YAML reads as a number', { 'agent.yaml': `${settings}labels: {v: 1.10}` }, {}, 'labels.v'],
  ['labels that are not pairs', {}, { SLIPWAY_LABELS: 'a,b' }, 'labels'],
])('rejects %s', async (_name, files, env, setting) => {
  expect((await check(files, env)).problems).toEqual([setting]);
});

test('warns about an expired token', async () => {
  expect(await check({ token: token({ exp: 1 }) })).toEqual({
    problems: [],
    warnings: [expect.stringContaining('expired')],
  });
});

test('warns if a delivered file can replace the token or the CA', async () => {
  const ca = (await makeAuthority()).certificatePem;
  const { warnings } = await check({ ca }, { SLIPWAY_CA: 'ca', SLIPWAY_ALLOWED_PATHS: '.' });
  expect(warnings).toEqual([
    expect.stringMatching(/^jwt_file: a delivered/),
    expect.stringMatching(/^ca: a delivered/),
  ]);
});

test.each([
  '/etc/slipway/agent.yaml',
  '/etc/slipway/provisioning.jwt',
  '/etc/slipway/ca.pem',
  '/var/lib/slipway-agent/site-trust.json',
  '/var/lib/slipway-agent/site-ca.pem',
  '/var/lib/slipway-agent/node-key.json',
])('with the default directories, no delivered file can replace %s', (path) => {
  const file = join(temporaryDirectory(), 'agent.yaml');
  writeFileSync(file, 'discovery: d:7410');
  const policy = new WritePolicy(loadAgentConfig({ file, env: {} }).config);
  expect(() => policy.resolve(path)).toThrow(/outside config_dir|inside the agent's state_dir/);
});

test('reads lists, labels and hooks from the environment', () => {
  const file = join(temporaryDirectory(), 'agent.yaml');
  writeFileSync(file, '');
  const env = {
    SLIPWAY_DISCOVERY: 'a:1, b:2',
    SLIPWAY_LABELS: 'rack=a1, q=x=y',
    SLIPWAY_HOOKS_CHECK: 'a, b',
  };
  expect(loadAgentConfig({ file, env }).config).toMatchObject({
    discovery: ['a:1', 'b:2'],
    labels: { rack: 'a1', q: 'x=y' },
    hooks: { check: 'a, b' },
  });
});

test('does not warn about variables in a hook, which a shell expands', async () => {
  expect(await check({}, { SLIPWAY_HOOKS_CHECK: `test -d \${HOME}` })).toEqual({
    problems: [],
    warnings: [],
  });
});
