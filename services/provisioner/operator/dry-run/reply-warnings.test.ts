import { expect, test } from 'vitest';
import { parseReply } from '../../content/helper/reply.ts';
import { replyWarnings } from './reply-warnings.ts';

const features = { jwt: true, ed25519: true, pki: true, upgrades: true };

function warningsFor(
  reply: object | string,
  overrides: Partial<Parameters<typeof replyWarnings>[2]> = {},
): string[] {
  const text = typeof reply === 'string' ? reply : JSON.stringify(reply);
  return replyWarnings(text, parseReply(text), { features, ...overrides });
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
  [
    '{"defer":true,"retry_after":"5M"}',
    'retry_after: 5M is 150d, because M means months; write 5m for minutes, or 150d if you meant months',
  ],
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

test('limits the number of warnings', () => {
  const many = Object.fromEntries(Array.from({ length: 70 }, (_, index) => [`unknown_${index}`, 1]));
  const found = warningsFor(many);
  expect(found).toHaveLength(51);
  expect(found.at(-1)).toBe('and 20 more');
});
