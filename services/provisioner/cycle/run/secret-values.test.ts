import { expect, test } from 'vitest';
import { Secret } from '../../../../shared/trust/secret.ts';
import { parseReply } from '../../content/helper/reply.ts';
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
