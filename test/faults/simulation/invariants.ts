// What must never be in the world, whatever fails: looked for whenever nothing moves, and once more at the end.

import type { EventHistory } from './event-history.js';
import type { SimulatedNode } from './node.js';
import type { SimulatedProvisioner } from './provisioner.js';
import { waitProblems } from './wait-checks.js';

export class Invariants {
  readonly #violations = new Set<string>();
  #waitsCheckedAt = Number.NEGATIVE_INFINITY;

  /** What was not as it must be at any time, until now. */
  get violations(): readonly string[] {
    return [...this.#violations];
  }

  /** Records of a fleet agree with one another. */
  checkFleet({ proc, overview }: SimulatedProvisioner): void {
    if (proc.hasExited) return;
    const { hosts, queued, busyWorkers } = overview.status().fleet;
    if (hosts.QUEUED !== queued) {
      this.#violations.add(`${hosts.QUEUED} hosts are QUEUED, and ${queued} in the queue`);
    }
    if (hosts.RUNNING !== busyWorkers) {
      this.#violations.add(`${hosts.RUNNING} hosts are RUNNING, on ${busyWorkers} workers`);
    }
  }

  /** Whoever asks is told why a node is where it is. Looked at once a second: it takes longer than all else. */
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

  /** All that is on a disk belongs together. */
  async checkDisk(node: SimulatedNode): Promise<void> {
    if (!node.diskHasChanged) return;
    const { problems } = await node.onDisk();
    for (const problem of problems) this.#violations.add(`${node.identity}: ${problem}`);
  }

  /**
   * To be asked when no run goes on: then every run has ended, and committed no more than one configuration.
   *
   * @returns what was not as it must be, at any moment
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
        if (outcome === undefined && isUp) violations.push(`${identity}: ${runId} has no end`);
        const digests = new Set(commits.filter((it) => it.runId === runId).map(({ digest }) => digest));
        if (digests.size > 1)
          violations.push(`${identity}: ${runId} committed ${digests.size} configurations`);
      }
      violations.push(...errors.map((error) => `${identity} logged ${error}`));
    }
    return violations;
  }
}
