// Reads the list of the slow test files that the gate runs.

import { readFileSync } from 'node:fs';

/** Returns the paths in gate.txt, relative to the project root. */
export function gateFiles(): string[] {
  return readFileSync(new URL('gate.txt', import.meta.url), 'utf8')
    .split('\n')
    .map((line) => line.trim())
    .filter((line) => line !== '' && !line.startsWith('#'));
}
