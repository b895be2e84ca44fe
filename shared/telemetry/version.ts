// Reads Slipway's version for metrics, logs and --version.

import { readFileSync } from 'node:fs';

let version: string | undefined;

/**
 * Returns the version of the running code. It reads package.json only once, because an upgrade can replace that file.
 *
 * @returns `unknown` if the file is missing
 */
export function productVersion(): string {
  version ??= readVersion();
  return version;
}

/** The relative path of package.json differs between the source tree and dist/. */
function readVersion(): string {
  for (const up of ['../../', '../../../']) {
    const found = versionIn(new URL(`${up}package.json`, import.meta.url));
    if (found !== undefined) return found;
  }
  return 'unknown';
}

function versionIn(file: URL): string | undefined {
  try {
    const { name, version } = JSON.parse(readFileSync(file, 'utf8')) as Record<string, unknown>;
    return name === 'slipway' && typeof version === 'string' ? version : undefined;
  } catch {
    return undefined;
  }
}
