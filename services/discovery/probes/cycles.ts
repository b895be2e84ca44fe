// Discovery cycles. A cycle sights every live node and probes every static target. Periodic cycles are spread over
// the interval; the Discover RPC runs one immediately.

import type { Clock, Timer } from '../../../shared/async/clock.ts';
import type { Lease } from '../registry/lease.ts';
import type { Registry } from '../registry/registry.ts';
import type { TargetProbes } from './target-probes.ts';
import type { Targets } from './targets.ts';
import { Ticker } from './ticker.ts';

export interface CyclesOptions {
  readonly clock: Clock;
  readonly registry: Registry;
  readonly targets: Targets;
  readonly probes: TargetProbes;
  readonly intervalMs: number;
  /** The number of slots per interval. It must equal the registry's. */
  readonly slots: number;
  /** Called when a cycle completes. */
  readonly completed: () => void;
}

/** The numbers of nodes and targets that a cycle covers. */
export interface CycleCounts {
  readonly sighted: number;
  readonly probed: number;
}

/** The rate of an on-demand cycle, low enough that watchers keep up and other work is not delayed. */
const sweep = { nodes: 200, everyMs: 10 } as const;

export class Cycles {
  readonly #options: CyclesOptions;
  readonly #ticker: Ticker;
  #slot = 0;
  #targets: readonly string[] = [];
  #sweeping: Iterator<Lease> | undefined;
  #sweepAgain = false;
  #sweepTimer: Timer | undefined;
  #stopped = false;

  constructor(options: CyclesOptions) {
    this.#options = options;
    const { clock, intervalMs, slots } = options;
    this.#ticker = new Ticker(clock, intervalMs / slots, slots, () => this.#tick());
  }

  /** Probes all targets once and starts the periodic cycles. */
  async start(): Promise<void> {
    await this.#readTargets();
    if (this.#stopped) return;
    for (const target of this.#targets) this.#options.probes.probe(target);
    this.#ticker.start();
  }

  stop(): void {
    this.#stopped = true;
    this.#ticker.stop();
    this.#sweepTimer?.cancel();
  }

  /**
   * Starts a cycle now. Requests that arrive during an on-demand cycle are merged into one further cycle.
   *
   * @returns the counts at the start, without waiting for the cycle to complete
   */
  async discover(): Promise<CycleCounts> {
    await this.#readTargets();
    const { registry, probes } = this.#options;
    for (const target of this.#targets) probes.probe(target);
    const counts = { sighted: registry.liveCount, probed: this.#targets.length };
    if (this.#sweeping === undefined) this.#sweep();
    else this.#sweepAgain = true;
    return counts;
  }

  #tick(): void {
    const { registry, probes, slots } = this.#options;
    registry.sightSlot(this.#slot);
    const count = this.#targets.length;
    const end = Math.floor((count * (this.#slot + 1)) / slots);
    for (let index = Math.floor((count * this.#slot) / slots); index < end; index++) {
      probes.probe(this.#targets[index] ?? '');
    }
    this.#slot = (this.#slot + 1) % slots;
    if (this.#slot !== 0) return;
    this.#options.completed();
    void this.#readTargets();
  }

  async #readTargets(): Promise<void> {
    this.#targets = await this.#options.targets.read();
  }

  #sweep(): void {
    this.#sweeping = this.#options.registry.live()[Symbol.iterator]();
    this.#continueSweep();
  }

  #continueSweep(): void {
    for (let count = 0; count < sweep.nodes; count++) {
      const next = this.#sweeping?.next();
      if (next === undefined || next.done === true) {
        this.#finishSweep();
        return;
      }
      this.#options.registry.sight(next.value);
    }
    this.#sweepTimer = this.#options.clock.setTimer(sweep.everyMs, () => this.#continueSweep());
  }

  #finishSweep(): void {
    this.#sweeping = undefined;
    this.#options.completed();
    if (!this.#sweepAgain || this.#stopped) return;
    this.#sweepAgain = false;
    this.#sweep();
  }
}
