// Signals a child process together with the processes that it started.

/** @param pid a child that was spawned with `detached`; undefined if it failed to start */
export function killGroup(pid: number | undefined, signal: NodeJS.Signals): void {
  try {
    if (pid !== undefined) process.kill(-pid, signal);
  } catch {
    // The group has already exited.
  }
}
