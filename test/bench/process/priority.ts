// Gives a process the lowest CPU priority.

import { existsSync, writeFileSync } from 'node:fs';
import { setPriority } from 'node:os';
import { setTimeout as wait } from 'node:timers/promises';

const niceness = 19;

export async function lowerPriority(pid: number): Promise<void> {
  setPriority(pid, niceness);
  // With autogroups, Linux shares the CPU between sessions first, and a detached process has its own.
  const autogroup = `/proc/${pid}/autogroup`;
  if (!existsSync(autogroup)) return;
  // Without CAP_SYS_ADMIN, the kernel allows ten such writes per second.
  await wait(150);
  writeFileSync(autogroup, String(niceness));
}
