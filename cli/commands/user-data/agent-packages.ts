// Resolves --package-url into the packages that a node can choose from.

import {
  checksumFile,
  type PackageFormat,
  type PackageName,
  parsePackageName,
} from '../../../shared/agent/package-name.js';
import { expandHome } from '../../../shared/files/home.js';
import { decodeText } from '../../../shared/files/text-file.js';
import { productVersion } from '../../../shared/telemetry/version.js';
import { CommandError, UsageError } from '../../command-error.js';
import type { Terminal } from '../../terminal.js';
import { describeSource, packageHash, readSource } from './package-hash.js';

export interface AgentPackage {
  readonly url: URL;
  readonly sha256: string;
  /** Undefined if the file was renamed. Every node then tries it. */
  readonly name: PackageName | undefined;
}

export interface PackageOptions {
  readonly packageUrl?: URL;
  readonly packageFile?: string;
  readonly packageSha256?: string;
}

/** Debian can install dnf too, but RPM-based machines hardly ever have apt-get. */
const preference: readonly PackageFormat[] = ['deb', 'rpm', 'tar'];

/**
 * Returns the package at the URL, or those in the checksum file at the URL, in order of preference.
 *
 * @throws UsageError; CommandError if a file cannot be read or used
 */
export async function agentPackagesOf(
  options: PackageOptions,
  env: Terminal['env'],
): Promise<AgentPackage[]> {
  const { packageUrl: url, packageFile: file, packageSha256: sha256 } = options;
  if (url === undefined) {
    if ((file ?? sha256) === undefined) return [];
    throw new UsageError('--package-file and --package-sha256 need --package-url');
  }
  const source = file === undefined ? url : expandHome(file, env);
  const name = url.pathname.split('/').at(-1) ?? '';
  if (name !== checksumFile)
    return [{ url, sha256: sha256 ?? (await packageHash(source)), name: parsePackageName(name) }];
  if (sha256 !== undefined)
    throw new UsageError(
      `--package-sha256 is for one package; give --package-file a copy of ${checksumFile}`,
    );
  return listedPackages(url, source);
}

async function listedPackages(url: URL, source: URL | string): Promise<AgentPackage[]> {
  const chunks: Uint8Array[] = [];
  await readSource(source, 1, (chunk) => chunks.push(chunk));
  const lines = decodeText(Buffer.concat(chunks)).matchAll(/^([0-9a-f]{64}) [ *](?:\.\/)?(\S+)$/gim);
  const listed = [...lines].flatMap(([, hash = '', file = '']) => {
    const name = parsePackageName(file);
    // The query may hold a token for the whole directory.
    return name ? { url: new URL(file + url.search, url), sha256: hash.toLowerCase(), name } : [];
  });
  const versions = [...new Set(listed.map(({ name }) => name.version))];
  const version = versions.length === 1 ? versions[0] : productVersion();
  const chosen = listed.filter(({ name }) => name.version === version);
  if (chosen.length > 0)
    return chosen.toSorted((a, b) => preference.indexOf(a.name.format) - preference.indexOf(b.name.format));
  const why =
    versions.length === 0
      ? 'it lists no agent package'
      : `it lists the versions ${versions.join(', ')}, and this command is version ${version}. Give each version a directory of its own.`;
  throw new CommandError(`cannot use ${describeSource(source)}: ${why}`);
}
