import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { productVersion } from '../telemetry/version.ts';
import { requestWithin, sendRequest } from './request.ts';

async function serve(listener: RequestListener): Promise<URL> {
  const server = createServer(listener).listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  return new URL(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
}

const echo: RequestListener = async (request, response) =>
  response.end(`${request.method} ${request.headersDistinct['user-agent']} ${await text(request)}`);
const neverEnd: RequestListener = (_, response) => response.write('start');

test.each([
  [{}, `GET slipway/${productVersion()} `],
  [{ body: 'data' }, `POST slipway/${productVersion()} data`],
  [{ headers: { 'User-Agent': 'fleet' } }, 'GET fleet '],
])('sends %j with one User-Agent', async (request, received) => {
  expect(await requestWithin(60_000, await serve(echo), request, text)).toBe(received);
});

test('fails if the server switches protocols', async () => {
  const url = await serve((_, response) =>
    response.writeHead(101, { connection: 'upgrade', upgrade: 'other' }).end(),
  );
  await expect(sendRequest(url, {})).rejects.toMatchObject({ code: 'ECONNRESET' });
});

test.each([
  ['response', () => {}],
  ['body', neverEnd],
])('times out if the %s stalls, also on a given connection', async (_, listener) => {
  const url = await serve(listener);
  const idleTimeout = { ms: 30, message: 'stalled' };
  const createConnection = () => connect(Number(url.port), url.hostname);
  await expect(sendRequest(url, { idleTimeout }).then(text)).rejects.toThrow('stalled');
  await expect(sendRequest(url, { idleTimeout, createConnection }).then(text)).rejects.toThrow('stalled');
  await expect(requestWithin(30, url, {}, text)).rejects.toThrow('timed out after 30ms');
});
