// Maps an agent package's format and architecture to the program and the machine type that it needs.

import type { PackageFormat, PackageName } from '../../../shared/agent/package-name.js';

export const installers: Readonly<Record<PackageFormat, string>> = { deb: 'apt-get', rpm: 'dnf', tar: 'tar' };

/** The output of `uname -m`. */
export const machines: Readonly<Record<PackageName['architecture'], string>> = {
  amd64: 'x86_64',
  arm64: 'aarch64',
};
