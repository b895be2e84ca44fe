// A fleet of nodes that only send reports, spread over several processes to stay within the open file limit.

import { constants, setPriority } from 'node:os';
import { join } from 'node:path';
import type { Stack } from '../../../cli/demo/launch/stack.ts';
import type { FleetOptions } from '../options.ts';
import { Program } from '../process/program.ts';
import type { FleetPlan } from '../programs/reporting-fleet.ts';
import type { ReportCounts } from './report-counter.ts';

/** Each node may have one connection open. */
const nodesPerProcess = 12_500;

export class ReportingFleet {
  readonly #programs: readonly Program[];
  readonly #samples: ReportCounts[] = [];
  /** The latest counts from each process. */
  readonly #last: ReportCounts[] = [];

  private constructor(programs: readonly Program[]) {
    this.#programs = programs;
  }

  /** Starts the processes. The nodes do not report until {@link begin} is called. */
  static async prepare(
    stack: Stack,
    { nodes, tls, groups }: Pick<FleetOptions, 'nodes' | 'tls' | 'groups'>,
  ): Promise<ReportingFleet> {
    const { ports, trust } = stack;
    const count = Math.ceil(nodes / nodesPerProcess);
    const programs = Array.from({ length: count }, (_, index) => {
      const [first, next] = [index, index + 1].map((part) => Math.round((part * nodes) / count));
      const plan: FleetPlan = {
        discovery: `127.0.0.1:${ports.nodes}`,
        first: first ?? 0,
        nodes: (next ?? 0) - (first ?? 0),
        tls,
        groups,
        tokenFile: trust?.provisioningToken,
        caFile: tls && trust ? join(trust.certificates, 'ca.pem') : undefined,
        listen: index === 0 ? ports.swarm : undefined,
        port: ports.swarm,
      };
      return new Program('bench/programs/reporting-fleet.ts', [JSON.stringify(plan)]);
    });
    for (const program of programs) await program.line();
    return new ReportingFleet(programs);
  }

  /**
   * Keeps the nodes from taking CPU time from discovery, because real nodes have their own CPUs. Use it only on an idle
   * machine: if other programs starve the nodes, their clock slows down and their leases expire.
   */
  lowerPriority(): void {
    for (const { pid } of this.#programs) setPriority(pid, constants.priority.PRIORITY_LOW);
  }

  /** Makes all nodes report as soon as possible. */
  begin(): void {
    for (const [index, program] of this.#programs.entries()) {
      program.send('BEGIN');
      void this.#follow(program, index);
    }
  }

  /** Resets {@link acceptedNodes}. */
  mark(): void {
    for (const program of this.#programs) program.send('MARK');
  }

  /** Number of nodes with an accepted report since the last {@link mark}. */
  get acceptedNodes(): number {
    return this.#last.reduce((sum, { acceptedNodes }) => sum + acceptedNodes, 0);
  }

  /** Returns the per-second counts received from all processes since the previous call. */
  take(): ReportCounts[] {
    return this.#samples.splice(0);
  }

  kill(): void {
    for (const program of this.#programs) program.kill();
  }

  async #follow(program: Program, index: number): Promise<void> {
    try {
      for (;;) {
        const counts = await program.json<ReportCounts>();
        this.#last[index] = counts;
        this.#samples.push(counts);
      }
    } catch {
      // The process was killed.
    }
  }
}
