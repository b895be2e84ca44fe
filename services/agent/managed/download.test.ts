import { execFileSync } from 'node:child_process';
import { hash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { createServer, type RequestListener } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { systemClock } from '../../../shared/async/clock.ts';
import { isNewer } from '../../../shared/model/agent-upgrade.ts';
import { Secret } from '../../../shared/trust/secret.ts';
import { mayMount, SmallDisk } from '../../../test/support/small-disk.ts';
import { temporaryDirectory } from '../../../test/support/temporary-directory.ts';
import { installArchive } from './download.ts';
import { versionAt } from './versions.ts';

function archiveOf(version: string, content: Buffer = Buffer.of()): Buffer {
  const tree = temporaryDirectory();
  for (const folder of ['bin', 'lib/slipway-agent']) mkdirSync(join(tree, folder), { recursive: true });
  writeFileSync(join(tree, 'bin/slipway-agent'), content);
  writeFileSync(join(tree, 'lib/slipway-agent/package.json'), JSON.stringify({ version }));
  return execFileSync('tar', ['-cz', '-C', tree, 'bin', 'lib'], { maxBuffer: 2 ** 26 });
}

/** Installs version 1.0.0 from a server that is also a proxy. Retries do not wait. */
async function install(
  body: Buffer,
  listener: RequestListener,
  { usesProxy = false, allowsConnect = true, directory = temporaryDirectory(), idleTimeoutMs = 20_000 } = {},
) {
  const server = createServer(listener).listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => void server.close().closeAllConnections());
  const { port } = server.address() as AddressInfo;
  const tunnels: unknown[] = [];
  server.on('connect', ({ url }, socket) => {
    tunnels.push(url);
    if (!allowsConnect) return void socket.end('HTTP/1.1 403 Forbidden\r\n\r\n');
    socket.write('HTTP/1.1 200 OK\r\n\r\n');
    socket
      .on('error', () => {})
      .pipe(connect(port, '127.0.0.1').on('error', () => {}))
      .pipe(socket);
  });
  const error = await installArchive(
    {
      version: '1.0.0',
      url: `http://user:password@127.0.0.1:${port}/a?token=password`,
      sha256: hash('sha256', body),
    },
    join(directory, 'v'),
    {
      proxy: usesProxy
        ? { address: `127.0.0.1:${port}`, credentials: new Secret('proxy:password') }
        : undefined,
      clock: { ...systemClock, setTimer: (ms, run) => systemClock.setTimer(usesProxy ? ms : 0, run) },
      idleTimeoutMs,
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

test('asks the proxy to forward an http URL, with the passwords of both', async () => {
  const body = archiveOf('1.0.0');
  const requests: unknown[] = [];
  const listener: RequestListener = ({ url, headers }, response) => {
    requests.push([url, headers.authorization, headers['proxy-authorization']]);
    response.end(body);
  };
  expect(await install(body, listener, { usesProxy: true })).toMatchObject({ version: '1.0.0', tunnels: [] });
  expect(requests).toEqual([
    [
      expect.stringMatching(/^http:\/\/127.*\/a\?token=password$/),
      `Basic ${btoa('user:password')}`,
      `Basic ${btoa('proxy:password')}`,
    ],
  ]);
});

test.each([false, true])('passes a firewall that requires a User-Agent (proxy: %s)', async (usesProxy) => {
  const body = archiveOf('1.0.0');
  const listener: RequestListener = ({ url, headers }, response) => {
    if (!headers['user-agent']?.startsWith('slipway/')) return response.writeHead(403).end();
    return url?.endsWith('/b') ? response.end(body) : response.writeHead(302, { location: '/b' }).end();
  };
  expect(await install(body, listener, { usesProxy })).toMatchObject({ version: '1.0.0', tunnels: [] });
});

test('tunnels through a proxy that forwards nothing', async () => {
  const body = archiveOf('1.0.0');
  const listener: RequestListener = ({ url }, response) =>
    response.writeHead(url?.startsWith('/') ? 200 : 405).end(body);
  expect(await install(body, listener, { usesProxy: true })).toMatchObject({
    version: '1.0.0',
    tunnels: [expect.stringMatching(/^127/)],
  });
});

test.each([
  [403, /through the proxy 127.*status 403 Forbidden$/],
  [407, /status 407 .*which the proxy rejected/],
])('names the proxy and its status %d', async (status, message) => {
  const options = { usesProxy: true, allowsConnect: false };
  const { error } = await install(Buffer.of(), (_, response) => response.writeHead(status).end(), options);
  expect(error).toMatch(message);
});

/** Serves ranges, and records their starts. Each reply ends after `limit` bytes, or with `stalls` stops there. */
function ranges(body: Buffer, limit: (start: number) => number, stalls = false) {
  const starts: number[] = [];
  const listener: RequestListener = ({ headers, socket }, response) => {
    const start = Number(/\d+/.exec(headers.range ?? '') ?? 0);
    starts.push(start);
    if (start >= body.length) return response.writeHead(416).end();
    const range = `bytes ${start}-${body.length - 1}/${body.length}`;
    response.writeHead(start ? 206 : 200, { 'content-length': body.length - start, 'content-range': range });
    return response.write(body.subarray(start, start + limit(start)), () => stalls || socket.end());
  };
  return { starts, listener };
}

test('resumes any number of times while each attempt gains something', async () => {
  const body = archiveOf('1.0.0', randomBytes(10_000));
  const { starts, listener } = ranges(body, () => 1_000);
  expect(await install(body, listener)).toMatchObject({ entries: ['v'], version: '1.0.0' });
  expect(starts).toEqual(Array.from({ length: 11 }, (_, index) => index * 1_000));
});

test('gives up on a server that always starts again and never finishes', async () => {
  const body = archiveOf('1.0.0');
  const { error } = await install(body, ({ socket }, response) =>
    response
      .writeHead(200, { 'content-length': body.length })
      .write(body.subarray(0, 50), () => socket.end()),
  );
  expect(error).toContain('the connection was closed early');
});

test('gives up when the transfer stalls, and the next download resumes it', async () => {
  const body = archiveOf('1.0.0');
  const directory = temporaryDirectory();
  await install(body, ranges(body, (start) => 50 - start).listener, { directory });
  const stalled = await install(body, ranges(body, () => 0, true).listener, { directory, idleTimeoutMs: 50 });
  expect(stalled).toMatchObject({ error: expect.stringContaining('stalled'), entries: ['download-v'] });
  const { starts, listener } = ranges(body, () => body.length);
  expect(await install(body, listener, { directory })).toMatchObject({ entries: ['v'], version: '1.0.0' });
  expect(starts).toEqual([50]);
});

test.each([50, 5_000])('starts over if the %d bytes on the disk belong to another file', async (size) => {
  const body = archiveOf('1.0.0');
  const directory = temporaryDirectory();
  mkdirSync(join(directory, 'download-v'));
  writeFileSync(join(directory, 'download-v/archive'), Buffer.alloc(size));
  const { starts, listener } = ranges(body, () => body.length);
  expect(await install(body, listener, { directory })).toMatchObject({ entries: ['v'], version: '1.0.0' });
  expect(starts).toEqual([size, 0]);
});

test.runIf(mayMount).each([
  ['the archive', randomBytes],
  ['its content', Buffer.alloc],
])('blames the disk if %s does not fit, and leaves nothing', async (_, fill) => {
  const body = archiveOf('1.0.0', fill(2 << 20));
  const { folder: directory } = SmallDisk.mount(join(temporaryDirectory(), 'disk'), '1m');
  expect(await install(body, (_, response) => response.end(body), { directory })).toMatchObject({
    error: `Error: cannot store it in ${directory}: no space left on the disk: it needs 2.0 MiB, and 1.0 MiB are available`,
    entries: [],
  });
});

test.runIf(mayMount)('does not take the last free space', async () => {
  const body = archiveOf('1.0.0', randomBytes(10_270_000));
  const { folder: directory } = SmallDisk.mount(join(temporaryDirectory(), 'disk'), '10m');
  const { error } = await install(body, (_, response) => response.end(body), { directory });
  expect(error).toMatch(/it needs 9.8 MiB, and 9.6 MiB are available$/);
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
