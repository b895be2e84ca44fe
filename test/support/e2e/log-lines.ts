// Searches a process's log file for text, and waits for text to appear.

import { readFileSync } from 'node:fs';
import { until } from '../../../cli/demo/launch/until.ts';

const timeoutMs = 60_000;

export class LogLines {
  readonly #file: string;

  constructor(file: string) {
    this.#file = file;
  }

  /** Returns the number of occurrences of the text. */
  count(text: string): number {
    return readFileSync(this.#file, 'utf8').split(text).length - 1;
  }

  /** Resolves once the log contains the text. */
  async untilLogged(text: string): Promise<void> {
    await until(() => this.count(text) > 0, { what: `${this.#file} contains: ${text}`, timeoutMs });
  }

  /** Runs `act` and resolves when the log contains a new occurrence of the text. */
  async untilLoggedBy(text: string, act: () => unknown): Promise<void> {
    const before = this.count(text);
    await act();
    await until(() => this.count(text) > before, {
      what: `${this.#file} contains another: ${text}`,
      timeoutMs,
    });
  }
}
