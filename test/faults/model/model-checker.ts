// Checks the invariants that must hold throughout a property test case.

import type { ProvisioningEvent } from '../../../services/provisioner/model/event.ts';
import type { SimulatedNode } from '../simulation/node.ts';
import type { Simulation } from '../simulation/simulation.ts';
import type { SiteParameters } from './action.ts';
import { BreakerChecker } from './breaker-checker.ts';
import { ClaimChecker } from './claim-checker.ts';
import { FenceChecker } from './fence-checker.ts';
import { HostStateChecker } from './host-state-checker.ts';

/** Exceeds the sum of all timeouts and retry delays of a run. */
const maxRunMs = 1_200_000;

export class ModelChecker {
  readonly #simulation: Simulation;
  readonly #parameters: SiteParameters;
  readonly #problems = new Set<string>();
  /** Keyed by provisioner instance number. */
  readonly #hostCheckers = new Map<number, HostStateChecker>();
  readonly #breakers = new Map<number, BreakerChecker>();
  readonly #fences: FenceChecker[] = [];
  readonly #claims: ClaimChecker;
  /** The start time of each active run in milliseconds, keyed by instance number and run ID. */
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

  /** Starts checking a machine's writes for fencing violations. */
  follow(machine: SimulatedNode): void {
    this.#fences.push(new FenceChecker(machine));
  }

  /** All violations so far. */
  get problems(): readonly string[] {
    return [
      ...this.#problems,
      ...[...this.#hostCheckers.values()].flatMap((hostStates) => hostStates.problems),
      ...[...this.#breakers.values()].flatMap((breaker) => breaker.problems),
      ...this.#fences.flatMap((fences) => fences.problems),
      ...this.#claims.problems,
      ...this.#simulation.history.problems,
      ...this.#simulation.violations,
      ...this.#simulation.errors.map((error) => `internal error in a run: ${String(error)}`),
    ];
  }

  /** Call this only when the simulation is idle. @throws Error with the problems and the event history */
  async check(): Promise<void> {
    const { nodes } = this.#simulation;
    for (const machine of nodes) {
      if (machine.boot !== undefined) await this.#checkDisk(machine);
      this.#checkCommits(machine);
    }
    await this.#claims.check();
    this.failIfAny(this.problems);
  }

  /** @throws Error if `problems` is not empty */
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
      this.#problems.add(`${event.type} for the unknown node ${event.identity}`);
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
      const status = overview.status().scheduler;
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
      else if (clock.monotonic() - since > maxRunMs) this.#problems.add(`${runId} never finished`);
    }
  }

  async #checkDisk(machine: SimulatedNode): Promise<void> {
    const { problems, status, runId } = await machine.onDisk();
    const label = `${machine.identity} (${machine.address})`;
    for (const problem of problems) this.#problems.add(`${label}: ${problem}`);
    if (status === 'COMMITTED' && this.#cancelled.has(runId)) {
      this.#problems.add(`${label}: ${runId} was cancelled after its point of no return`);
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
