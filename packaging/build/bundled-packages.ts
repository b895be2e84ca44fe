// Finds the npm packages in a bundle, with their license notices.

import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

export interface BundledPackage {
  readonly name: string;
  readonly version: string;
  /** The package's section of LICENSE.third-party. */
  readonly notice: string;
}

/**
 * @param inputs the paths of the bundled source files
 * @throws Error if the bundle has a package's code, but its notice cannot be found
 */
export function bundledPackages(inputs: readonly string[]): BundledPackage[] {
  for (const input of inputs) assertNothingInlined(input);
  const directories = new Set(inputs.flatMap((input) => packageDirectory(input) ?? []));
  return [...directories].toSorted().map((directory) => {
    const { name, version, license } = JSON.parse(read(join(directory, 'package.json')));
    const heading = `===== ${name} ${version} (${license}) =====\n`;
    const texts = new Set(licenseTexts(directory, inputs));
    if (texts.size === 0) throw new Error(`cannot bundle ${name}: ${directory} has no license text`);
    return { name, version, notice: [heading, ...texts].join('\n') };
  });
}

/** Returns the text of LICENSE.third-party. */
export function thirdPartyNotices(packages: readonly BundledPackage[]): string {
  return packages.map(({ notice }) => notice).join('\n');
}

/**
 * Rejects a library's file that is itself a bundle of other packages. Their versions are unknown, so neither the notices
 * nor the bill of materials could list them.
 */
function assertNothingInlined(input: string): void {
  const directory = packageDirectory(input);
  if (directory === undefined) return;
  const names = new Set(originalSources(input).flatMap((source) => packageName(source) ?? []));
  names.delete(packageName(directory) ?? '');
  if (names.size === 0) return;
  throw new Error(
    `cannot bundle ${input}: it inlines ${[...names].join(', ')}, whose licenses would be missing. ` +
      "Add an alias for the library's unbundled build to packaging/build/node-bundle.ts.",
  );
}

/** Returns the paths in a file's source map, and those in the comments with which bundlers mark each module. */
function originalSources(input: string): string[] {
  const text = read(input);
  const marked = text.match(/^[ \t]*\/\/(#region)? \S*node_modules\/\S+$/gm) ?? [];
  const url = /^\/\/# sourceMappingURL=(\S+)\s*$/m.exec(text)?.[1];
  const map = url === undefined ? undefined : readSourceMap(url, dirname(input));
  return [...marked, ...(map === undefined ? [] : JSON.parse(map).sources)];
}

/** Returns undefined if the package does not ship the map. */
function readSourceMap(url: string, directory: string): string | undefined {
  if (url.startsWith('data:')) return Buffer.from(url.slice(url.indexOf(',') + 1), 'base64').toString();
  const path = join(directory, url);
  return existsSync(path) ? read(path) : undefined;
}

/** Returns a package's license files, or else the license in its README, or else the headers of its bundled sources. */
function licenseTexts(directory: string, inputs: readonly string[]): string[] {
  const files = readMatching(directory, /^(licen[cs]e|notice|copying|copyright)/i);
  if (files.length > 0) return files;
  const [readme = ''] = readMatching(directory, /^readme\.md$/i);
  const section = /^#+ licen[cs]e$.*copyright.*/ims.exec(readme);
  if (section !== null) return [section[0]];
  const sources = inputs.filter((input) => packageDirectory(input) === directory);
  return sources.flatMap((source) => /^\/\/ Copyright.*\n(\/\/.*\n)*/.exec(read(source))?.[0] ?? []);
}

function packageDirectory(input: string): string | undefined {
  return /^.*node_modules\/(@[^/]+\/)?[^/]+/.exec(input)?.[0];
}

function packageName(path: string): string | undefined {
  return packageDirectory(path)?.replace(/^.*node_modules\//, '');
}

function readMatching(directory: string, name: RegExp): string[] {
  return readdirSync(directory)
    .filter((file) => name.test(file))
    .map((file) => read(join(directory, file)));
}

function read(path: string): string {
  return readFileSync(path, 'utf8');
}
