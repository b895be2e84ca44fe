// Limits the time and the output of all templates of one node together.

import { maxFilesBytes } from '../../../../../shared/model/node-files.js';
import { TemplateError } from './values.js';

const maxMs = 500;
/** The process's time includes its other threads, so a small template gets more room. */
const small = { steps: 1_000, maxMs: 1_500 };

export class RenderBudget {
  characters = 2 * maxFilesBytes;
  #steps = 0;
  #usedMs = 0;
  #startedAt = { wall: 0, cpu: 0 };

  /** Counts the time that `render` takes. */
  measure(render: () => string): string {
    this.#startedAt = { wall: performance.now(), cpu: cpuMs() };
    try {
      return render();
    } finally {
      const wallMs = performance.now() - this.#startedAt.wall;
      // Reading the processor time is a system call, which a quick template does not need.
      this.#usedMs += wallMs < 0.1 ? wallMs : Math.min(wallMs, cpuMs() - this.#startedAt.cpu);
    }
  }

  /** Liquid calls this between tags. Time in which the process waits for a processor does not count. */
  check(): void {
    const leftMs = (++this.#steps <= small.steps ? small.maxMs : maxMs) - this.#usedMs;
    if (performance.now() - this.#startedAt.wall > leftMs && cpuMs() - this.#startedAt.cpu > leftMs)
      throw new TemplateError(`rendering took more than ${maxMs} ms of processor time`);
  }
}

function cpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1_000;
}
