// Finds the npm packages in a bundle, with their license notices.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

export interface BundledPackage {
  readonly name: string;
  readonly version: string;
  /** The package's section of LICENSE.third-party. */
  readonly notice: string;
}

/** @param inputs the paths of the bundled source files */
export function bundledPackages(inputs: readonly string[]): BundledPackage[] {
  const directories = new Set(inputs.flatMap((input) => packageDirectory(input) ?? []));
  return [...directories].toSorted().map((directory) => {
    const { name, version, license } = JSON.parse(read(join(directory, 'package.json')));
    const heading = `===== ${name} ${version} (${license}) =====\n`;
    return { name, version, notice: [heading, ...new Set(licenseTexts(directory, inputs))].join('\n') };
  });
}

/** Returns the text of LICENSE.third-party. */
export function thirdPartyNotices(packages: readonly BundledPackage[]): string {
  return packages.map(({ notice }) => notice).join('\n');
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

function readMatching(directory: string, name: RegExp): string[] {
  return readdirSync(directory)
    .filter((file) => name.test(file))
    .map((file) => read(join(directory, file)));
}

function read(path: string): string {
  return readFileSync(path, 'utf8');
}
