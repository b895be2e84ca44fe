// Combines a managed node's own settings with those from its site.

import { RefusedError } from '../../../shared/agent/core/refusal.ts';
import type { FileContent } from '../../../shared/agent/state/files.ts';
import {
  type Architecture,
  type ManagedSettings,
  servicePaths,
} from '../../../shared/agent/state/managed-settings.ts';
import { parseConfig } from '../../../shared/config/config-file.ts';
import { type Directories, resolvableDirectories } from './write-policy.ts';

/** The steps that a managed node adds to an activation. A renewal has only `preventUnsafeFallback`. Each result is a description of the failure, or undefined. */
export interface Management {
  /** Undefined if the agent cannot replace itself. */
  readonly architecture: Architecture | undefined;
  /** Ensures that no agent that is too old can take the activation over. Does not throw. */
  preventUnsafeFallback(): void;
  /** Runs before any file changes. Tries the release that the settings name, after downloading it if necessary. */
  prepare(next: ManagedSettings | undefined): Promise<string | undefined>;
  /** Runs after the hooks. Checks that the node reaches its site at the addresses that the settings name. */
  verify(next: ManagedSettings | undefined): Promise<string | undefined>;
  /** Switches to the prepared release and to the addresses. It can be repeated, and does not throw. */
  commit(next: ManagedSettings | undefined): void;
  /** Returns the link to the agent if it does not lead to the release that the settings name. */
  driftedPaths(installed: ManagedSettings | undefined): string[];
  /** Returns the failure once, if this agent runs in place of the one that the node was upgraded to. */
  takeFallback(): string | undefined;
}

/** Adds the paths of the site's services to the directories that the agent may write. */
export function withServicePaths(
  own: Directories,
  ...managed: readonly (ManagedSettings | undefined)[]
): Directories {
  return { ...own, allowed_paths: own.allowed_paths.concat(managed.flatMap(servicePaths)) };
}

/** @throws RefusedError if a file would turn `managed` on in the agent's own settings */
export function assertStaysUnmanaged(files: readonly FileContent[], settingsPath: string): void {
  const [target] = resolvableDirectories([settingsPath]);
  const file = files.find(({ path }) => path === target);
  if (file === undefined || !turnsManagedOn(file.content.toString())) return;
  const description = `${file.path} would make this node managed; only an administrator of the node can do that`;
  throw new RefusedError({ reason: 'ARGUMENT_INVALID', violations: [{ field: 'files', description }] });
}

function turnsManagedOn(settings: string): boolean {
  try {
    const { managed } = parseConfig(settings, 'the delivered file').settings;
    return !/^(?:false|no|off|0)$/i.test(String(managed ?? false));
  } catch {
    // The agent also reads other encodings, such as UTF-16.
    return settings.replaceAll('\0', '').includes('managed');
  }
}
