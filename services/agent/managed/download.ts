// Downloads an agent's tar archive, verifies it and unpacks it.

import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { createWriteStream } from 'node:fs';
import { mkdir, open, readdir, rename, rm } from 'node:fs/promises';
import http, { type IncomingMessage } from 'node:http';
import https from 'node:https';
import { connect, type Socket } from 'node:net';
import { dirname, join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import tls from 'node:tls';
import { connectThrough, type HttpProxy } from '../../../shared/agent/call-home/connect-proxy.js';
import { type Clock, sleep } from '../../../shared/async/clock.js';
import { errorCode, messageOf } from '../../../shared/errors.js';
import { syncDirectory } from '../../../shared/files/safe-fs.js';
import { readOrEmpty } from '../../../shared/files/text-file.js';
import { parseHostPort } from '../../../shared/net/addresses.js';
import { versionAt } from './versions.js';

export interface Archive {
  readonly version: string;
  readonly url: string;
  readonly sha256: string;
}

export interface DownloadOptions {
  readonly proxy: HttpProxy | undefined;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

/** Another attempt would give the same result. */
class PermanentError extends Error {
  override readonly name = 'PermanentError';
}

const maxArchiveBytes = 512 * 2 ** 20;
const maxUnpackedBytes = 2 ** 30;
const maxRedirects = 5;
const retryDelaysMs = [2_000, 5_000, 10_000];
const idleTimeoutMs = 20_000;
const totalTimeoutMs = 10 * 60_000;
/** Node.js ignores the machine's own CAs. These are Debian's and Red Hat's files. */
const systemCaFiles = ['/etc/ssl/certs/ca-certificates.crt', '/etc/pki/tls/certs/ca-bundle.crt'];

/**
 * Creates `prefix` with the archive's content, completely or not at all.
 *
 * @throws Error with a message for the operator; the signal's reason
 */
export async function installArchive(
  archive: Archive,
  prefix: string,
  options: DownloadOptions,
): Promise<void> {
  const scratch = join(dirname(prefix), 'download');
  const [file, tree] = [join(scratch, 'archive'), join(scratch, 'tree')];
  const { origin, pathname } = new URL(archive.url);
  // The query and the user information can hold a secret.
  const name = origin + pathname;
  try {
    await rm(scratch, { recursive: true, force: true });
    await mkdir(tree, { recursive: true, mode: 0o755 });
    const sha256 = await downloadWithRetries(new URL(archive.url), file, options).catch((cause: unknown) => {
      throw new Error(`cannot download ${name}: ${messageOf(cause)}`, { cause });
    });
    if (sha256 !== archive.sha256)
      throw new Error(`${name} has the SHA-256 ${sha256} instead of ${archive.sha256}`);
    await unpack(file, tree).catch((cause: unknown) => {
      throw new Error(`cannot unpack ${name}, which must be the agent's .tar.gz: ${messageOf(cause)}`, {
        cause,
      });
    });
    const version = versionAt(tree);
    if (version !== archive.version)
      throw new Error(`${name} contains ${version === undefined ? 'no agent' : `agent ${version}`}`);
    await rm(prefix, { recursive: true, force: true });
    await rename(tree, prefix);
    syncDirectory(dirname(prefix));
  } finally {
    await rm(scratch, { recursive: true, force: true });
  }
}

async function downloadWithRetries(url: URL, file: string, options: DownloadOptions): Promise<string> {
  const timeout = AbortSignal.timeout(totalTimeoutMs);
  const signal = AbortSignal.any([options.signal, timeout]);
  for (let attempt = 0; ; attempt++) {
    try {
      return await save(await get(url, { ...options, signal }, maxRedirects), file, signal);
    } catch (error) {
      if (timeout.aborted) throw new Error('it did not finish within 10 minutes');
      const delayMs = retryDelaysMs[attempt];
      if (delayMs === undefined || error instanceof PermanentError || errorCode(error) === 'ENOSPC')
        throw error;
      await sleep(options.clock, delayMs, options.signal);
    }
  }
}

async function get(url: URL, options: DownloadOptions, redirects: number): Promise<IncomingMessage> {
  const isSecure = url.protocol === 'https:';
  const ca = [...tls.rootCertificates, ...systemCaFiles.map(readOrEmpty).filter(Boolean)];
  const socket = await tunnelTo(`${url.hostname}:${url.port || (isSecure ? 443 : 80)}`, options);
  const connection = { ca, ...(socket && { socket }) };
  const request = (isSecure ? https : http).get(url, {
    signal: options.signal,
    ...(socket && !isSecure
      ? { createConnection: () => socket }
      : { agent: isSecure && new https.Agent(connection) }),
  });
  let response: IncomingMessage | undefined;
  const timer = () =>
    (response ?? request).destroy(new Error(`no data arrived for ${idleTimeoutMs / 1000} s`));
  // The listener stays, because the request also emits the errors of the body.
  request.on('socket', (each) => each.setTimeout(idleTimeoutMs, timer)).on('error', () => {});
  [response] = (await once(request, 'response')) as [IncomingMessage];
  const { statusCode: status = 0, headers } = response;
  if (status === 200) return response;
  request.destroy();
  if (status >= 300 && status < 400 && headers.location !== undefined && redirects > 0)
    return await get(new URL(headers.location, url), options, redirects - 1);
  const isTransient = status >= 500 || status === 408 || status === 429;
  throw new (isTransient ? Error : PermanentError)(`the server replied with status ${status}`);
}

async function tunnelTo(target: string, { proxy, clock }: DownloadOptions): Promise<Socket | undefined> {
  if (proxy === undefined) return undefined;
  const socket = connect(parseHostPort(proxy.address));
  await connectThrough(socket, proxy, target, clock);
  return socket;
}

/** Returns the SHA-256 of the body. */
async function save(body: IncomingMessage, file: string, signal: AbortSignal): Promise<string> {
  const hash = createHash('sha256');
  let size = 0;
  async function* measure(chunks: AsyncIterable<Buffer>): AsyncIterable<Buffer> {
    for await (const chunk of chunks) {
      size += chunk.length;
      if (size > maxArchiveBytes) throw new PermanentError('it is larger than 512 MiB');
      hash.update(chunk);
      yield chunk;
    }
  }
  await pipeline(body, measure, createWriteStream(file, { mode: 0o600 }), { signal });
  return hash.digest('hex');
}

async function unpack(file: string, tree: string): Promise<void> {
  const { extract } = await import('tar');
  let size = 0;
  await extract({
    file,
    cwd: tree,
    strict: true,
    preserveOwner: false,
    filter: (_path, entry) => {
      size += entry.size;
      return size <= maxUnpackedBytes;
    },
  });
  if (size > maxUnpackedBytes) throw new Error('its content is larger than 1 GiB');
  // After a power cut, the renamed directory must not hold empty files.
  for (const entry of await readdir(tree, { recursive: true, withFileTypes: true })) {
    if (entry.isSymbolicLink()) continue;
    const handle = await open(join(entry.parentPath, entry.name));
    await handle.sync().finally(() => handle.close());
  }
  syncDirectory(tree);
}
