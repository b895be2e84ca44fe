// Downloads, caches and verifies the copy of libatomic that the agent's packages carry for Node.js.

import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempDisposableSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { errorCode } from '../../shared/errors.ts';
import { sha256 } from './checksums.ts';
import { cacheDirectory, download, maxSeconds } from './download.ts';
import { type Architecture, PackagingError } from './runtime.ts';

/**
 * Debian 12's build, which needs only glibc 2.17. The hashes are those of the library, by Debian's name for the
 * architecture. LICENSE.libatomic names the same version.
 */
export const pinnedLibatomic = {
  version: '12.2.0-14cross1',
  sha256: {
    amd64: 'bf63642020fddbfe1d9c32b696a6c3236930f65cea4b71e7bc104860e42e4738',
    arm64: '0dd9f242f351a1ff12756f632e2cd74e54b784edd0367d21028fef95bf5df60e',
  },
} as const;

const triplets = { amd64: 'x86_64-linux-gnu', arm64: 'aarch64-linux-gnu' };

const snapshot = 'https://snapshot.debian.org/archive/debian/20250520T000000Z/pool/main/g/gcc-12-cross';

/**
 * Returns the library's content. Its package comes from the cache, from this machine's apt sources, or from Debian's snapshots.
 *
 * @throws PackagingError if dpkg-deb is missing, or the download fails or does not contain the pinned library
 */
export function readLibatomic(architecture: Architecture, env: NodeJS.ProcessEnv): Buffer {
  const name = `libatomic1-${architecture}-cross`;
  const file = `${name}_${pinnedLibatomic.version}_all.deb`;
  const cache = cacheDirectory(env);
  const cached = unpackVerified(join(cache, file), architecture);
  if (cached !== undefined) return cached;

  mkdirSync(cache, { recursive: true });
  using work = mkdtempDisposableSync(join(cache, 'partial-'));
  const fetched = join(work.path, file);
  downloadWithApt(`${name}=${pinnedLibatomic.version}`, work.path, env);
  const problem = existsSync(fetched) ? undefined : download(`${snapshot}/${file}`, fetched, env);
  const library = unpackVerified(fetched, architecture);
  if (library === undefined) {
    const cause = problem ?? 'it has no library with the pinned SHA-256';
    throw new PackagingError(
      `cannot get Debian's ${file} with apt or from ${snapshot}: ${cause}. Set https_proxy, or put the file into ${cache}.`,
    );
  }
  renameSync(fetched, join(cache, file));
  return library;
}

/** Uses package lists of its own, because a container has none, and only root can update the system's. */
function downloadWithApt(spec: string, directory: string, env: NodeJS.ProcessEnv): void {
  const state = ['-o', `Dir::State::Lists=${directory}`, '-o', `Dir::Cache=${directory}`];
  const options = { cwd: directory, env, stdio: 'ignore', timeout: maxSeconds * 1000 } as const;
  // The update also fails if an unrelated source is down, so only the downloaded file shows success.
  spawnSync('apt-get', [...state, 'update'], options);
  spawnSync('apt-get', [...state, 'download', spec], options);
}

/**
 * Reads the library through a pipe, so that an unverified package writes nothing.
 *
 * @returns undefined if the package is missing, is damaged or has another library
 */
function unpackVerified(deb: string, architecture: Architecture): Buffer | undefined {
  const archive = spawnSync('dpkg-deb', ['--fsys-tarfile', deb]);
  if (errorCode(archive.error) === 'ENOENT')
    throw new PackagingError('dpkg-deb is not installed. On Debian, it is in the package dpkg.');
  const path = `./usr/${triplets[architecture]}/lib/libatomic.so.1.2.0`;
  const { status, stdout } = spawnSync('tar', ['-xO', path], { input: archive.stdout });
  return status === 0 && sha256(stdout) === pinnedLibatomic.sha256[architecture] ? stdout : undefined;
}
