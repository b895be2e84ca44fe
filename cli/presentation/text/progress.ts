// Shows a command's progress on standard error: as one line that a terminal redraws, or as occasional lines of a log.

import { counted } from '../../../shared/text.ts';
import type { Terminal } from '../../terminal.ts';

export type ProgressTerminal = Pick<Terminal, 'err' | 'errColumns' | 'env' | 'now'>;

/** Receives the number of nodes that one more page had, and the total if that page gives it. */
export type ReportNodes = (added: number, total?: number) => void;

const intervalsMs = { terminal: 200, log: 10_000 };
/** A quicker step needs no line. */
const quietMs = 2_000;
const eraseLine = '\r\x1b[K';

export class ProgressLine {
  /** The shortest time that should pass between two lines. */
  readonly intervalMs: number;
  readonly #terminal: ProgressTerminal;
  /** Undefined if lines cannot be redrawn. */
  readonly #columns: number | undefined;
  #isDrawn = false;

  constructor(terminal: ProgressTerminal) {
    this.#terminal = terminal;
    this.#columns = terminal.env.TERM === 'dumb' ? undefined : terminal.errColumns;
    this.intervalMs = this.#columns === undefined ? intervalsMs.log : intervalsMs.terminal;
  }

  show(line: string): void {
    const columns = this.#columns;
    this.#isDrawn = columns !== undefined;
    this.#terminal.err(columns === undefined ? `${line}\n` : eraseLine + line.slice(0, columns - 1));
  }

  erase(): void {
    if (this.#isDrawn) this.#terminal.err(eraseLine);
    this.#isDrawn = false;
  }
}

/** Shows lines such as `Planning: 3,000 of 20,000 nodes` while `work` runs, which must write nothing itself. */
export async function withNodeProgress<T>(
  terminal: ProgressTerminal,
  step: string,
  work: (report: ReportNodes) => Promise<T>,
): Promise<T> {
  const line = new ProgressLine(terminal);
  let dueAt = terminal.now().getTime() + quietMs;
  let done = 0;
  let total: number | undefined;
  const report: ReportNodes = (added, reported) => {
    const isFirstPage = done === 0;
    done += added;
    total ??= reported;
    const now = terminal.now().getTime();
    // Without a total, the first page may be the only one.
    if (now < dueAt || (isFirstPage && done >= (total ?? 0))) return;
    dueAt = now + line.intervalMs;
    // Nodes can join after the total was counted.
    const share = total === undefined ? '' : `${done.toLocaleString('en')} of `;
    line.show(`${step}: ${share}${counted(Math.max(done, total ?? 0), 'node')}`);
  };
  try {
    return await work(report);
  } finally {
    line.erase();
  }
}
