// Reads Slipway's version for metrics, logs and --version.

import { readFileSync } from 'node:fs';

/**
 * Returns the version from package.json, whose relative path differs between the source tree and dist/.
 *
 * @returns `unknown` if the file is missing
 */
export function productVersion(): string {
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
