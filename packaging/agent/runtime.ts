// Inspects the Node.js binary that goes into the agent packages.

import { existsSync, readFileSync, realpathSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { nodeVersionProblem } from '../../shared/process/node-version.ts';

/** The packages cannot be built. The message says how to fix that. */
export class PackagingError extends Error {
  override readonly name = 'PackagingError';
}

/** Debian's name for a CPU architecture. */
export type Architecture = 'amd64' | 'arm64';

export interface Runtime {
  readonly binary: string;
  readonly licenseFile: string;
  readonly architecture: Architecture;
  /** Minimal systems lack this library, so the packages carry it. */
  readonly needsLibatomic: boolean;
  /** Debian packages that provide the other shared libraries that the binary needs. */
  readonly depends: readonly string[];
  /** The names of those libraries, such as libc.so.6. */
  readonly libraries: readonly string[];
  /** Undefined if the binary is not a release of Node.js. */
  readonly version: string | undefined;
}

export const libatomic = 'libatomic.so.1';

/** By ELF `e_machine`. */
const architectures: Readonly<Record<number, Architecture>> = { 62: 'amd64', 183: 'arm64' };

/** The shared libraries that official Node.js builds use, and their Debian packages. */
const libraryPackages: readonly (readonly [RegExp, string])[] = [
  [/^(lib(c|m|dl|rt|pthread)\.so\.|ld-linux)/, 'libc6 (>= 2.28)'],
  [/^libstdc\+\+\.so\./, 'libstdc++6'],
  [/^libgcc_s\.so\./, 'libgcc-s1'],
];

/**
 * Reads a binary without running it, so it may be for another architecture.
 *
 * @throws PackagingError if it is not a self-contained Linux build, is too old, or its license is not found
 */
export function inspectRuntime(path: string, licenseFile?: string): Runtime {
  const binary = realpathSync(path);
  const elf = readFileSync(binary);
  const isElf64 = elf.toString('latin1', 0, 6) === '\x7fELF\x02\x01';
  const architecture = isElf64 ? architectures[elf.readUInt16LE(0x12)] : undefined;
  const advice = 'Pass --node with bin/node from an official Linux build of Node.js.';
  if (architecture === undefined) {
    throw new PackagingError(`${binary} is not a Linux executable for x64 or arm64. ${advice}`);
  }
  // A release contains its own download URL, for process.release.
  const version = /\/download\/release\/v(\d+\.\d+\.\d+)\//.exec(elf.toString('latin1'))?.[1];
  const problem = version && nodeVersionProblem(version);
  if (problem) throw new PackagingError(`${binary}: ${problem}. Pass --pinned-node.`);
  const needed = neededLibraries(elf);
  const libraries = needed.filter((library) => library !== libatomic);
  const depends = libraries.map((library) => {
    const known = libraryPackages.find(([pattern]) => pattern.test(library));
    if (known === undefined)
      throw new PackagingError(`${binary} needs ${library}, which nodes may lack. ${advice}`);
    return known[1];
  });
  return {
    binary,
    architecture,
    needsLibatomic: needed.includes(libatomic),
    depends: [...new Set(depends)],
    libraries,
    version,
    licenseFile: licenseFile ?? findLicense(binary),
  };
}

/** The last day of support by major version, from the Node.js release schedule. */
const endOfLife: Readonly<Record<number, string>> = {
  26: '2029-04-30',
  27: '2030-04-30',
};

/** Returns a warning if this version of Node.js is past its end of life, or unknown. */
export function supportWarning(version: string | undefined, now: Date): string | undefined {
  if (version === undefined)
    return 'cannot find the version of the Node.js binary, so it may be unsupported.';
  const end = endOfLife[Number.parseInt(version, 10)];
  if (end === undefined || now.toISOString().slice(0, 10) <= end) return undefined;
  return `Node.js ${version} reached its end of life on ${end} and gets no security fixes, but the agent runs it as root.`;
}

function findLicense(binary: string): string {
  const found = ['LICENSE', 'share/doc/nodejs/LICENSE']
    .map((name) => join(dirname(binary), '..', name))
    .find((path) => existsSync(path));
  if (found === undefined)
    throw new PackagingError(`found no license for ${binary}. Pass --node-license FILE.`);
  return found;
}

/** Returns the DT_NEEDED entries of a little-endian ELF64 file. The offsets are those of elf(5). */
function neededLibraries(elf: Buffer): string[] {
  const [sectionDynamic, tagNeeded] = [6, 1];
  const uint64 = (offset: number) => Number(elf.readBigUInt64LE(offset));
  const sections = Array.from({ length: elf.readUInt16LE(0x3c) }, (_, index) => {
    const header = uint64(0x28) + index * elf.readUInt16LE(0x3a);
    return {
      type: elf.readUInt32LE(header + 0x04),
      offset: uint64(header + 0x18),
      size: uint64(header + 0x20),
      link: elf.readUInt32LE(header + 0x28),
    };
  });
  const dynamic = sections.find(({ type }) => type === sectionDynamic);
  const strings = dynamic && sections[dynamic.link];
  if (dynamic === undefined || strings === undefined) return [];
  const names: string[] = [];
  for (let entry = dynamic.offset; entry < dynamic.offset + dynamic.size; entry += 16) {
    if (uint64(entry) !== tagNeeded) continue;
    const start = strings.offset + uint64(entry + 8);
    names.push(elf.toString('latin1', start, elf.indexOf(0, start)));
  }
  return names;
}
