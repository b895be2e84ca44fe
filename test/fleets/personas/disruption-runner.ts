// Applies planned disruptions to a stack in sequence, and records when each happened.

import type { ServiceName } from '../../../cli/demo/launch/programs.ts';
import type { ServiceProcess } from '../../../cli/demo/launch/service-process.ts';
import { ServiceEndedError } from '../../../cli/demo/launch/service-process.ts';
import type { Stack } from '../../../cli/demo/launch/stack.ts';
import { type Clock, sleep } from '../../../shared/async/clock.ts';
import type { Operator } from './operator.ts';
import type { Disruption } from './plan.ts';

/** Times are Unix milliseconds. `to` is when the service was ready again or resumed. */
export type AppliedDisruption = Omit<Disruption, 'atMs' | 'forMs'> & {
  readonly from: number;
  readonly to: number;
  readonly service?: ServiceName;
};

export class DisruptionRunner {
  readonly stack: Stack;
  readonly #clock: Clock;
  readonly #running = new Map<ServiceName, ServiceProcess>();
  readonly disruptions: AppliedDisruption[] = [];

  constructor(stack: Stack, clock: Clock) {
    this.stack = stack;
    this.#clock = clock;
  }

  /** Starts a service. Does not wait for the swarm, whose nodes start over a long period. */
  async start(service: ServiceName): Promise<void> {
    const untilReady = service !== 'mock-node';
    this.#running.set(service, await this.stack.start(service, { untilReady }));
  }

  /** Returns the service's current process ID. */
  pidOf(service: ServiceName): number | undefined {
    return this.#running.get(service)?.pid;
  }

  /** @throws ServiceEndedError if a service exited unexpectedly */
  assertAllRunning(): void {
    const { exitedService: lost } = this.stack;
    if (lost !== undefined) throw new ServiceEndedError(lost);
  }

  /**
   * Applies each disruption at its planned time, or after the previous one if that ends later.
   *
   * @param durationMs the minimum time before this resolves
   */
  async run(plan: readonly Disruption[], operator: Operator, durationMs: number): Promise<void> {
    const began = this.#clock.monotonic();
    const untilMs = (ms: number) => sleep(this.#clock, Math.max(0, began + ms - this.#clock.monotonic()));
    for (const disruption of plan) {
      await untilMs(disruption.atMs);
      this.assertAllRunning();
      const from = this.#clock.now();
      await this.#disrupt(disruption, operator);
      const { atMs: _, forMs: __, ...what } = disruption;
      this.disruptions.push({ ...what, from, to: this.#clock.now() });
    }
    await untilMs(durationMs);
  }

  async #disrupt(disruption: Disruption, operator: Operator): Promise<void> {
    const pass = () => sleep(this.#clock, disruption.forMs);
    switch (disruption.kind) {
      case 'KILL':
        await this.stack.end(disruption.service, 'SIGKILL');
        await pass();
        await this.start(disruption.service);
        return;
      case 'STALL': {
        const pid = this.pidOf(disruption.service);
        if (pid === undefined) throw new Error(`${disruption.service} is not running`);
        process.kill(pid, 'SIGSTOP');
        await pass().finally(() => process.kill(pid, 'SIGCONT'));
        return;
      }
      case 'PAUSE':
        await operator.pause();
        await pass();
        await operator.resume();
    }
  }
}
