import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { systemClock } from '../../../shared/async/clock.ts';
import { silentLogger } from '../../../shared/telemetry/logger.ts';
import { temporaryDirectory } from '../../../test/support/temporary-directory.ts';
import { Downloader } from './downloader.ts';
import { Versions } from './versions.ts';

/** Returns a downloader, and a server that sends a wrong archive for every path. */
async function open() {
  const requests: unknown[] = [];
  const server = createServer(({ url }, response) => {
    requests.push(url);
    response.end('wrong');
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close().closeAllConnections());
  const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;

  const root = temporaryDirectory();
  for (const folder of ['bin', 'lib/slipway-agent']) mkdirSync(join(root, folder), { recursive: true });
  writeFileSync(join(root, 'bin/slipway-agent'), '');
  writeFileSync(join(root, 'lib/slipway-agent/package.json'), '{"version":"1.0.0"}');
  const versions = new Versions(root);
  const release = { version: '1.1.0', sha256: 'a'.repeat(64), versions };
  const prefix = versions.prefixFor(release.version, release.sha256);
  const downloader = new Downloader({
    proxy: undefined,
    clock: systemClock,
    signal: new AbortController().signal,
    checkInNow: () => {},
    log: silentLogger(),
  });
  const ended = () => expect.poll(() => downloader.progress).toBeUndefined();
  return { downloader, requests, ended, at: (path: string) => ({ ...release, prefix, url: origin + path }) };
}

test('downloads once for an update whose URL has a new signature in each attempt, and keeps the failure', async () => {
  const { downloader, requests, ended, at } = await open();
  downloader.request(at('/agent?signature=1'), 'update');
  downloader.request(at('/agent?signature=2'), 'update');
  await ended();
  downloader.request(at('/agent?signature=3'), 'update');
  await expect(downloader.complete(at('/agent?signature=3'))).rejects.toThrow('has the SHA-256');
  expect(requests).toEqual(['/agent?signature=1']);
});

test.each([
  ['another update', '/agent?signature=2', 'next'],
  ['another path', '/corrected', 'update'],
])('downloads again after a failure for %s', async (_, path, updateId) => {
  const { downloader, requests, ended, at } = await open();
  downloader.request(at('/agent?signature=1'), 'update');
  await ended();
  downloader.request(at(path), updateId);
  await ended();
  expect(requests).toEqual(['/agent?signature=1', path]);
});
