import { expect, test } from 'vitest';
import { Secret } from '../../../../shared/trust/secret.ts';
import { parseReply } from '../../content/helper/reply.ts';
import { configurationFrom } from './configuration.ts';
import { valuesForAgent } from './secret-values.ts';

function isListed(value: string, content: string): boolean {
  const reply = parseReply(JSON.stringify({ files: [{ path: 'env', content }] }), { filesEnabled: true });
  const secretValues = [{ name: 'pw', value: new Secret(value) }];
  return (
    valuesForAgent({ ...reply, secrets: { paths: ['env'], standardFiles: false }, secretValues }) !==
    undefined
  );
}

test.each([
  ['a "b"', 'pw=a "b"'],
  ['a "b"', 'pw="a \\"b\\""'],
  ['a "b"', 'pw=a+%22b%22'],
  ['decoded', 'ZGVjb2RlZA=='],
  ['ZGVjb2RlZA==', 'decoded'],
])('tells the agent the value %s, which its file %s has', (value, content) => {
  expect(isListed(value, content)).toBe(true);
});

test('does not tell the agent more than its files have', () => {
  expect(isListed('for-web\nfor-db', 'pw=for-web')).toBe(false);
});

test('does not tell the agent values that exceed the limit', () => {
  const value = '~'.repeat(256 * 1_024 + 1);
  expect(isListed(value, value)).toBe(false);
});

const file = (mode?: string) => ({ path: '/etc/app/a', content: 'x', mode });

test.each([
  [{ configuration: { a: 'b' } }, { paths: [], standardFiles: true }],
  [{ files: [file('0640')] }, { paths: [], standardFiles: false }],
  [
    { files: [file('0644')], directories: [{ path: '/etc/app/', mode: '0750' }] },
    { paths: [], standardFiles: false },
  ],
  [{ files: [file('0644')], directories: [{ path: '/etc/ap', mode: '0700' }] }, undefined],
  [{ files: [file()] }, undefined],
])("marks the secrets in the helper's reply %j, without values", (json, expected) => {
  const reply = parseReply(JSON.stringify(json), { filesEnabled: true });
  const node = { credentials: undefined, csrSslDir: '', keyDirectory: '', masksSecrets: true };
  const { secrets } = configurationFrom({ ...node, reply });
  expect(secrets).toEqual(expected && { ...expected, salt: expect.any(Buffer) });
});
