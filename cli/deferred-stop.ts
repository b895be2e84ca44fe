// Delays the effect of stop signals until a command has cleaned up.

import { stopSignals } from '../shared/process/early-signals.ts';

const signals = [...stopSignals, 'SIGHUP'] as const;

export class DeferredStop {
  readonly #process: NodeJS.Process;
  readonly #controller = new AbortController();
  #received: NodeJS.Signals | undefined;

  constructor(process: NodeJS.Process) {
    this.#process = process;
  }

  /** Repeated signals have no further effect, because npm and timeout(1) deliver one signal twice. */
  begin(): AbortSignal {
    for (const signal of signals) this.#process.on(signal, this.#onSignal);
    return this.#controller.signal;
  }

  /** Ends the process by the signal that it has received, if any, so that a calling shell stops too. */
  raise(): void {
    if (this.#received === undefined) return;
    this.#process.removeAllListeners(this.#received);
    this.#process.kill(this.#process.pid, this.#received);
  }

  readonly #onSignal = (signal: NodeJS.Signals): void => {
    this.#received ??= signal;
    this.#controller.abort();
  };
}
