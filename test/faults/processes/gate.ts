// A named pipe that stands in for a file, and blocks its reader until the test opens the gate.

import { execFileSync } from 'node:child_process';
import { closeSync, constants, linkSync, openSync, renameSync, writeSync } from 'node:fs';
import { until } from '../../../cli/demo/launch/until.ts';

const timeoutMs = 60_000;

export class Gate {
  readonly path: string;
  #writeFd: number | undefined;

  constructor(path: string) {
    execFileSync('mkfifo', [path]);
    this.path = path;
  }

  /** Atomically replaces a file with a hard link to the pipe. */
  replace(file: string): void {
    linkSync(this.path, `${file}.new`);
    renameSync(`${file}.new`, file);
  }

  /** Resolves when a reader is blocked on the pipe. */
  async untilHeld(): Promise<void> {
    await until(() => this.#isHeld(), { what: `a reader opens ${this.path}`, timeoutMs: timeoutMs });
  }

  /** Unblocks the reader with this text. Does nothing if the reader has exited. */
  open(text = '\n'): void {
    if (this.#writeFd === undefined) return;
    try {
      writeSync(this.#writeFd, text);
    } catch (error) {
      if (!isCode(error, 'EPIPE')) throw error;
    } finally {
      closeSync(this.#writeFd);
      this.#writeFd = undefined;
    }
  }

  #isHeld(): boolean {
    try {
      this.#writeFd ??= openSync(this.path, constants.O_WRONLY | constants.O_NONBLOCK);
      return true;
    } catch (error) {
      if (isCode(error, 'ENXIO')) return false;
      throw error;
    }
  }
}

function isCode(error: unknown, code: string): boolean {
  return error instanceof Error && 'code' in error && error.code === code;
}
