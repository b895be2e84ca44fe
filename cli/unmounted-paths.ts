// Handles paths under deploy/compose/slipway, whose container sees only some of the host's directories.
//
// Most of the container is read-only, so a command fails on any other path, and only needs an explanation. But each engine
// adds writable directories, such as /dev/shm, whose files end with the container. A path in one of those is refused.

import { accessSync, constants, existsSync, readlinkSync, realpathSync, statSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import type { Command } from 'commander';
import { errorCode, ignoreErrors } from '../shared/errors.ts';
import { isWithin } from '../shared/model/file-rules.ts';
import { printable } from '../shared/telemetry/printable.ts';
import { UsageError } from './command-error.ts';
import type { Terminal } from './terminal.ts';

/** Returns the words of a parsed command that name a file on this host. An option's PATH is on a node. */
export function pathArguments(command: Command): string[] {
  const operands = command.registeredArguments.flatMap((argument, index) =>
    /^(?:FILE|DIR|PATH|OLD|NEW)$/.test(argument.name()) ? command.processedArgs[index] : [],
  );
  const values = command.options
    .filter(({ flags }) => /[<[](?:FILE|DIR)\b/.test(flags))
    .flatMap((option): unknown => command.getOptionValue(option.attributeName()));
  return [...operands, ...values].filter((value) => typeof value === 'string');
}

/** @throws UsageError if a file at one of the paths, or a saved context, would be lost with the container */
export function refuseTemporaryPaths(named: readonly string[], env: Terminal['env']): void {
  const path = unmounted([...named, env.XDG_CONFIG_HOME ?? '.'], env).find(isWritable);
  if (path !== undefined)
    throw new UsageError(
      `cannot use ${path}, because the container has a temporary directory of its own there`,
    );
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
  const [path] = unmounted([...named, ...failedPaths(error)], env);
  if (path === undefined) return undefined;
  return printable(
    `${path} is not mounted into the container in which the slipway script runs this command. ` +
      `Run the command from that path's directory, or use a path below one of these: ${mountsOf(env)?.join(', ')}`,
  );
}

function mountsOf(env: Terminal['env']): string[] | undefined {
  return env._SLIPWAY_MOUNTS?.split(':');
}

/** Returns the real paths of those that are outside the mounts. Standard streams work anywhere. */
function unmounted(paths: readonly string[], env: Terminal['env']): string[] {
  // The engine mounts a directory at the target of a link that leads to it.
  const mounts = mountsOf(env)?.map(followLinks);
  if (mounts === undefined) return [];
  return paths
    .filter((path) => !/^(?:-|\/dev\/(?:null|stdin|stdout|stderr|fd\/[012]))$/.test(path))
    .map((path) => followLinks(resolve(path)))
    .filter((path) => !mounts.some((mount) => isWithin(path, mount)));
}

/** Returns true if the path is a writable directory, or can be created. */
function isWritable(path: string): boolean {
  if (!existsSync(path)) return isWritable(dirname(path));
  try {
    accessSync(path, constants.W_OK);
    return statSync(path).isDirectory();
  } catch {
    return false;
  }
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
