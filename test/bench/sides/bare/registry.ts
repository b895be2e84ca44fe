// Client of the bare registry process. Queues nodes in report order and records when each reports PROVISIONED.

import { Program } from '../../process/program.ts';
import type { RegistryPlan } from '../../programs/bare-registry.ts';
import type { ReportedNode } from './calls.ts';

interface InService {
  /** Unix time in milliseconds. */
  readonly lastInService: number;
  /** Time from STARTUP to PROVISIONED for each node. */
  readonly latenciesMs: readonly number[];
}

export class Registry {
  readonly ready: Promise<unknown>;
  readonly #program: Program;
  readonly #waiting: ReportedNode[] = [];
  readonly #consumers: ((node: ReportedNode | undefined) => void)[] = [];
  readonly #startedAt = new Map<string, number>();
  readonly #latenciesMs: number[] = [];
  #last = 0;
  #ended = false;
  #wake = () => {};

  constructor(plan: RegistryPlan) {
    this.#program = new Program('bench/programs/bare-registry.ts', [JSON.stringify(plan)]);
    this.ready = this.#program.line().then(() => void this.#listen());
  }

  get pid(): number {
    return this.#program.pid;
  }

  /** Waits for the next node in the queue. Resolves to undefined after {@link end}. */
  next(): Promise<ReportedNode | undefined> {
    const node = this.#waiting.shift();
    if (node !== undefined || this.#ended) return Promise.resolve(node);
    return new Promise((resolve) => this.#consumers.push(resolve));
  }

  /** Releases all callers that are waiting in {@link next}. */
  end(): void {
    this.#ended = true;
    for (const consumer of this.#consumers.splice(0)) consumer(undefined);
  }

  /** Waits until the given number of nodes have reported PROVISIONED. */
  async inService(nodes: number): Promise<InService> {
    while (this.#latenciesMs.length < nodes) await new Promise<void>((resolve) => (this.#wake = resolve));
    return { lastInService: this.#last, latenciesMs: this.#latenciesMs };
  }

  async #listen(): Promise<void> {
    for (;;) this.#onLine(await this.#program.line(), Date.now());
  }

  #onLine(line: string, now: number): void {
    const [type, identity = '', address = '', certificateSha256 = ''] = line.split(' ');
    if (type === 'STARTUP') {
      this.#startedAt.set(identity, now);
      const node = { identity, address, certificateSha256 };
      const consumer = this.#consumers.shift();
      if (consumer === undefined) this.#waiting.push(node);
      else consumer(node);
    } else {
      this.#latenciesMs.push(now - (this.#startedAt.get(identity) ?? Number.NaN));
      this.#last = now;
      this.#wake();
    }
  }
}
