// Parses a list of SHA-256 checksums, as sha256sum, shasum and OpenSSL write it.

import { posix } from 'node:path';

export interface Checksum {
  /** Lower-case hexadecimal. */
  readonly sha256: string;
  /** Normalised, with forward slashes. */
  readonly path: string;
}

/** sha256sum starts a line with a backslash if the name has one. */
const plainLine = /^\\?(?<sha256>[0-9a-f]{64})\s+\*?(?<path>.+)$/is;
const taggedLine = /^\\?SHA(?:2?-)?256\s*\((?<path>.+)\)\s*=\s*(?<sha256>[0-9a-f]{64})$/is;

/** Skips other lines, such as comments and a signature. */
export function parseChecksums(text: string): Checksum[] {
  const lines = text.split(/[\r\n]/).map((line) => line.trim());
  return lines.flatMap((line) => {
    const match = plainLine.exec(line) ?? taggedLine.exec(line);
    const { sha256, path } = match?.groups ?? {};
    if (sha256 === undefined || path === undefined) return [];
    return { sha256: sha256.toLowerCase(), path: posix.normalize(path.replaceAll('\\', '/')) };
  });
}
