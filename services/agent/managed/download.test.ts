import { execFileSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { createServer, type RequestListener } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { systemClock } from '../../../shared/async/clock.js';
import { temporaryDirectory } from '../../../test/support/temporary-directory.js';
import { installArchive } from './download.js';
import { isNewer, versionAt } from './versions.js';

function archiveOf(version: string): Buffer {
  const tree = temporaryDirectory();
  for (const folder of ['bin', 'lib/slipway-agent']) mkdirSync(join(tree, folder), { recursive: true });
  writeFileSync(join(tree, 'bin/slipway-agent'), '');
  writeFileSync(join(tree, 'lib/slipway-agent/package.json'), JSON.stringify({ version }));
  return execFileSync('tar', ['-cz', '-C', tree, 'bin', 'lib']);
}

/** Installs version 1.0.0 from a server that is also a CONNECT proxy. Retries do not wait. */
async function install(body: Buffer, listener: RequestListener, usesProxy = false) {
  const server = createServer(listener).listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => void server.close().closeAllConnections());
  const { port } = server.address() as AddressInfo;
  const tunnels: unknown[] = [];
  server.on('connect', ({ url }, socket) => {
    tunnels.push(url);
    socket.write('HTTP/1.1 200 OK\r\n\r\n');
    socket
      .on('error', () => {})
      .pipe(connect(port, '127.0.0.1').on('error', () => {}))
      .pipe(socket);
  });
  const directory = temporaryDirectory();
  const error = await installArchive(
    {
      version: '1.0.0',
      url: `http://user:password@127.0.0.1:${port}/a?token=password`,
      sha256: hash('sha256', body),
    },
    join(directory, 'v'),
    {
      proxy: usesProxy ? { address: `127.0.0.1:${port}`, credentials: undefined } : undefined,
      clock: { ...systemClock, setTimer: (ms, run) => systemClock.setTimer(usesProxy ? ms : 0, run) },
      signal: new AbortController().signal,
    },
  ).catch(String);
  return { error, tunnels, entries: readdirSync(directory), version: versionAt(join(directory, 'v')) };
}

test('follows a redirect, and retries a reset, a cut body and a server error', async () => {
  const body = archiveOf('1.0.0');
  let attempt = 0;
  const result = await install(body, (request, response) => {
    if (request.url !== '/b') return response.writeHead(302, { location: '/b' }).end();
    attempt++;
    if (attempt === 1) return request.socket.resetAndDestroy();
    response.writeHead(attempt === 3 ? 503 : 200, { 'content-length': body.length });
    return attempt === 2
      ? response.write(body.subarray(0, 10), () => request.socket.end())
      : response.end(body);
  });
  expect(result).toMatchObject({ error: undefined, entries: ['v'], version: '1.0.0' });
});

test("uses the agent's proxy", async () => {
  const body = archiveOf('1.0.0');
  expect(await install(body, (_, response) => response.end(body), true)).toMatchObject({
    version: '1.0.0',
    tunnels: [expect.stringMatching(/^127/)],
  });
});

test.each([
  [404, archiveOf.bind(null, '1.0.0'), /status 404/],
  [302, archiveOf.bind(null, '1.0.0'), /status 302/],
  [200, archiveOf.bind(null, '2.0.0'), /contains agent 2\.0\.0/],
  [200, () => Buffer.from('!<arch>\n'.repeat(200)), /must be the agent's \.tar\.gz/],
])('a failure leaves nothing, and quotes no secret of the URL: %#', async (status, content, message) => {
  const body = content();
  const { error, entries } = await install(body, (_, response) =>
    response.writeHead(status, { location: '/a' }).end(body),
  );
  expect(entries).toEqual([]);
  expect(error).toMatch(message);
  expect(error).not.toContain('password');
});

test('versions are ordered by number, and a pre-release precedes its release', () => {
  const versions = ['0.4.0', '0.9.1', '0.10.0-rc.2', '0.10.0-rc.10', '0.10.0', '1.0.0'];
  for (const [i, a] of versions.entries())
    for (const [j, b] of versions.entries()) expect(isNewer(a, b), `${a} ${b}`).toBe(i > j);
});
