import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { testFolder } from '../../../test/support/fakes/fake-terminal.ts';
import { Sessions } from './sessions.ts';
import { openTokenFile } from './token-file.ts';

const token = 'c2xpcHdheSB0ZXN0+/&%==';
const weekMs = 7 * 86_400_000;

function sessions({ url = 'https://ops.example.net/slipway/', secret = token, now = 0 } = {}): Sessions {
  return new Sessions(new URL(url), () => secret, { now: () => now });
}

const setCookie = sessions().signIn(token)?.setCookie ?? '';
const [cookie = ''] = setCookie.split(';');

test('limits the cookie to the public path and to HTTPS, and keeps the token out of it', () => {
  expect(setCookie).toBe(`${cookie}; Path=/slipway/; Max-Age=604800; HttpOnly; SameSite=Lax; Secure`);
  expect(cookie).not.toContain(token.slice(0, 8));
  expect(sessions({ url: 'http://127.0.0.1:7450/' }).signIn(token)?.setCookie).not.toContain('Secure');
});

test('accepts a cookie for seven days, among other cookies', () => {
  const header = `a=b; ${cookie.replace('.', '.stale')}; ${cookie}; c=d`;
  expect(sessions({ now: weekMs - 1 }).find(header)).toBeDefined();
  expect(sessions({ now: weekMs }).find(header)).toBeUndefined();
});

test('refuses a wrong token, and a cookie that is altered or belongs to another token or URL', () => {
  for (const wrong of ['', token.slice(0, -1), `${token}a`]) expect(sessions().signIn(wrong)).toBeUndefined();
  expect(sessions().find(cookie.replace('=', '=9'))).toBeUndefined();
  expect(sessions({ secret: `${token}a` }).find(cookie)).toBeUndefined();
  expect(sessions({ url: 'https://ops.example.net/other/' }).find(cookie)).toBeUndefined();
});

test('gives two dashboards on forwarded ports different cookies, so that a browser keeps both', () => {
  const nameOf = (secret: string) =>
    sessions({ url: 'http://127.0.0.1:0/', secret }).signIn(secret)?.setCookie.split('=')[0];
  expect(nameOf(token)).not.toBe(nameOf(`${token}a`));
});

test.each([
  ['LF', `${token}\n`],
  ['CRLF and blank lines', `\r\n ${token} \r\n\r\n`],
  ['a byte order mark', `\ufeff${token}`],
  ['UTF-16', Buffer.from(`\ufeff${token}\r\n`, 'utf16le')],
])('reads a token file with %s', (_, content) => {
  const file = join(testFolder(), 'token');
  writeFileSync(file, content);
  expect(openTokenFile(file, () => {})()).toBe(token);
});
