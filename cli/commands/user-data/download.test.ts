import { createServer, type RequestListener } from 'node:http';
import https from 'node:https';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { makeCertificate } from '../../../test/support/certificates.ts';
import { listenAnywhere } from '../../../test/support/e2e/listen.ts';
import { download } from './download.ts';

async function downloadFrom(listener: RequestListener, stallMs?: number): Promise<string> {
  const port = await listenAnywhere(createServer(listener), '127.0.0.1');
  return text(download(new URL(`http://127.0.0.1:${port}/`), stallMs));
}

test('follows a redirect', async () => {
  const listener: RequestListener = ({ url }, response) =>
    response.writeHead(url === '/' ? 302 : 200, { location: 'next' }).end(url);
  expect(await downloadFrom(listener)).toBe('/next');
});

test('follows a redirect from HTTPS only to HTTPS', async () => {
  const { certificatePem: cert, keyPem: key } = await makeCertificate({ ips: ['127.0.0.1'] });
  https.globalAgent.options.ca = cert;
  onTestFinished(() => void delete https.globalAgent.options.ca);
  const plain = `http://127.0.0.1:${await listenAnywhere(
    createServer((_request, response) => response.end()),
    '127.0.0.1',
  )}`;
  const locations: Record<string, string> = { '/secure': '/file', '/plain': plain };
  const server = https.createServer({ cert, key }, ({ url = '' }, response) =>
    response.writeHead(url in locations ? 302 : 200, { location: locations[url] ?? '' }).end(url),
  );
  const origin = `https://127.0.0.1:${await listenAnywhere(server, '127.0.0.1')}`;
  expect(await text(download(new URL('/secure', origin)))).toBe('/file');
  await expect(text(download(new URL('/plain', origin)))).rejects.toThrow(`from HTTPS to ${plain}`);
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
