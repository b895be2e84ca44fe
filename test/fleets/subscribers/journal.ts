// A subscriber's append-only journal, with one line per message. The last complete line is also the cursor,
// so a kill cannot lose or repeat events.

import { readFileSync, truncateSync } from 'node:fs';

export interface RecordedEvent {
  readonly sequence: number;
  readonly id: string;
}

export type Line =
  | { readonly kind: 'EVENTS'; readonly logId: string; readonly events: readonly RecordedEvent[] }
  | {
      readonly kind: 'GAP';
      readonly logId: string;
      readonly first: number;
      readonly last: number;
      readonly reason: number;
    };

/** Returns the complete lines, or none if the file does not exist. */
export function readJournal(file: string): Line[] {
  const lines = contents(file).split('\n');
  lines.pop();
  return lines.map((line) => JSON.parse(line) as Line);
}

/** Removes a final line that a kill left incomplete. */
export function dropPartialLine(file: string): void {
  const text = contents(file);
  const whole = text.lastIndexOf('\n') + 1;
  if (whole < text.length) truncateSync(file, whole);
}

/** Returns the cursor to resume from, or undefined if the journal is empty. */
export function positionOf(
  lines: readonly Line[],
): { readonly logId: string; readonly sequence: number } | undefined {
  const line = lines.at(-1);
  if (line === undefined) return undefined;
  const last = line.kind === 'GAP' ? line.last : line.events.at(-1)?.sequence;
  return { logId: line.logId, sequence: last ?? 0 };
}

function contents(file: string): string {
  try {
    return readFileSync(file, 'utf8');
  } catch {
    return '';
  }
}
