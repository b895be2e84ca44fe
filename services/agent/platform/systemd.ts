// Reads the state of systemd. A machine without systemd is never shutting down, and has no units.

import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { promisify } from 'node:util';

/** Maps a unit's name to the time of its last change of state, and its queued job. */
export type UnitStates = Readonly<Record<string, string>>;

/** No hook names it, so it counts as a change for every service. */
const unknownUnit = '';
/** Each login starts or stops these units. */
const sessionUnit = /^user(-runtime-dir)?@/;

const timeoutMs = 5_000;
const unitPatterns = ['*.service', '*.socket', '*.timer', '*.path', '*.mount'];
const unitProperties =
  'Id,FragmentPath,Transient,Job,InactiveExitTimestampMonotonic,StateChangeTimestampMonotonic';

/** Resolves to true if the machine has begun to shut down or reboot. */
export function isShuttingDown(): Promise<boolean> {
  if (!hasSystemd()) return Promise.resolve(false);
  // `shutdown -r +1` creates this file.
  if (existsSync('/run/systemd/shutdown/scheduled')) return Promise.resolve(true);
  return new Promise((resolve) => {
    // The command exits with an error in every state but "running", so only its output counts.
    execFile('systemctl', ['is-system-running'], { timeout: timeoutMs }, (_error, state) =>
      resolve(state.trim() === 'stopping'),
    );
  });
}

/** Returns the units that have a unit file and have been started since the boot, or undefined if systemd does not answer. */
export async function readUnits(): Promise<UnitStates | undefined> {
  if (!hasSystemd()) return {};
  const args = ['show', '--all', `--property=${unitProperties}`, ...unitPatterns];
  return await promisify(execFile)('systemctl', args, { timeout: 6 * timeoutMs, maxBuffer: 16 << 20 }).then(
    ({ stdout }) => parseUnits(stdout),
    () => undefined,
  );
}

/** Returns the names of the units whose state has changed. */
export function changedUnits(before: UnitStates, after: UnitStates | undefined): string[] {
  if (after === undefined) return [unknownUnit];
  return Object.keys({ ...before, ...after }).filter((name) => before[name] !== after[name]);
}

function hasSystemd(): boolean {
  return existsSync('/run/systemd/system');
}

function parseUnits(output: string): UnitStates {
  const units: Record<string, string> = {};
  for (const block of output.split('\n\n')) {
    const read = (property: string) => new RegExp(`^${property}=(.*)$`, 'm').exec(block)?.[1] ?? '';
    const hasFile = read('FragmentPath') !== '' && read('Transient') !== 'yes';
    const isStarted = read('InactiveExitTimestampMonotonic') !== '0' || read('Job') !== '';
    if (hasFile && isStarted && !sessionUnit.test(read('Id')))
      units[read('Id')] = `${read('StateChangeTimestampMonotonic')} ${read('Job')}`;
  }
  return units;
}
