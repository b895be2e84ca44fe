// Distinguishes a folder from its copies by its creation time, which copying files does not preserve.

import { statSync } from 'node:fs';

/** Returns the time in nanoseconds, as the system reports it. */
export function birthTimeOf(folder: string): string {
  return String(statSync(folder, { bigint: true }).birthtimeNs);
}

/** Returns undefined if the system has no creation times. */
export function copyIdOf(folder: string): string | undefined {
  // Without statx(2), as in some containers, Node.js reports every file's change time instead, which a chown moves.
  if ([folder, '/'].every(isBornAtLastChange)) return undefined;
  const birthTime = birthTimeOf(folder);
  return birthTime === '0' ? undefined : birthTime;
}

function isBornAtLastChange(path: string): boolean {
  const { birthtimeNs, ctimeNs } = statSync(path, { bigint: true });
  return birthtimeNs === ctimeNs;
}
