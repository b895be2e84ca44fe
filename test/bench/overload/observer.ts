// Observes a stack under load, one phase at a time.

import { setTimeout as wait } from 'node:timers/promises';
import type { Stack } from '../../../cli/demo/launch/stack.ts';
import { Program } from '../process/program.ts';
import { type Usage, UsageMeter } from '../process/usage.ts';
import type { ProbePlan, ProbeResults } from '../programs/probes.ts';
import type { ReportingFleet } from './fleet.ts';
import { type Phase, phaseOf, type TimeSeries, timeSeriesOf } from './phase.ts';

export interface ObserverOptions {
  readonly stack: Stack;
  readonly fleet: ReportingFleet;
  readonly tls: boolean;
  /** Returns discovery's current PID, which changes on restart. */
  readonly discoveryPid: () => number;
}

const pollIntervalMs = 500;

/** Minimum probing time per phase, so that every probe completes at least once even in a short phase. */
const minProbeMs = 2_000;

export class Observer {
  readonly #options: ObserverOptions;
  readonly #probes: Program;

  private constructor(options: ObserverOptions, probes: Program) {
    this.#options = options;
    this.#probes = probes;
  }

  static async start(options: ObserverOptions): Promise<Observer> {
    const { ports, trust } = options.stack;
    const plan: ProbePlan = {
      discovery: `127.0.0.1:${ports.consumers}`,
      provisioner: `127.0.0.1:${ports.provisioner}`,
      discoveryMonitor: ports.discoveryMonitor,
      certificates: options.tls ? trust?.certificates : undefined,
    };
    const probes = new Program('bench/programs/probes.ts', [JSON.stringify(plan)]);
    await probes.line();
    return new Observer(options, probes);
  }

  /**
   * Observes the stack until `count` returns `target` or `maxMs` has elapsed.
   *
   * @param count the value to poll, such as {@link known}
   * @param target if undefined, the phase lasts for all of `maxMs`
   */
  async phase(
    count: () => Promise<number>,
    target: number | undefined,
    maxMs: number,
  ): Promise<{ readonly phase: Phase; readonly series: TimeSeries }> {
    const { fleet, discoveryPid } = this.#options;
    await this.#probeResults();
    fleet.take();
    fleet.mark();
    const costs = new UsageMeter({ discovery: () => [discoveryPid()] });
    const began = performance.now();
    const elapsedMs = () => performance.now() - began;
    let known = await count();
    while (elapsedMs() < maxMs && (target === undefined || known !== target)) {
      await wait(pollIntervalMs);
      known = await count();
    }
    const seconds = elapsedMs() / 1000;
    const usage = costs.now.discovery as Usage;
    const samples = fleet.take();
    const heard = fleet.acceptedNodes;
    await wait(Math.max(minProbeMs - elapsedMs(), 0));
    const phase = phaseOf({
      seconds,
      known,
      heard,
      samples,
      probeResults: await this.#probeResults(),
      usage,
    });
    return { phase, series: timeSeriesOf(samples) };
  }

  /** Returns the number of nodes in provisioning mode in discovery, or 0 if discovery does not respond. */
  async known(): Promise<number> {
    const samples = await this.#options.stack.metrics('discovery');
    return samples?.sum('slipway_discovery_nodes', { state: 'PROVISIONING' }) ?? 0;
  }

  /** Returns the number of hosts in the provisioner, or 0 if the provisioner does not respond. */
  async hosts(): Promise<number> {
    const samples = await this.#options.stack.metrics('provisioner');
    return samples?.sum('slipway_provisioner_hosts') ?? 0;
  }

  kill(): void {
    this.#probes.kill();
  }

  #probeResults(): Promise<ProbeResults> {
    this.#probes.send('');
    return this.#probes.json<ProbeResults>();
  }
}
