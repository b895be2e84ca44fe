// What must hold of a site at any time, whatever happens to it. What must have come about when everything is well
// again is ending.ts's matter.

import type { ProvisioningEvent } from '../../../services/provisioner/model/event.js';
import type { SimulatedNode } from '../simulation/node.js';
import type { Simulation } from '../simulation/simulation.js';
import type { SiteParameters } from './action.js';
import { BreakerChecker } from './breaker-checker.js';
import { ClaimChecker } from './claim-checker.js';
import { FenceChecker } from './fence-checker.js';
import { HostStateChecker } from './host-state-checker.js';

/** More than every deadline and pause of a run together: milliseconds. */
const maxRunMs = 1_200_000;

export class ModelChecker {
  readonly #simulation: Simulation;
  readonly #parameters: SiteParameters;
  readonly #problems = new Set<string>();
  /** By the number of the provisioner's life. */
  readonly #hostCheckers = new Map<number, HostStateChecker>();
  readonly #breakers = new Map<number, BreakerChecker>();
  readonly #fences: FenceChecker[] = [];
  readonly #claims: ClaimChecker;
  /** When runs began that go on: milliseconds, by life and run. */
  readonly #started = new Map<string, number>();
  readonly #cancelled = new Set<string>();

  constructor(simulation: Simulation, parameters: SiteParameters) {
    this.#simulation = simulation;
    this.#parameters = parameters;
    this.#claims = new ClaimChecker(simulation);
    simulation.history.onEvent = (event, instance) => this.#onEvent(event, instance);
    const { settled } = simulation.clock;
    simulation.clock.settled = async () => {
      await settled();
      await this.#checkState();
    };
  }

  /** Watches what a machine writes. */
  follow(machine: SimulatedNode): void {
    this.#fences.push(new FenceChecker(machine));
  }

  /** Everything that was not as it must be, until now. */
  get problems(): readonly string[] {
    return [
      ...this.#problems,
      ...[...this.#hostCheckers.values()].flatMap((hostStates) => hostStates.problems),
      ...[...this.#breakers.values()].flatMap((breaker) => breaker.problems),
      ...this.#fences.flatMap((fences) => fences.problems),
      ...this.#claims.problems,
      ...this.#simulation.history.problems,
      ...this.#simulation.violations,
      ...this.#simulation.errors.map((error) => `a run ended by a fault of its own: ${String(error)}`),
    ];
  }

  /** To be asked when nothing moves. @throws Error with all problems and the story of the site */
  async check(): Promise<void> {
    const { nodes } = this.#simulation;
    for (const machine of nodes) {
      if (machine.boot !== undefined) await this.#checkDisk(machine);
      this.#checkCommits(machine);
    }
    await this.#claims.check();
    this.failIfAny(this.problems);
  }

  /** @throws Error where there is any problem */
  failIfAny(problems: readonly string[]): void {
    if (problems.length > 0) throw new Error(`${problems.join('\n')}\n${this.#simulation.describe()}`);
  }

  #onEvent(event: ProvisioningEvent, instance: number): void {
    const hostStates = this.#hostCheckers.get(instance) ?? new HostStateChecker();
    this.#hostCheckers.set(instance, hostStates);
    hostStates.observe(event);
    const breaker = this.#breakers.get(instance) ?? new BreakerChecker(this.#parameters.helperBreaker);
    this.#breakers.set(instance, breaker);
    breaker.observe(event);
    this.#claims.observe(event);
    if (!('identity' in event)) return;
    if (!this.#simulation.nodes.some(({ identity }) => identity === event.identity)) {
      this.#problems.add(`${event.type} of ${event.identity}, who is not there`);
    }
    if (event.type === 'RUN_STARTED')
      this.#started.set(`${instance} ${event.runId}`, this.#simulation.clock.monotonic());
    if (event.type !== 'RUN_FINISHED') return;
    this.#started.delete(`${instance} ${event.runId}`);
    if (event.outcome === 'CANCELLED') this.#cancelled.add(event.runId);
  }

  async #checkState(): Promise<void> {
    const { provisioners, clock } = this.#simulation;
    for (const fences of this.#fences) await fences.check();
    for (const [index, { proc, overview }] of provisioners.entries()) {
      if (proc.hasExited) continue;
      const status = overview.status().fleet;
      this.#hostCheckers.get(index + 1)?.compare(status);
      if (status.busyWorkers > this.#parameters.workers)
        this.#problems.add(`${status.busyWorkers} workers are busy`);
      if (status.queued > this.#parameters.queueLimit + this.#parameters.workers) {
        this.#problems.add(`${status.queued} hosts are in the queue`);
      }
    }
    for (const [run, since] of this.#started) {
      const [instance = '', runId = ''] = run.split(' ');
      if (provisioners[Number(instance) - 1]?.proc.hasExited !== false) this.#started.delete(run);
      else if (clock.monotonic() - since > maxRunMs) this.#problems.add(`${runId} goes on for ever`);
    }
  }

  async #checkDisk(machine: SimulatedNode): Promise<void> {
    const { problems, status, runId } = await machine.onDisk();
    const label = `${machine.identity} (${machine.address})`;
    for (const problem of problems) this.#problems.add(`${label}: ${problem}`);
    if (status === 'COMMITTED' && this.#cancelled.has(runId)) {
      this.#problems.add(`${label}: ${runId} was cancelled past its point of no return`);
    }
  }

  #checkCommits({ identity, commits }: SimulatedNode): void {
    const digests = new Map<string, string>();
    for (const { runId, digest } of commits) {
      if ((digests.get(runId) ?? digest) !== digest) {
        this.#problems.add(`${identity}: ${runId} committed two configurations`);
      }
      digests.set(runId, digest);
    }
  }
}
