// Downloads a file for the command itself.

import type { IncomingMessage } from 'node:http';
import { constants, gunzipSync } from 'node:zlib';
import { formatDuration } from '../../../shared/config/durations.ts';
import { sendRequest } from '../../../shared/http/request.ts';
import { type Chunks, gunzip, isGzip, isTar, peek } from '../../files/streams.ts';

/**
 * The seconds without data in a download by `user-data` or by its script.
 * @limit commands The command fails. A node resumes the download.
 */
export const stallSeconds = 60;

const requestHeaders = { accept: '*/*', 'accept-encoding': 'identity', 'user-agent': 'slipway' };
/** The redirects that `user-data` follows for `--package-url`. @limit commands The command fails. */
const maxRedirects = 20;
const redirectStatuses = [301, 302, 303, 307, 308];
/** Enough gzip data for a tar header. */
const sniffedBytes = 4_096;

/** Yields the file at the URL. @throws an Error with the cause */
export async function* download(url: URL, stallMs: number = stallSeconds * 1000): Chunks {
  const response = await followRedirects(url, stallMs);
  try {
    yield* await decode(response);
  } finally {
    response.destroy();
  }
}

async function followRedirects(first: URL, stallMs: number): Promise<IncomingMessage> {
  const idleTimeout = { ms: stallMs, message: `no data arrived for ${formatDuration(stallMs)}` };
  let url = first;
  for (let redirects = 0; redirects <= maxRedirects; redirects++) {
    if (url.username + url.password !== '') throw new Error('the URL contains credentials');
    const response = await sendRequest(url, { headers: requestHeaders, idleTimeout });
    const { statusCode = 0, headers } = response;
    if (statusCode >= 200 && statusCode < 300) return response;
    response.destroy();
    if (!redirectStatuses.includes(statusCode) || headers.location === undefined)
      throw new Error(`the server replied with status ${statusCode}`);
    const next = new URL(headers.location, url);
    // The nodes trust the hashes that this download gives.
    if (url.protocol === 'https:' && next.protocol !== 'https:')
      throw new Error(`the server redirected from HTTPS to ${next.origin}, where the file could be forged`);
    url = next;
  }
  throw new Error(`the server redirected more than ${maxRedirects} times`);
}

/** Some servers compress a file unasked. Others give an unchanged .tar.gz the same header. */
async function decode(response: IncomingMessage): Promise<Chunks> {
  const encoding = response.headers['content-encoding'] ?? '';
  if (/^(?:br|deflate|zstd)$/i.test(encoding))
    throw new Error(`the server sent it with Content-Encoding: ${encoding}, and only gzip is supported`);
  if (!/gzip/i.test(encoding)) return response;
  const { start, chunks } = await peek(response, sniffedBytes);
  if (!isGzip(start)) return chunks;
  const content = gunzipSync(start, { finishFlush: constants.Z_SYNC_FLUSH });
  return isTar(content) ? chunks : gunzip(chunks);
}
