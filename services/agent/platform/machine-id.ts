// Reads the machine ID that systemd or D-Bus generated.

import { readFileSync } from 'node:fs';

/** Returns 32 hex digits, or undefined if the machine has no ID. */
export function readMachineId(): string | undefined {
  for (const path of ['/etc/machine-id', '/var/lib/dbus/machine-id']) {
    try {
      const id = readFileSync(path, 'utf8').trim();
      if (/^[0-9a-f]{32}$/.test(id) && !/^0+$/.test(id)) return id;
    } catch {
      // Try the next location.
    }
  }
  return undefined;
}
