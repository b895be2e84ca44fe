// The invariants that must hold under any fault. They are checked whenever the simulation is idle, and at the end.

import type { EventHistory } from './event-history.ts';
import type { SimulatedNode } from './node.ts';
import type { SimulatedProvisioner } from './provisioner.ts';
import { waitProblems } from './wait-checks.ts';

export class Invariants {
  readonly #violations = new Set<string>();
  #waitsCheckedAt = Number.NEGATIVE_INFINITY;

  /** All violations so far. */
  get violations(): readonly string[] {
    return [...this.#violations];
  }

  /** Checks that the host counts match the queue length and the number of busy workers. */
  checkFleet({ proc, overview }: SimulatedProvisioner): void {
    if (proc.hasExited) return;
    const { hosts, queued, busyWorkers } = overview.status().scheduler;
    if (hosts.QUEUED !== queued) {
      this.#violations.add(`${hosts.QUEUED} hosts are QUEUED, but the queue length is ${queued}`);
    }
    if (hosts.RUNNING !== busyWorkers) {
      this.#violations.add(`${hosts.RUNNING} hosts are RUNNING, but ${busyWorkers} workers are busy`);
    }
  }

  /**
   * Checks that each host's status explains its state. This is the slowest check, so it runs once per
   * simulated second.
   */
  checkWaits(
    provisioners: readonly SimulatedProvisioner[],
    nodes: readonly SimulatedNode[],
    now: number,
  ): void {
    if (now < this.#waitsCheckedAt + 1_000) return;
    this.#waitsCheckedAt = now;
    for (const { proc, overview } of provisioners) {
      if (proc.hasExited) continue;
      for (const { identity } of nodes) {
        const details = overview.hosts.of(identity);
        if (details === undefined) continue;
        const isUp = nodes.some((node) => node.identity === identity && node.phase === 'CONFIGURED');
        for (const problem of waitProblems(details, now, isUp)) this.#violations.add(problem);
      }
    }
  }

  /** Checks that the files on a node's disk are consistent. */
  async checkDisk(node: SimulatedNode): Promise<void> {
    if (!node.diskHasChanged) return;
    const { problems } = await node.onDisk();
    for (const problem of problems) this.#violations.add(`${node.identity}: ${problem}`);
  }

  /**
   * Returns all violations, after also checking that every run has ended and committed at most one
   * configuration. Call this only when no run is active.
   */
  finalViolations(
    history: EventHistory,
    nodes: readonly SimulatedNode[],
    provisioners: readonly SimulatedProvisioner[],
  ): string[] {
    const violations = [...this.#violations, ...history.problems];
    for (const { identity, commits, errors } of nodes) {
      for (const { runId, instance, outcome } of history.of(identity).runs) {
        const isUp = provisioners[instance - 1]?.proc.hasExited === false;
        if (outcome === undefined && isUp) violations.push(`${identity}: ${runId} never finished`);
        const digests = new Set(commits.filter((it) => it.runId === runId).map(({ digest }) => digest));
        if (digests.size > 1)
          violations.push(`${identity}: ${runId} committed ${digests.size} configurations`);
      }
      violations.push(...errors.map((error) => `${identity} logged ${error}`));
    }
    return violations;
  }
}
