// Computes the SHA-256 of an agent package, from a local file or a URL.

import { createHash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { messageOf } from '../../shared/errors.js';
import { CommandError } from '../command-error.js';

const maxPackageBytes = 512 * 2 ** 20;
const downloadTimeoutMs = 5 * 60_000;

/** The first bytes of a Debian archive and of a gzip file. */
const signatures = ['!<arch>', '\x1f\x8b'];

/**
 * @param source a URL to download, or the path of a file
 * @throws CommandError if it cannot be read, or is not a package
 */
export async function packageHash(source: URL | string): Promise<string> {
  const hash = createHash('sha256');
  let start = '';
  let size = 0;
  try {
    for await (const chunk of source instanceof URL ? await download(source) : createReadStream(source)) {
      size += chunk.length;
      if (size > maxPackageBytes) throw new Error('it is larger than 512 MiB');
      if (start.length < 8) start += Buffer.from(chunk).toString('latin1', 0, 8);
      hash.update(chunk);
    }
  } catch (cause) {
    const why = messageOf(cause instanceof Error ? (cause.cause ?? cause) : cause);
    const message =
      source instanceof URL
        ? `cannot download the package ${source.origin}${source.pathname}: ${why}. If only nodes can reach it, pass --package-file or --package-sha256.`
        : `cannot read the package ${source}: ${why}`;
    throw new CommandError(message, { cause });
  }
  if (signatures.some((each) => start.startsWith(each))) return hash.digest('hex');
  const name = source instanceof URL ? `${source.origin}${source.pathname}` : source;
  throw new CommandError(`cannot use the package ${name}: it is not a .deb or a .tar.gz`);
}

async function download(url: URL): Promise<AsyncIterable<Uint8Array>> {
  if (url.username + url.password !== '') throw new Error('the URL contains credentials');
  // Nodes hash the bytes as they arrive, so the server must not compress them for this request.
  const headers = { 'accept-encoding': 'identity' };
  const { ok, status, body } = await fetch(url, { headers, signal: AbortSignal.timeout(downloadTimeoutMs) });
  if (ok && body !== null) return body;
  await body?.cancel();
  throw new Error(`the server replied with status ${status}`);
}
