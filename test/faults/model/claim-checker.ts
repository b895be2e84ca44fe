// Checks each PROVISIONED outcome and each confirmation against the run records on the node's disk.

import type { ProvisioningEvent } from '../../../services/provisioner/model/event.ts';
import type { RunRecord } from '../../../shared/agent/state/node-state.ts';
import type { Simulation } from '../simulation/simulation.ts';

interface Claim {
  readonly identity: string;
  readonly runId: string;
  readonly outcome: 'PROVISIONED' | 'CONFIRMED';
}

export class ClaimChecker {
  readonly problems: string[] = [];
  readonly #simulation: Simulation;
  #open: Claim[] = [];

  constructor(simulation: Simulation) {
    this.#simulation = simulation;
  }

  observe(event: ProvisioningEvent): void {
    if (event.type === 'NODE_CONFIRMED') {
      this.#open.push({ identity: event.identity, runId: event.runId, outcome: 'CONFIRMED' });
    }
    if (event.type !== 'RUN_FINISHED' || event.outcome !== 'PROVISIONED') return;
    if (event.unsettled) return;
    const { runs } = this.#simulation.history.of(event.identity);
    // A run for an already provisioned host makes no calls, so the node has no record of it.
    if (runs.find(({ runId }) => runId === event.runId)?.steps.length === 0) return;
    this.#open.push({ identity: event.identity, runId: event.runId, outcome: 'PROVISIONED' });
  }

  /** Checks the pending claims. A claim stays pending while its machine is down. */
  async check(): Promise<void> {
    const open = this.#open;
    this.#open = [];
    for (const claim of open) {
      const records = await this.#recordsOf(claim);
      if (records === undefined) this.#open.push(claim);
      else if (!records.some((record) => supports(record, claim))) {
        const found = records.map(({ stage }) => stage).join(', ') || 'nothing';
        this.problems.push(
          `${claim.identity}: ${claim.runId} was reported as ${claim.outcome}, but the disk has ${found}`,
        );
      }
    }
  }

  /** Returns the run's records from all machines with the identity, or undefined if one of them is down. */
  async #recordsOf({ identity, runId }: Claim): Promise<RunRecord[] | undefined> {
    const records: RunRecord[] = [];
    for (const machine of this.#simulation.nodes.filter((it) => it.identity === identity)) {
      if (machine.phase === 'DOWN') return undefined;
      const { runs } = await machine.onDisk();
      records.push(...runs.filter((record) => record.runId === runId));
    }
    return records;
  }
}

function supports({ stage, configurationDigest }: RunRecord, { outcome }: Claim): boolean {
  return outcome === 'CONFIRMED' ? stage === 'CONFIRMED' : configurationDigest !== '';
}
