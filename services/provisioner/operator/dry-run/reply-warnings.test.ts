import { expect, test } from 'vitest';
import { parseReply } from '../../helper/reply.js';
import { replyWarnings } from './reply-warnings.js';

const features = { jwt: true, ed25519: true, pki: true, upgrades: true };

function warningsFor(
  reply: object | string,
  overrides: Partial<Parameters<typeof replyWarnings>[2]> = {},
): string[] {
  const text = typeof reply === 'string' ? reply : JSON.stringify(reply);
  return replyWarnings(text, parseReply(text), { features, provisioningByDefault: false, ...overrides });
}

test('has no warnings for a reply that uses the known keys', () => {
  const permissions = { submission: true, streams: true, governor: true, service_host: true };
  const reply = {
    identity: 'n1',
    defer: false,
    shutdown: null,
    msg: 'hello',
    key: 'k',
    certificate: 'c',
    ca: 'a',
    ssldir: '/etc/ssl',
    upgrade: '2.0.0',
    configuration: { 'plugin.choria.server.provision': 'false', Any: 'key' },
    action_policies: { 'a.policy': '' },
    opa_policies: { 'a.rego': '' },
    server_claims: { ou: 'x', exp: 9_000, collectives: [], pub_subjects: [], permissions },
  };
  expect(warningsFor(reply)).toEqual([]);
  expect(warningsFor({ defer: true, retry_after: '5m' })).toEqual([]);
});

test.each([
  ['{"configuratoin":{}}', 'configuratoin: is unknown and is ignored; did you mean configuration?'],
  ['{"whatever":1}', 'whatever: is unknown and is ignored'],
  ['{"Msg":"x"}', 'Msg: is read as msg'],
  ['{"msg":"x","msg":"y"}', 'msg: is given more than once; the last value is used'],
  ['{"server_claims":{"org":"x"}}', 'server_claims.org: is unknown and is ignored'],
  [
    '{"Server_Claims":{"permissions":{"stream":true}}}',
    'Server_Claims.permissions.stream: is unknown and is ignored; did you mean streams?',
  ],
  ['{"defer":true,"shutdown":true}', 'shutdown: is ignored because defer takes precedence'],
  ['{"retry_after":"5m"}', 'retry_after: is ignored without defer'],
  ['{"shutdown":true}', 'msg: gives no reason for the shutdown'],
])('%s: %s', (reply, warning) => {
  expect(warningsFor(reply)).toContain(warning);
});

test('ignores null values under any key', () => {
  expect(warningsFor('{"msg":"x","msg":null,"other":null}')).toEqual([]);
});

test('warns about keys for disabled features', () => {
  const off = { features: { jwt: false, ed25519: false, pki: false, upgrades: false } };
  expect(warningsFor({ upgrade: '2', server_claims: { ou: 'x' } }, off)).toEqual([
    'upgrade: is ignored because features.upgrades is off',
    'server_claims: is ignored because features.ed25519 is off',
  ]);
});

test('warns about entries that agents reject, without quoting values', () => {
  const reply = {
    configuration: { a: 's3cret\nline', 'b=c': '1' },
    action_policies: { '../x.policy': '', 'x.txt': '' },
    opa_policies: { '.rego': '' },
  };
  const found = warningsFor(reply);
  expect(found).toEqual([
    'configuration: "a" contains a line break; agents reject this',
    'configuration: "b=c" is not a valid setting name; agents reject this',
    'action_policies: "../x.policy" is not a file name that ends in .policy; agents reject this',
    'action_policies: "x.txt" is not a file name that ends in .policy; agents reject this',
    'opa_policies: ".rego" is not a file name that ends in .rego; agents reject this',
  ]);
  expect(found.join()).not.toContain('s3cret');
});

test('warns if the configuration or the default in the token leaves provisioning on', () => {
  const path = 'configuration.plugin.choria.server.provision';
  expect(warningsFor({ configuration: { 'plugin.choria.server.provision': 'Yes' } })).toEqual([
    `${path}: leaves provisioning on: the node would refuse to restart (PROVISIONING_ENABLED)`,
  ]);
  expect(warningsFor({ configuration: { a: 'b' } })).toEqual([]);
  expect(warningsFor({ configuration: { a: 'b' } }, { provisioningByDefault: true })).toHaveLength(1);
  expect(warningsFor({ defer: true }, { provisioningByDefault: true })).toEqual([]);
});

test('limits the number of warnings', () => {
  const many = Object.fromEntries(Array.from({ length: 70 }, (_, index) => [`unknown_${index}`, 1]));
  const found = warningsFor(many);
  expect(found).toHaveLength(51);
  expect(found.at(-1)).toBe('and 20 more');
});

test('warns that files are ignored if features.files is off', () => {
  const text = '{"files":7,"configuration":{"a":"b"}}';
  expect(replyWarnings(text, parseReply(text), { features, provisioningByDefault: false })).toEqual([
    expect.stringContaining('features.files'),
  ]);
});

test.each([
  [{ a: 'b' }, 0],
  [{ 'plugin.choria.server.provision': 'true' }, 1],
])(
  'with files, ignores the default of the token and warns only about the setting: %j',
  (configuration, count) => {
    const text = JSON.stringify({ configuration, files: [{ path: 'a', content: '' }] });
    const reply = parseReply(text, { filesEnabled: true });
    expect(replyWarnings(text, reply, { features, provisioningByDefault: true })).toHaveLength(count);
  },
);
