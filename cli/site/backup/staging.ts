// Creates the staging directories of backups and restores, and removes those that a killed command has left.

import { hash } from 'node:crypto';
import { lstatSync, mkdtempSync, readdirSync, readlinkSync, rmSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { errorCode, ignoreErrors } from '../../../shared/errors.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import type { Terminal } from '../../terminal.ts';
import { stagingPrefix } from '../layout.ts';

const hourMs = 3_600_000;
/** The time without a write after which a directory is abandoned. A running process may only have reused the ID. */
const maxIdleMs = { RUNNING: 24 * hourMs, UNKNOWN: hourMs };

/** Creates a private directory whose name identifies this process. The caller removes it. */
export function createStaging(parent: string): string {
  return mkdtempSync(join(parent, `${localPrefix()}${process.pid}-`));
}

/** Removes this user's abandoned staging directories, and warns about others that no known process uses. */
export function removeAbandonedStaging(parent: string, { err, now }: Pick<Terminal, 'err' | 'now'>): void {
  const entries = ignoreErrors(() => readdirSync(parent, { withFileTypes: true })) ?? [];
  for (const { name } of entries.filter(
    (each) => each.isDirectory() && each.name.startsWith(stagingPrefix),
  )) {
    const path = join(parent, name);
    const creator = creatorOf(name);
    const isRemoved = ignoreErrors(() => {
      if (lstatSync(path).uid !== process.geteuid?.()) return false;
      if (creator !== 'ENDED' && now().getTime() - lastWriteIn(path) < maxIdleMs[creator]) return false;
      rmSync(path, { recursive: true, force: true });
      return true;
    });
    if (isRemoved) err(`warning: removed ${printable(path)}, which an interrupted command had left\n`);
    else if (creator !== 'RUNNING')
      err(
        `warning: ${printable(path)} may hold private keys; delete it unless a backup or restore is using it\n`,
      );
  }
}

/** Hosts and containers can share a directory, but not their process IDs. */
function localPrefix(): string {
  const namespace = ignoreErrors(() => readlinkSync('/proc/self/ns/pid')) ?? '';
  return `${stagingPrefix}${hash('sha256', hostname() + namespace).slice(0, 8)}-`;
}

function creatorOf(name: string): 'RUNNING' | 'ENDED' | 'UNKNOWN' {
  const prefix = localPrefix();
  if (!name.startsWith(prefix)) return 'UNKNOWN';
  try {
    // Signal 0 only tests whether the process exists.
    process.kill(Number.parseInt(name.slice(prefix.length), 10), 0);
    return 'RUNNING';
  } catch (error) {
    return errorCode(error) === 'ESRCH' ? 'ENDED' : 'RUNNING';
  }
}

/** The files that take long to write are at the top. */
function lastWriteIn(directory: string): number {
  return Math.max(...['', ...readdirSync(directory)].map((name) => lstatSync(join(directory, name)).mtimeMs));
}
