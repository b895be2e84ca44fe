// Writes log lines without ever blocking on their reader. Lines that cannot be written wait in a bounded buffer.

import { closeSync, constants, openSync, statSync, writeSync } from 'node:fs';
import { errorCode, messageOf } from '../errors.ts';

/** A file descriptor whose writes fail with EAGAIN instead of waiting. */
export interface LogTarget {
  /** Returns the number of bytes written. */
  write(bytes: Buffer): number;
  /** @throws a file system error, after which the previous file stays in use */
  reopen(): void;
}

/**
 * The log lines that wait for a stalled reader or a full disk.
 * @limit all Further lines are dropped, and counted in `slipway_log_lines_dropped_total`.
 */
const maxBufferedBytes = 4 << 20;

/** The delay before the next write, if the reader is slow and after any other error. */
const retryMs = { slow: 5, failed: 100 } as const;

/** At exit, how long the reader may stall, and how long it may take in total. */
const exitWaitMs = { stalled: 2000, total: 4000 } as const;

let droppedLines = 0;

/** Returns the number of log lines that this process has dropped. */
export function droppedLogLines(): number {
  return droppedLines;
}

export class LogWriter {
  readonly #target: LogTarget;
  readonly #onRecovered: (dropped: number) => void;
  #pending: Buffer[] = [];
  #pendingBytes = 0;
  #dropped = 0;
  #lastProgressAt = 0;
  /** True from a failed write until the next successful one. */
  #failing = false;
  #timer: NodeJS.Timeout | undefined;

  /** @param onRecovered called when the buffer is empty again after lines were dropped */
  constructor(target: LogTarget, onRecovered: (dropped: number) => void) {
    this.#target = target;
    this.#onRecovered = onRecovered;
  }

  write(line: string): void {
    const bytes = Buffer.from(line);
    if (this.#pendingBytes + bytes.length > maxBufferedBytes) {
      this.#dropped++;
      droppedLines++;
      return;
    }
    if (this.#pendingBytes === 0) this.#lastProgressAt = performance.now();
    this.#pending.push(bytes);
    this.#pendingBytes += bytes.length;
    if (this.#timer === undefined) this.#flush();
  }

  /** Writes the buffer before the process exits, unless the reader has stalled. */
  flushAtExit(): void {
    const end = performance.now() + exitWaitMs.total;
    for (;;) {
      this.#flush();
      const hasTime = performance.now() < Math.min(end, this.#lastProgressAt + exitWaitMs.stalled);
      if (this.#pendingBytes === 0 || this.#failing || !hasTime) return;
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, retryMs.slow);
    }
  }

  #flush(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    try {
      this.#writePending();
    } catch (error) {
      const isSlow = errorCode(error) === 'EAGAIN';
      if (!isSlow && !this.#failing) reportFailure(error);
      this.#failing = !isSlow;
      this.#timer = setTimeout(() => this.#flush(), isSlow ? retryMs.slow : retryMs.failed).unref();
      return;
    }
    const dropped = this.#dropped;
    this.#dropped = 0;
    if (dropped > 0) this.#onRecovered(dropped);
  }

  #writePending(): void {
    let done = 0;
    try {
      for (let line = this.#pending[0]; line !== undefined; line = this.#pending[done]) {
        const written = this.#target.write(line);
        this.#pendingBytes -= written;
        this.#lastProgressAt = performance.now();
        this.#failing = false;
        if (written === line.length) done++;
        else this.#pending[done] = line.subarray(written);
      }
    } finally {
      if (done > 0) this.#pending = this.#pending.slice(done);
    }
  }
}

/** Returns standard output or standard error as a target. */
export function standardStream(name: 'stdout' | 'stderr'): LogTarget {
  // A pipe, socket or terminal has a handle. A regular file has none, and never waits for a reader.
  const stream = process[name] as { fd: number; _handle?: { setBlocking?(blocking: boolean): void } };
  return {
    write: (bytes) => {
      // Other processes share the flag, and starting a child that inherits the stream sets it again.
      stream._handle?.setBlocking?.(false);
      return writeSync(stream.fd, bytes);
    },
    reopen: () => {},
  };
}

/**
 * Opens a file for appending.
 *
 * @throws a file system error
 */
export function logFile(path: string): LogTarget {
  const open = () => {
    const { O_APPEND, O_CREAT, O_NONBLOCK, O_RDWR, O_WRONLY } = constants;
    // A named pipe that has no reader yet cannot be opened for writing alone without waiting.
    const mode = statSync(path, { throwIfNoEntry: false })?.isFIFO() ? O_RDWR : O_WRONLY;
    return openSync(path, mode | O_APPEND | O_CREAT | O_NONBLOCK);
  };
  let fd = open();
  return {
    write: (bytes) => writeSync(fd, bytes),
    reopen: () => {
      const previous = fd;
      fd = open();
      closeSync(previous);
    },
  };
}

function reportFailure(error: unknown): void {
  try {
    const text = `the log cannot be written, lines may be lost: ${messageOf(error)}\n`;
    standardStream('stderr').write(Buffer.from(text));
  } catch {
    // Standard error is not writable either.
  }
}
