// Recognises the file names that `npm run package` writes.

export const checksumFile = 'SHA256SUMS';

export type PackageFormat = 'deb' | 'rpm' | 'tar';

export interface PackageName {
  readonly format: PackageFormat;
  readonly version: string;
  readonly architecture: 'amd64' | 'arm64';
}

const patterns: readonly (readonly [PackageFormat, RegExp])[] = [
  ['deb', /^slipway-agent_([\w.+~-]+)_(amd64|arm64)\.deb$/],
  ['rpm', /^slipway-agent-([\w.+~]+)-1\.(x86_64|aarch64)\.rpm$/],
  ['tar', /^slipway-agent-([\w.+-]+)-linux-(amd64|arm64)\.tar\.gz$/],
];

/** Returns undefined for any other name. The version is Slipway's, such as 1.0.0-rc1, in every format. */
export function parsePackageName(name: string): PackageName | undefined {
  for (const [format, pattern] of patterns) {
    const [, version, architecture = ''] = pattern.exec(name) ?? [];
    if (version === undefined) continue;
    return {
      format,
      version: version.replace('~', '-').replaceAll('_', '-'),
      architecture: ['amd64', 'x86_64'].includes(architecture) ? 'amd64' : 'arm64',
    };
  }
  return undefined;
}
