import { createServer, type RequestListener } from 'node:http';
import { text } from 'node:stream/consumers';
import { expect, test } from 'vitest';
import { listenAnywhere } from '../../../test/support/e2e/listen.js';
import { download } from './download.js';

async function downloadFrom(listener: RequestListener, stallMs?: number): Promise<string> {
  const port = await listenAnywhere(createServer(listener), '127.0.0.1');
  return text(download(new URL(`http://127.0.0.1:${port}/`), stallMs));
}

test('follows a redirect', async () => {
  const listener: RequestListener = ({ url }, response) =>
    response.writeHead(url === '/' ? 302 : 200, { location: 'next' }).end(url);
  expect(await downloadFrom(listener)).toBe('/next');
});

test.each<[string, RequestListener]>([
  ['before the headers', () => {}],
  ['in the body', (_request, response) => response.write('a')],
])('gives up after a stall %s', async (_name, listener) => {
  await expect(downloadFrom(listener, 100)).rejects.toThrow('no data arrived');
});

test.each<[string, RequestListener]>([
  ['more than 20 times', (_request, response) => response.writeHead(302, { location: '/' }).end()],
  [
    'Content-Encoding: zstd',
    (_request, response) => response.writeHead(200, { 'content-encoding': 'zstd' }).end(),
  ],
  ['aborted', (_request, response) => response.write('a', () => response.socket?.end())],
])('fails with "%s"', async (message, listener) => {
  await expect(downloadFrom(listener)).rejects.toThrow(message);
});
