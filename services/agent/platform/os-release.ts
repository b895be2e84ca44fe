// Identifies the Linux distribution. systeminformation does that only after a DNS lookup, which can block.

import { existsSync, readFileSync } from 'node:fs';
import { parseEnv } from 'node:util';

const releaseFiles = ['/usr/lib/os-release', '/etc/lsb-release', '/etc/os-release'];

/** Returns the `name`, `release` and `codename` of the `os` fact. Later files override earlier ones. */
export function readOsRelease(paths: readonly string[] = releaseFiles): Record<string, string | undefined> {
  const texts = paths.filter((path) => existsSync(path)).map((path) => readFileSync(path, 'utf8'));
  const fields: NodeJS.Dict<string> = Object.assign({}, ...texts.map((text) => parseEnv(text)));
  const name = fields.DISTRIB_ID || fields.NAME;
  const title = fields.PRETTY_NAME ?? '';
  // For example "12 (bookworm)".
  const version = title.startsWith(`${name} `) ? title.slice(`${name} `.length) : (fields.VERSION ?? '');
  const [release, codename] = version.split(/[()]/).map((part) => part.trim());
  return {
    name,
    release: release || fields.DISTRIB_RELEASE || fields.VERSION_ID,
    codename: codename ?? (fields.DISTRIB_CODENAME || fields.VERSION_CODENAME),
  };
}
