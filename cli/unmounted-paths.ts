// Explains a failure under deploy/compose/slipway, whose container sees only some of the host's directories.

import { readlinkSync, realpathSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import type { Command } from 'commander';
import { errorCode, ignoreErrors } from '../shared/errors.js';
import { isWithin } from '../shared/model/file-rules.js';
import { printable } from '../shared/telemetry/printable.js';
import type { Terminal } from './terminal.js';

/** Returns the words of a parsed command that may name a file on this host. */
export function pathArguments(command: Command): string[] {
  const values = command.options
    .filter(({ flags }) => /[<[](?:FILE|DIR)\b/.test(flags))
    .flatMap((option): unknown => command.getOptionValue(option.attributeName()));
  const operands = command.args.filter((word) => word.includes('/'));
  return [...operands, ...values.filter((value) => typeof value === 'string')];
}

/**
 * Returns a line about the first path that the script does not mount. Undefined if there is none, or without the script.
 *
 * @param named the result of {@link pathArguments}
 * @param error can name a path from elsewhere, such as a context or a setting
 */
export function explainUnmounted(
  named: readonly string[],
  error: unknown,
  env: Terminal['env'],
): string | undefined {
  const mounts = env._SLIPWAY_MOUNTS?.split(':');
  if (mounts === undefined) return undefined;
  const unmounted = [...named.filter((path) => path !== '-'), ...failedPaths(error)]
    .map((path) => resolve(path))
    .filter((path) => !isWithin(path, '/dev'))
    .map(followLinks)
    .find((path) => !mounts.some((mount) => isWithin(path, mount)));
  if (unmounted === undefined) return undefined;
  return printable(
    `${unmounted} is not mounted into the container in which the slipway script runs this command. ` +
      `Run the command from that path's directory, or use a path below one of these: ${mounts.join(', ')}`,
  );
}

function failedPaths(error: unknown): string[] {
  if (!(error instanceof Error)) return [];
  const isMissing = ['ENOENT', 'EROFS'].includes(errorCode(error) ?? '');
  const own = isMissing && 'path' in error && typeof error.path === 'string' ? [error.path] : [];
  return [...own, ...failedPaths(error.cause)];
}

/** Unlike realpath, it follows a link whose target is missing. */
function followLinks(path: string): string {
  try {
    return realpathSync(path);
  } catch (error) {
    if (errorCode(error) !== 'ENOENT') return path;
  }
  const parent = followLinks(dirname(path));
  const target = ignoreErrors(() => readlinkSync(path));
  return target === undefined ? join(parent, basename(path)) : followLinks(resolve(parent, target));
}
