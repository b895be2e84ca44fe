// Resolves --package-url into the packages that a node can choose from.

import { posix } from 'node:path';
import {
  checksumFile,
  type PackageFormat,
  type PackageName,
  parsePackageName,
} from '../../../shared/agent/package-name.ts';
import { expandHome } from '../../../shared/files/home.ts';
import { decodeText } from '../../../shared/files/text-file.ts';
import { productVersion } from '../../../shared/telemetry/version.ts';
import { CommandError, UsageError } from '../../command-error.ts';
import { type Checksum, parseChecksums } from '../../files/checksum-list.ts';
import type { Terminal } from '../../terminal.ts';
import { describeSource, packageHash, readSource } from './package-hash.ts';

/** A `SHA256SUMS` file that `user-data` reads. @limit commands The command fails. */
const maxChecksumFileBytes = 2 ** 20;

export interface AgentPackage {
  readonly url: URL;
  /** The node tries this if the server has nothing at `url`. */
  readonly otherUrl?: URL | undefined;
  readonly sha256: string;
  /** Undefined if the file was renamed. Every node then tries it. */
  readonly name: PackageName | undefined;
}

type ListedPackage = Checksum & { readonly name: PackageName };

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
  return (await readPackageList(source)).map((each) => locate(each, url));
}

/** Returns the packages in a checksum file, in order of preference. @throws CommandError if it lists none */
export async function readPackageList(source: URL | string): Promise<ListedPackage[]> {
  const chunks: Uint8Array[] = [];
  await readSource(source, maxChecksumFileBytes, (chunk) => chunks.push(chunk));
  const checksums = parseChecksums(decodeText(Buffer.concat(chunks)));
  const listed = ofOneVersion(packagesAmong(checksums), source);
  return withoutRepeats(listed, source).toSorted(
    (a, b) => preference.indexOf(a.name.format) - preference.indexOf(b.name.format),
  );
}

/** Packages beside the list take precedence, because a directory then holds other builds. */
function packagesAmong(checksums: readonly Checksum[]): ListedPackage[] {
  const all = checksums.flatMap((checksum) => {
    const name = parsePackageName(posix.basename(checksum.path));
    return name === undefined ? [] : { ...checksum, name };
  });
  const beside = all.filter(({ path }) => !path.includes('/'));
  return beside.length > 0 ? beside : all;
}

function ofOneVersion(listed: readonly ListedPackage[], source: URL | string): ListedPackage[] {
  const versions = [...new Set(listed.map(({ name }) => name.version))];
  if (versions.length === 0)
    throw unusable(
      source,
      'it lists no agent package with a SHA-256 checksum. Use the output of sha256sum for the packages.',
    );
  const version = versions.length === 1 ? versions[0] : productVersion();
  const chosen = listed.filter(({ name }) => name.version === version);
  if (chosen.length > 0) return chosen;
  throw unusable(
    source,
    `it lists the versions ${versions.join(', ')}, and this command is version ${version}. Give each version a directory of its own.`,
  );
}

function withoutRepeats(listed: readonly ListedPackage[], source: URL | string): ListedPackage[] {
  const byFile = new Map<string, ListedPackage>();
  for (const each of listed) {
    const file = posix.basename(each.path);
    const first = byFile.getOrInsert(file, each);
    if (first.sha256 !== each.sha256)
      throw unusable(source, `it lists ${file} with different checksums; remove the outdated line`);
  }
  return [...byFile.values()];
}

/** A relative directory is either the one in which the packages were built, or one on the server. */
function locate({ path, sha256, name }: ListedPackage, list: URL): AgentPackage {
  // The query may hold a token for the whole directory.
  const file = posix.basename(path) + list.search;
  const url = new URL(file, list);
  const directory = posix.dirname(path);
  const isOutside = /^(?:\/|\.\.\/|[a-z]:)/i.test(path);
  if (directory === '.' || isOutside) return { url, sha256, name };
  const encoded = directory.split('/').map(encodeURIComponent).join('/');
  return { url, otherUrl: new URL(`${encoded}/${file}`, list), sha256, name };
}

function unusable(source: URL | string, why: string): CommandError {
  return new CommandError(`cannot use ${describeSource(source)}: ${why}`);
}
