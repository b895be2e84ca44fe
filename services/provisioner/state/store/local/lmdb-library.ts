// Loads lmdb on first use, so that commands without an event log also run on a host that cannot load its native addon.

import { createRequire } from 'node:module';
import type * as lmdb from 'lmdb';
import { errorCode, messageOf } from '../../../../../shared/errors.ts';
import { StartError } from '../../../../../shared/process/start-error.ts';

/** The oldest glibc with which lmdb's prebuilt addons load. */
export const requiredGlibc = '2.34';

/** This host cannot open any event log, so the error implies nothing about the state of a log. */
export class LmdbLoadError extends StartError {}

/**
 * Returns the library. It tries the addon before it checks glibc, because one that was compiled on this host works.
 *
 * @throws LmdbLoadError
 */
export function loadLmdb(): typeof lmdb {
  try {
    return createRequire(import.meta.url)('lmdb');
  } catch (cause) {
    throw new LmdbLoadError(describeLoadFailure(cause), { cause });
  }
}

function describeLoadFailure(error: unknown): string {
  const found = errorCode(error) === 'ERR_DLOPEN_FAILED' ? runningGlibc() : undefined;
  if (found !== undefined && found.localeCompare(requiredGlibc, 'en', { numeric: true }) < 0) {
    return `the event log needs glibc ${requiredGlibc} or newer, but this host has glibc ${found}; run the site in containers (--compose), or on a newer system`;
  }
  const [why] = messageOf(error).split('\n');
  return `the event log needs the package lmdb, which cannot be loaded: ${why}; reinstall Slipway on this host`;
}

/** Returns undefined on a system without glibc. */
function runningGlibc(): string | undefined {
  const report = process.report.getReport() as { readonly header: { readonly glibcVersionRuntime?: string } };
  return report.header.glibcVersionRuntime;
}
