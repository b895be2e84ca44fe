import { once } from 'node:events';
import { createServer } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { systemClock } from '../../async/clock.ts';
import { AddressError } from '../../net/addresses.ts';
import { connectThrough, parseProxyUrl } from './connect-proxy.ts';

test.for([
  ['http://proxy.example.net:3128', 'proxy.example.net:3128', undefined],
  ['HTTP://Proxy.Example.NET/', 'proxy.example.net:80', undefined],
  ['http://[2001:db8::1]:8080', '[2001:db8::1]:8080', undefined],
  ['http://edge:p%40ss%0D%0A@192.0.2.1:80', '192.0.2.1:80', 'edge:p@ss\r\n'],
] as const)('parses %s', ([url, address, credentials]) => {
  const proxy = parseProxyUrl(url);
  expect([proxy.address, proxy.credentials?.reveal()]).toEqual([address, credentials]);
});

test.for([
  'hunter2.example.net:3128',
  'https://edge:hunter2@proxy.example.net',
  'socks5://edge:hunter2@proxy.example.net:1080',
  'http://edge:hunter2/x@proxy.example.net:3128',
  'http://edge:1234#hunter2@proxy.example.net:3128',
  'http://edge:hunter2%@proxy.example.net:3128',
  'http://edge:hunter2@proxy.example.net:0',
  `http://edge:${'hunter2'.repeat(300)}@proxy.example.net`,
])('rejects a URL without repeating it (%#)', (url) => {
  expect(() => parseProxyUrl(url)).toThrow(AddressError);
  expect(() => parseProxyUrl(url)).not.toThrow(/hunter2/);
});

test.for([
  ['', '407 No', 'requires authentication'],
  ['edge:wrong@', '401 No\r\nWWW-Authenticate: Basic realm="x"', 'check the user and password'],
  ['edge:right@', '407 No\r\nProxy-Authenticate: NTLM', 'does not offer Basic'],
] as const)('names the cause if the proxy refuses the user %j', async ([user, reply, cause]) => {
  const server = createServer().on('connect', (_, client) => {
    client.on('error', () => {}).end(`HTTP/1.1 ${reply}\r\n\r\n`);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const { port } = server.address() as AddressInfo;
  const proxy = parseProxyUrl(`http://${user}127.0.0.1:${port}`);
  await expect(connectThrough(connect(port, '127.0.0.1'), proxy, 'd:7410', systemClock)).rejects.toThrow(
    cause,
  );
});

test('sends a User-Agent to the proxy', async () => {
  const agents: unknown[] = [];
  const server = createServer().on('connect', ({ headers }, client) => {
    agents.push(headers['user-agent']);
    client.on('error', () => {}).end('HTTP/1.1 200 OK\r\n\r\n');
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const { port } = server.address() as AddressInfo;
  const socket = connect(port, '127.0.0.1');
  onTestFinished(() => void socket.destroy());
  await connectThrough(socket, parseProxyUrl(`http://127.0.0.1:${port}`), 'd:7410', systemClock);
  expect(agents).toEqual([expect.stringMatching(/^slipway\/\d/)]);
});
