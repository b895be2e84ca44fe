// Shows the progress of a backup, a restore or an import on standard error, and lets a stop signal cancel one.

import type { Progress, ReportBytes } from '../../../services/provisioner/offline/restore.ts';
import { CommandError } from '../../command-error.ts';
import { ProgressLine } from '../../presentation/text/progress.ts';
import type { Terminal } from '../../terminal.ts';

const mebibyte = 2 ** 20;
/** A smaller step ends too soon to need a line. */
const minBytes = 4 * mebibyte;

/**
 * A terminal gets one line, which is redrawn and finally erased. A log gets a line for each step, and more in a long one.
 *
 * @param work must write to the terminal that it receives, which erases the line first
 */
export async function withProgress<T>(
  terminal: Terminal,
  work: (terminal: Terminal, progress: Progress) => Promise<T>,
): Promise<T> {
  const line = new ProgressLine(terminal);
  const err = (text: string) => {
    line.erase();
    terminal.err(text);
  };
  try {
    return await work({ ...terminal, err }, { step: (name) => stepOn(line, name, terminal) });
  } finally {
    line.erase();
  }
}

/**
 * Makes a stop signal fail `work` at its next report, so that it can undo its changes. After its last report, the
 * command runs to its end.
 */
export async function cancelOnStop<T>(
  terminal: Terminal,
  progress: Progress,
  work: (progress: Progress) => Promise<T>,
): Promise<T> {
  const signal = terminal.deferStop?.();
  const step = (name: string): ReportBytes => {
    const report = progress.step(name);
    return (done, total) => {
      signal?.throwIfAborted();
      report(done, total);
    };
  };
  try {
    return await work({ step, signal });
  } catch (cause) {
    if (!signal?.aborted || !isCausedBy(cause, signal.reason)) throw cause;
    throw new CommandError('interrupted. Nothing was changed.', { cause });
  }
}

function isCausedBy(error: unknown, reason: unknown): boolean {
  return error === reason || (error instanceof Error && isCausedBy(error.cause, reason));
}

function stepOn(line: ProgressLine, name: string, terminal: Terminal): ReportBytes {
  let shownAt = Number.NEGATIVE_INFINITY;
  let shownBytes = 0;
  return (done, total) => {
    if ((total ?? done) < minBytes || done === shownBytes) return;
    const now = terminal.now().getTime();
    if (done !== total && Math.abs(now - shownAt) < line.intervalMs) return;
    shownAt = now;
    shownBytes = done;
    line.show(`${name}: ${describeAmount(done, total)}`);
  };
}

function describeAmount(done: number, total: number | undefined): string {
  const size = `${Math.round((total ?? done) / mebibyte).toLocaleString('en')} MiB`;
  return total === undefined ? size : `${Math.floor((100 * done) / total)}% of ${size}`;
}
