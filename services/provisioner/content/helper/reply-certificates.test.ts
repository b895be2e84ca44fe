import { expect, test } from 'vitest';
import { parseReply } from './reply.ts';

const requestOf = (value: unknown) =>
  parseReply(JSON.stringify({ issue_certificate: value })).issueCertificate;
const month = 30 * 86_400_000;

test('applies the defaults', () => {
  expect(requestOf({ tls: { directory: 'tls' }, ssh: true })).toEqual({
    tls: { directory: 'tls', names: undefined, lifetimeMs: month, owner: '', group: '' },
    ssh: { directory: '/etc/ssh', lifetimeMs: month },
  });
  for (const none of [{}, { ssh: false }, { tls: null }, null]) expect(requestOf(none)).toBeUndefined();
});

test('normalises names and drops duplicates', () => {
  const names = ['Web.Example.NET.', 'web.example.net', '*.example.net', '192.0.2.1', '2001:DB8:0::1'];
  expect(
    requestOf({ tls: { directory: '/t', names, lifetime: '2m', owner: 33, group: 'www' } })?.tls,
  ).toEqual({
    directory: '/t',
    names: ['web.example.net', '*.example.net', '192.0.2.1', '2001:db8::1'],
    lifetimeMs: 120_000,
    owner: '33',
    group: 'www',
  });
});

test.each([
  '',
  '*',
  '*.net',
  'a.*.net',
  'w*.a.net',
  'a b',
  'a,b',
  'a\n',
  '10.0.0.256',
  'fe80::1%eth0',
  'ü.net',
])('rejects the name %j', (name) => {
  expect(() => requestOf({ tls: { directory: '/t', names: [name] } })).toThrow('tls.names[0]: ');
});

test.each([
  [{ tls: {} }, 'tls.directory: is required'],
  [{ tls: true }, 'tls: expected an object'],
  [{ tls: { directory: '/a/../b' } }, 'tls.directory: /a/../b must not contain'],
  [{ tls: { directory: '/t', name: 'a' } }, 'tls.name: unknown key'],
  [{ tls: { directory: '/t', names: [] } }, 'tls.names: has 0 names'],
  [{ tls: { directory: '/t', owner: 'a:b' } }, 'tls.owner: must be one name'],
  [{ tls: { directory: '/t', lifetime: '119s' } }, 'tls.lifetime: expected a duration from "2m"'],
  [{ ssh: { lifetime: 30 } }, 'ssh.lifetime: expected a duration'],
  [{ ssh: { lifetime: '11y' } }, 'ssh.lifetime: expected a duration'],
  [{ directory: '/t' }, 'directory: unknown key'],
])('rejects %j', (value, message) => {
  expect(() => requestOf(value)).toThrow(`issue_certificate.${message}`);
});

test("rejects a file at a certificate's path", () => {
  const reply = {
    files: [{ path: '/t/key.pem', content: '' }],
    issue_certificate: { tls: { directory: '/t/' } },
  };
  expect(() => parseReply(JSON.stringify(reply), { filesEnabled: true })).toThrow(
    '/t/key.pem would be written twice',
  );
});

test.each([
  [[{ cert_file: 'a' }], 'certificates[0]: needs directory, bundle, or both'],
  [[{ bundle: 'a', key_file: 'b' }], 'remove cert_file and key_file'],
  [[{ directory: 'a', cert_file: '../b' }], 'cert_file: ../b must not contain ".."'],
  [[{ bundle: 'a', usage: 'peer' }], 'usage: expected one of server, client, both'],
  [[{ directory: 'a' }, { directory: 'a', bundle: 'b' }], 'a/ca.pem would be written twice'],
  [Array.from({ length: 17 }, (_, index) => ({ bundle: `a${index}` })), 'the limit is 16'],
])('rejects a list of certificates: %#', (certificates, message) => {
  expect(() => parseReply(JSON.stringify({ issue_certificate: { certificates } }))).toThrow(message);
});
