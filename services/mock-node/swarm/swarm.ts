// Manages all nodes of the process: staggers their first boots, counts them by phase and stops them together.

import { type Clock, sleep } from '../../../shared/async/clock.ts';
import type { Logger } from '../../../shared/telemetry/logger.ts';
import type { Node, Phase } from './node.ts';

export const phases = [
  'STOPPED',
  'DOWN',
  'PROVISIONING',
  'CONFIGURED',
  'STOPPING',
] as const satisfies Phase[];

export interface SwarmOptions {
  readonly count: number;
  /** @param onPhase must be called on each phase change of the node */
  readonly newNode: (index: number, onPhase: (from: Phase, to: Phase) => void) => Node;
  readonly clock: Clock;
  readonly log: Logger;
}

/** Shorter pauses between starts are skipped, so a large swarm starts its nodes in batches. */
const minPauseMs = 5;

export class Swarm {
  readonly #nodes: readonly Node[];
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #counts: Record<Phase, number>;
  readonly #ending = new AbortController();
  readonly #allShutDown = Promise.withResolvers<void>();
  #started = false;
  #allConfigured = false;

  constructor(options: SwarmOptions) {
    this.#clock = options.clock;
    this.#log = options.log;
    this.#counts = { STOPPED: options.count, DOWN: 0, PROVISIONING: 0, CONFIGURED: 0, STOPPING: 0 };
    const onPhase = (from: Phase, to: Phase) => this.#onPhase(from, to);
    this.#nodes = Array.from({ length: options.count }, (_, index) => options.newNode(index, onPhase));
  }

  /** Returns the node at a zero-based index. */
  node(index: number): Node | undefined {
    return this.#nodes[index];
  }

  /** The current number of nodes in each phase. */
  get counts(): Readonly<Record<Phase, number>> {
    return this.#counts;
  }

  /** True once every node has booted for the first time. */
  get started(): boolean {
    return this.#started;
  }

  /** Resolves when every node has been stopped by a Shutdown call. */
  get allShutDown(): Promise<void> {
    return this.#allShutDown.promise;
  }

  /** Boots all nodes, spread evenly over `withinMs`. Resolves when all have booted, or the swarm ends. */
  async start(withinMs: number): Promise<void> {
    const { signal } = this.#ending;
    const startedAt = this.#clock.monotonic();
    const boots: Promise<void>[] = [];
    for (const [index, node] of this.#nodes.entries()) {
      const dueIn = startedAt + (withinMs * index) / this.#nodes.length - this.#clock.monotonic();
      if (dueIn >= minPauseMs) await sleep(this.#clock, dueIn, signal).catch(() => {});
      if (signal.aborted) return;
      boots.push(node.start());
    }
    await Promise.all(boots);
    this.#started = !signal.aborted;
    if (this.#started)
      this.#log.info(
        { event: 'all_nodes_up', nodes: this.#nodes.length, ...lowerCase(this.#counts) },
        'all nodes are up',
      );
  }

  /** Stops all nodes, allowing `graceMs` for their SHUTDOWN reports. Their state stays on disk. */
  async end(graceMs: number): Promise<void> {
    this.#ending.abort();
    await Promise.all(this.#nodes.map((node) => node.end(graceMs)));
  }

  #onPhase(from: Phase, to: Phase): void {
    this.#counts[from]--;
    this.#counts[to]++;
    const { length } = this.#nodes;
    if (this.#ending.signal.aborted) return;
    if (to === 'STOPPED' && this.#counts.STOPPED === length) {
      this.#log.info({ event: 'all_nodes_shut_down', nodes: length }, 'all nodes were shut down');
      this.#allShutDown.resolve();
    }
    const allConfigured = this.#counts.CONFIGURED === length;
    if (allConfigured && !this.#allConfigured)
      this.#log.info({ event: 'all_nodes_configured', nodes: length }, 'all nodes are configured');
    this.#allConfigured = allConfigured;
  }
}

function lowerCase(counts: Readonly<Record<Phase, number>>): Record<string, number> {
  return Object.fromEntries(phases.map((phase) => [phase.toLowerCase(), counts[phase]]));
}
