// Tracks an activation in ways that the journal cannot: when the agent is not running, and when the disk is full.
//
// The agent creates the file with the kernel's boot ID. The shell that runs hooks.activate appends its process ID
// and its exit code. Deleting the file marks the activation as failed, which needs no free space.
// Each service has a file of its own for its activate hook.

import { existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { replaceFileSync } from '../../../shared/files/replace-file.js';
import { syncDirectory } from '../../../shared/files/safe-fs.js';
import { readOrEmpty } from '../../../shared/files/text-file.js';

/** The state of hooks.activate, as read by an agent process that did not start the hook. */
export type HookProgress =
  | { readonly state: 'NOT_STARTED' }
  | { readonly state: 'RUNNING'; readonly pid: number }
  | { readonly state: 'FAILED'; readonly exitCode: number }
  /** It succeeded, or a reboot or a signal ended it. */
  | { readonly state: 'ENDED' };

/** Shell code to run before the hook. It expects the file's path in SLIPWAY_PROGRESS_FILE. */
export const recordProgress = `echo $$ >>"$SLIPWAY_PROGRESS_FILE"; trap 'echo $? >>"$SLIPWAY_PROGRESS_FILE"' EXIT`;

export class ProgressFile {
  readonly path: string;
  readonly #stateDir: string;

  constructor(stateDir: string, name = 'activation') {
    this.#stateDir = stateDir;
    this.path = join(stateDir, `${name}.progress`);
  }

  get exists(): boolean {
    return existsSync(this.path);
  }

  /** Creates the file, or resets it if the hook has not started. It never ceases to exist in between. */
  begin(): void {
    replaceFileSync(this.path, `${kernelBootId()}\n`);
  }

  remove(): void {
    rmSync(this.path, { force: true });
    syncDirectory(this.#stateDir);
  }

  read(runId: string): HookProgress {
    const [bootId, pid, exitCode] = readOrEmpty(this.path).trim().split('\n');
    // The shell does not sync the file, so after a reboot a missing process ID proves nothing.
    if (pid === undefined) return { state: bootId === kernelBootId() ? 'NOT_STARTED' : 'ENDED' };
    if (exitCode !== undefined) {
      // Codes above 128 report a signal, which is how a reboot ends a command.
      const isFailure = Number(exitCode) > 0 && Number(exitCode) <= 128;
      return isFailure ? { state: 'FAILED', exitCode: Number(exitCode) } : { state: 'ENDED' };
    }
    // The environment distinguishes the hook from a process that has reused its ID.
    const isRunning = readOrEmpty(`/proc/${Number(pid)}/environ`).includes(`SLIPWAY_RUN_ID=${runId}`);
    return isRunning ? { state: 'RUNNING', pid: Number(pid) } : { state: 'ENDED' };
  }
}

function kernelBootId(): string {
  return readOrEmpty('/proc/sys/kernel/random/boot_id').trim() || 'unknown';
}
