// Checks the open file limit. Node.js has no API for it, so it is read from /proc on Linux.

import { readOrEmpty } from '../files/text-file.ts';
import type { Logger } from '../telemetry/logger.ts';

/**
 * Parses the soft limit from the content of /proc/self/limits.
 *
 * @returns Infinity if it is unlimited; undefined if it is missing
 */
export function openFilesLimit(limits: string): number | undefined {
  const soft = /^Max open files\s+(\S+)/m.exec(limits)?.[1];
  if (soft === 'unlimited') return Number.POSITIVE_INFINITY;
  return soft !== undefined && /^\d+$/.test(soft) ? Number(soft) : undefined;
}

/** Logs a warning if the open file limit is below `minimum`. */
export function warnIfFileLimitLow(
  minimum: number,
  log: Logger,
  readLimits: () => string = systemLimits,
): void {
  const limit = openFilesLimit(readLimits());
  if (limit === undefined || limit >= minimum) return;
  log.warn(
    { event: 'file_limit_low', nofile: limit, needed: minimum },
    `the open file limit is ${limit}, but this process may need ${minimum}; raise nofile ` +
      '(ulimit -n; LimitNOFILE in a systemd unit; ulimits in a compose file)',
  );
}

/** Returns an empty string on systems other than Linux, which skips the check. */
function systemLimits(): string {
  return readOrEmpty('/proc/self/limits');
}
