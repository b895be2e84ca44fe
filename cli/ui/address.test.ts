import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { slipway, testFolder } from '../../test/support/fakes/fake-terminal.ts';
import { resolveAddress } from './address.ts';

const service = '--token-file token --port 7450 --public-url';

test.each([
  ['--listen 0.0.0.0:7450', 'needs --token-file and a --public-url'],
  ['--listen [::]:7450 --token-file token', 'needs --token-file and a --public-url'],
  ['--listen localhost.example.net:7450 --public-url https://a.example', 'not a loopback address'],
  ['--listen 7450', 'has no host'],
  ['--listen :7450', 'has no host'],
  ['--listen ::1', 'in brackets'],
  ['--listen 127.0.0.1:70000', 'not a valid port'],
  ['--listen http://127.0.0.1:7450', 'write one host:port'],
  ['--listen 127.0.0.1:7450 --port 7451', 'omit --port'],
  ['--allow-actions', '--allow-actions needs --token-file'],
  ['--port 7450 --public-url https://a.example', '--public-url needs --token-file'],
  ['--token-file token --public-url https://a.example', 'needs a fixed port'],
  [`${service} a.example:443`, 'must be an HTTP or HTTPS URL'],
  [`${service} http://a.example`, 'must be HTTPS or on loopback'],
  [`${service} http://127.0.0.1.a.example`, 'must be HTTPS or on loopback'],
  [`${service} https://user:hunter2@a.example`, 'a password'],
  [`${service} https://a.example/?a`, 'a query'],
  [`${service} https://a.example/#/nodes`, 'a fragment'],
  [`${service} http://0.0.0.0:7450`, 'wildcard'],
  [`${service} https://a.example:0`, 'port 0'],
  [`${service} https://a.example/a;b`, 'only letters'],
  [`${service} https://a.example//a`, 'only letters'],
  [`${service} https://a.example/api`, 'under /api/'],
  [`${service} https://a.example/${'a'.repeat(500)}`, 'longer than 512'],
])('rejects ui %s', async (flags, cause) => {
  const result = await slipway(['ui', ...flags.split(' ')]);
  expect(result).toMatchObject({ code: 2, out: '', err: expect.stringContaining(cause) });
  expect(result.err).not.toContain('hunter2');
});

test.each([
  [{ port: undefined }, '127.0.0.1', 0],
  [{ port: 7450, listen: '[::1]' }, '::1', 7450],
  [{ port: undefined, listen: '[::1]:7450' }, '::1', 7450],
  [{ port: undefined, listen: 'localhost' }, 'localhost', 0],
])('listens on loopback without a token file: %j', (options, host, port) => {
  expect(resolveAddress(options)).toEqual({ host, port, service: undefined });
});

test.each([
  ['HTTPS://Ops.Example.net:443/Slipway', 'https://ops.example.net/Slipway/'],
  ['http://[::1]:7450', 'http://[::1]:7450/'],
  ['http://slipway.localhost:8080/a/b/', 'http://slipway.localhost:8080/a/b/'],
])('accepts the public URL %s', (publicUrl, href) => {
  const { service } = resolveAddress({ port: 7450, listen: '[::]', tokenFile: 'token', publicUrl });
  expect(service?.publicUrl?.href).toBe(href);
});

test.each([
  [' \r\n', 'is empty'],
  ['a'.repeat(15), 'has 15 characters, but needs 16 to 1024'],
  ['a'.repeat(1025), 'has 1025 characters'],
  [`# token\n${'a'.repeat(32)}\n`, 'must have one line'],
  [Buffer.alloc(32, 0xc3), 'not valid UTF-8'],
  [undefined, 'no such file'],
])('rejects an unusable token file, case %#', async (content, cause) => {
  const file = join(testFolder(), 'token');
  if (content !== undefined) writeFileSync(file, content);
  const { code, err } = await slipway(['ui', '--insecure', '--token-file', file]);
  expect({ code, err }).toEqual({ code: 2, err: expect.stringContaining(cause) });
  expect(err).toContain(`--token-file ${file}`);
  expect(err).not.toContain('a'.repeat(15));
});
