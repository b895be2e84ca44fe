// Reads an agent package or a checksum file from a local file or a URL, and computes a package's SHA-256.

import { createHash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { checksumFile } from '../../../shared/agent/package-name.ts';
import { messageOf } from '../../../shared/errors.ts';
import { CommandError } from '../../command-error.ts';
import { download } from './download.ts';

/** A package that `user-data` hashes for `--package-url`. @limit commands The command fails. */
const maxPackageBytes = 512 * 2 ** 20;

/** The first bytes of a Debian archive, an RPM and a gzip file. */
const signatures = ['!<arch>', '\xed\xab\xee\xdb', '\x1f\x8b'];

/**
 * @param source a URL to download, or the path of a file
 * @throws CommandError if it cannot be read, or is not a package
 */
export async function packageHash(source: URL | string): Promise<string> {
  const hash = createHash('sha256');
  let start = '';
  await readSource(source, maxPackageBytes, (chunk) => {
    if (start.length < 8) start += Buffer.from(chunk).toString('latin1', 0, 8);
    hash.update(chunk);
  });
  if (signatures.some((each) => start.startsWith(each))) return hash.digest('hex');
  throw new CommandError(
    `cannot use the package ${describeSource(source)}: it is not a .deb, an .rpm or a .tar.gz. A list of checksums must be named ${checksumFile}.`,
  );
}

/**
 * Passes the content of a URL or a file to `consume`.
 *
 * @throws CommandError if it cannot be read, or is too large
 */
export async function readSource(
  source: URL | string,
  maxBytes: number,
  consume: (chunk: Uint8Array) => void,
): Promise<void> {
  let size = 0;
  try {
    for await (const chunk of source instanceof URL ? download(source) : createReadStream(source)) {
      size += chunk.length;
      if (size > maxBytes) throw new Error(`it is larger than ${maxBytes / 2 ** 20} MiB`);
      consume(chunk);
    }
  } catch (cause) {
    const why = messageOf(cause instanceof AggregateError ? cause.errors[0] : cause);
    const message =
      source instanceof URL
        ? `cannot download ${describeSource(source)}: ${why}. If only nodes can reach it, pass --package-file with a local copy.`
        : `cannot read ${source}: ${why}`;
    throw new CommandError(message, { cause });
  }
}

/** Omits a URL's credentials and query. */
export function describeSource(source: URL | string): string {
  return source instanceof URL ? `${source.origin}${source.pathname}` : source;
}
