// Tracks an activation in ways that the journal cannot: when the agent is not running, and when the disk is full.
//
// The agent creates the file with the kernel's boot ID. The shell that runs a hook appends its process ID and its exit
// code. The node and each service have a file for their latest hook other than a check. Deleting the node's file marks
// the activation as failed, which needs no free space.

import { existsSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { replaceFileSync } from '../../../shared/files/replace-file.ts';
import { syncDirectory } from '../../../shared/files/safe-fs.ts';
import { readOrEmpty } from '../../../shared/files/text-file.ts';
import { nodeHooksName } from '../../../shared/model/installation.ts';

/** The state of a hook, as read by an agent process that did not start it. */
export type HookProgress =
  | { readonly state: 'NOT_STARTED' }
  | { readonly state: 'RUNNING'; readonly pid: number }
  | { readonly state: 'EXITED'; readonly exitCode: number }
  /** A reboot or a signal has ended it. */
  | { readonly state: 'INTERRUPTED' };

/** Shell code to run before the hook. It expects the file's path in SLIPWAY_PROGRESS_FILE. */
export const recordProgress = `echo $$ >>"$SLIPWAY_PROGRESS_FILE"; trap 'echo $? >>"$SLIPWAY_PROGRESS_FILE"' EXIT`;

export class ProgressFile {
  readonly path: string;
  readonly #stateDir: string;

  constructor(stateDir: string, service = nodeHooksName) {
    this.#stateDir = stateDir;
    this.path = join(stateDir, `${service === nodeHooksName ? 'activation' : `service-${service}`}.progress`);
  }

  get exists(): boolean {
    return existsSync(this.path);
  }

  get isFromEarlierBoot(): boolean {
    return this.exists && !readOrEmpty(this.path).startsWith(`${kernelBootId()}\n`);
  }

  /** Creates or resets the file. It never ceases to exist in between. */
  begin(): void {
    replaceFileSync(this.path, `${kernelBootId()}\n`);
  }

  remove(): void {
    rmSync(this.path, { force: true });
    syncDirectory(this.#stateDir);
  }

  read(): HookProgress {
    const [bootId, pid, exitCode] = readOrEmpty(this.path).trim().split('\n');
    // The shell does not sync the file, so after a reboot a missing process ID proves nothing.
    if (pid === undefined) return { state: bootId === kernelBootId() ? 'NOT_STARTED' : 'INTERRUPTED' };
    if (exitCode !== undefined) {
      // Codes above 128 report a signal, which is how a reboot ends a command.
      const hasExited = /^\d+$/.test(exitCode) && Number(exitCode) <= 128;
      return hasExited ? { state: 'EXITED', exitCode: Number(exitCode) } : { state: 'INTERRUPTED' };
    }
    // The environment distinguishes the hook from a process that has reused its ID.
    const environment = readOrEmpty(`/proc/${Number(pid)}/environ`);
    const isRunning = environment.includes(`SLIPWAY_PROGRESS_FILE=${this.path}\0`);
    return isRunning ? { state: 'RUNNING', pid: Number(pid) } : { state: 'INTERRUPTED' };
  }
}

/** Removes the progress files of the node and of all services. */
export function removeProgressFiles(stateDir: string): void {
  const ofServices = readdirSync(stateDir).filter((name) => /^service-[\w-]+\.progress$/.test(name));
  for (const name of ['activation.progress', ...ofServices]) rmSync(join(stateDir, name), { force: true });
}

/** Returns text that differs after each start of the machine. A container shares its host's boot ID, but has its own init. */
export function machineStart(): string {
  const fields = readOrEmpty('/proc/1/stat').split(') ').at(-1)?.split(' ');
  // proc(5) numbers the start time 22, and the two fields before the split are gone.
  return `${kernelBootId()} ${fields?.[19] ?? ''}`;
}

function kernelBootId(): string {
  return readOrEmpty('/proc/sys/kernel/random/boot_id').trim() || 'unknown';
}
