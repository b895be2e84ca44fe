// Kills a helper and the processes that it started.

/**
 * Sends SIGKILL to a process group. Does nothing if the group is gone or belongs to another user.
 *
 * @param leaderIsGone true if the leader has been reaped. If its PID exists anyway, the PID has been reused and the
 * original group is gone.
 */
export function killGroup(leader: number, leaderIsGone: boolean): void {
  if (leaderIsGone && exists(leader)) return;
  try {
    process.kill(-leader, 'SIGKILL');
  } catch {
    // ESRCH: the group is empty. EPERM: the helper changed its user; its pipes are closed regardless.
  }
}

function exists(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    return error instanceof Error && 'code' in error && error.code === 'EPERM';
  }
}
