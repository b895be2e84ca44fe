// Parses gate.txt, which lists the gate's slow test files with their recorded times, and checks its budget.

import { readFileSync } from 'node:fs';
import type { FileTime } from './file-times.ts';

export const gatePath = new URL('gate.txt', import.meta.url);

const budgetSeconds = 30 * 60;

/** Returns the entries of gate.txt. Their paths are relative to the project root. */
export function readGate(): FileTime[] {
  return parseGate(readFileSync(gatePath, 'utf8'));
}

/** Returns the entries between the lines "# BEGIN CORE" and "# END CORE". */
export function readCore(): FileTime[] {
  return parseGate(/^# BEGIN CORE$(.*)^# END CORE$/ms.exec(readFileSync(gatePath, 'utf8'))?.[1] ?? '');
}

/** @throws Error naming the first line that is neither a comment nor `SECONDS PATH` */
export function parseGate(text: string): FileTime[] {
  return text.split('\n').flatMap((line, index) => parseLine(line, index) ?? []);
}

/** Returns undefined if the recorded times fit into the budget. */
export function budgetProblem(entries: readonly FileTime[]): string | undefined {
  // Tenths add up without rounding errors.
  const total = entries.reduce((tenths, { seconds }) => tenths + Math.round(seconds * 10), 0) / 10;
  if (total <= budgetSeconds) return undefined;
  return `The files in test/check/gate.txt take ${total} s, which exceeds the budget of ${budgetSeconds} s. Remove a file that is outside the core section, or make one faster. ".ci/run --all" still runs unlisted files.`;
}

/** Returns the text of gate.txt with the times of the measured files replaced. */
export function withTimes(text: string, times: readonly FileTime[]): string {
  const lines = text.split('\n').map((line, index) => {
    const entry = parseLine(line, index);
    const time = times.find(({ file }) => file === entry?.file);
    if (time === undefined) return line;
    return `${Math.max(time.seconds, 0.1).toFixed(1).padStart(5)} ${time.file}`;
  });
  return lines.join('\n');
}

function parseLine(line: string, index: number): FileTime | undefined {
  const text = line.trim();
  if (text === '' || text.startsWith('#')) return undefined;
  const [, seconds, file] = /^(\d+(?:\.\d+)?)\s+(\S+)$/.exec(text) ?? [];
  if (file === undefined || Number(seconds) === 0) {
    throw new Error(
      `test/check/gate.txt:${index + 1}: expected seconds above 0 and a path, such as "4.2 test/e2e/a.test.ts"; got "${text}"`,
    );
  }
  return { file, seconds: Number(seconds) };
}
