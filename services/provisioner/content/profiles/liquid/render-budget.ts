// Limits the time and the output of all templates of one node together.

import { type Context, createContext, Script } from 'node:vm';
import { maxFilesBytes } from '../../../../../shared/model/node-files.ts';
import { TemplateError } from './values.ts';

/** The characters and list items that one template builds. @limit profiles The node's profile fails to render. */
export const maxAllocation = 5_000_000;
/**
 * The processor time to render all templates of one node, unless they are small.
 * @limit profiles The node's profile fails to render.
 */
const maxMs = 500;
/** The process's time includes its other threads, so a small template gets more room. */
const small = {
  /**
   * The tags, outputs and texts, approximately, up to which one node's templates count as small.
   * @limit profiles The lower limit on processor time applies.
   */
  steps: 1_000,
  /**
   * The processor time to render all templates of one node, if they are small.
   * @limit profiles The node's profile fails to render.
   */
  maxMs: 1_500,
};
// Longer than the limits above, whose error has the exact line.
/**
 * One operation in a template, such as a sort.
 * @limit profiles The node's profile fails to render. If the process was waiting for a processor, it retries with twice
 * the time.
 */
const interruptMs = 2_500;
const tooSlow = `rendering took more than ${maxMs} ms of processor time`;

export class RenderBudget {
  characters = 2 * maxFilesBytes;
  /** True once the time limit was exceeded. Another attempt could stay within it. */
  hasTimedOut = false;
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

  /**
   * Like {@link measure}, but also interrupts work that never calls {@link checkTime}, such as a sort or a regular
   * expression. This starts a thread, which takes longer than a simple template.
   */
  measureInterruptibly(render: () => string): string {
    for (let timeout = interruptMs; ; timeout *= 2) {
      const startedAt = cpuMs();
      const usedMs = this.#usedMs;
      try {
        return this.measure(() => runWithTimeout(render, timeout));
      } catch (error) {
        if (!isTimeout(error)) throw error;
        if (cpuMs() - startedAt > small.maxMs) this.#timeOut();
        // The process was waiting for a processor.
        this.#usedMs = usedMs;
      }
    }
  }

  /** Liquid calls this between tags. */
  check(): void {
    this.#steps += 1;
    this.checkTime();
  }

  /** Time in which the process waits for a processor does not count. @throws TemplateError */
  checkTime(): void {
    const leftMs = (this.#steps <= small.steps ? small.maxMs : maxMs) - this.#usedMs;
    if (performance.now() - this.#startedAt.wall > leftMs && cpuMs() - this.#startedAt.cpu > leftMs)
      this.#timeOut();
  }

  #timeOut(): never {
    this.hasTimedOut = true;
    throw new TemplateError(tooSlow);
  }
}

const callRender = new Script('render()');
let sandbox: Context | undefined;

/** Only a script can have a timeout, but it also covers the functions that the script calls. */
function runWithTimeout(render: () => string, timeout: number): string {
  sandbox ??= createContext();
  sandbox.render = render;
  try {
    return callRender.runInContext(sandbox, { timeout, displayErrors: false });
  } finally {
    sandbox.render = undefined;
  }
}

/** The error comes from the script's context, so it is not an instance of this context's Error. */
function isTimeout(error: unknown): boolean {
  return (error as { code?: unknown } | undefined)?.code === 'ERR_SCRIPT_EXECUTION_TIMEOUT';
}

function cpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1_000;
}
