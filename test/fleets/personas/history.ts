// Builds each node's history from the logs of the provisioner, discovery and the swarm, and from the refusals.

import type { Stack } from '../../../cli/demo/launch/stack.ts';
import { connect } from '../../../client/index.ts';
import { operatorEnvironment } from '../../support/e2e/fleet-command.ts';
import { type LogLine, linesOf } from '../../support/e2e/json-log.ts';

/** Times are Unix milliseconds. */
export interface FinishedRun {
  readonly runId: string;
  readonly outcome: string;
  /** Empty unless the run failed. */
  readonly reason: string;
  readonly message: string;
  /** True if the node did not acknowledge Restart. */
  readonly unsettled: boolean;
  readonly startedAt: number;
  readonly endedAt: number;
}

export interface Conflict {
  /** Unix milliseconds. */
  readonly at: number;
  /** The lease holder's address. */
  readonly address: string;
  readonly newcomerAddress: string;
}

/** A fault that was injected into a call to a node. */
export interface InjectedFault {
  readonly at: number;
  readonly rpc: string;
  readonly fault: string;
}

/** The logged events of one identity. */
export class NodeHistory {
  /** Ordered by end time. */
  readonly runs: FinishedRun[] = [];
  /** For each confirmed run ID, the numbers of the provisioner instances that logged the confirmation. */
  readonly confirmations = new Map<string, number[]>();
  /** Runs whose confirmation was missed. */
  readonly missed: string[] = [];
  readonly conflicts: Conflict[] = [];
  readonly injectedFaults: InjectedFault[] = [];
  loops = 0;
  /** True if `slipway identity pending` lists a machine with another key for this name. */
  isKeyRefused = false;

  /** The count of each failure reason, including CONFIRMATION_MISSED. */
  get reasons(): Map<string, number> {
    const counts = new Map<string, number>();
    for (const { reason } of this.runs) if (reason !== '') counts.set(reason, (counts.get(reason) ?? 0) + 1);
    if (this.missed.length > 0) counts.set('CONFIRMATION_MISSED', this.missed.length);
    return counts;
  }
}

/** Returns the start time that is encoded in a run ID, in Unix milliseconds. */
export function startOf(runId: string): number {
  return Number.parseInt(runId.replace('-', '').slice(0, 12), 16);
}

export class History {
  readonly #logged = new Map<string, NodeHistory>();
  /** The number of provisioner starts. */
  instances = 0;
  /** The errors that the services logged, without timestamps. */
  readonly errors: string[] = [];

  static async read(stack: Stack): Promise<History> {
    const history = new History();
    for (const line of linesOf(stack.logFile('provisioner'))) history.#addProvisionerLine(line);
    for (const line of linesOf(stack.logFile('mock-node'))) history.#addSwarmLine(line);
    for (const line of linesOf(stack.logFile('discovery'))) history.#addError(line);
    const client = connect({ env: operatorEnvironment(stack) });
    const { machines } = await client.pending().finally(() => client.close());
    for (const { refusal } of machines) {
      if (refusal?.reason === 'KEY_MISMATCH') history.of(refusal.identity).isKeyRefused = true;
    }
    return history;
  }

  /** Returns an identity's history, creating an empty one if necessary. */
  of(identity: string): NodeHistory {
    const known = this.#logged.get(identity) ?? new NodeHistory();
    this.#logged.set(identity, known);
    return known;
  }

  get identities(): Iterable<string> {
    return this.#logged.keys();
  }

  #addProvisionerLine(line: LogLine): void {
    this.#addError(line);
    if (line.event === 'starting') this.instances++;
    if (typeof line.identity !== 'string') return;
    const logged = this.of(line.identity);
    const runId = String(line.run_id);
    switch (line.event) {
      case 'node_confirmed':
        logged.confirmations.set(runId, [...(logged.confirmations.get(runId) ?? []), this.instances]);
        return;
      case 'confirmation_missed':
        logged.missed.push(runId);
        return;
      case 'provision_loop':
        logged.loops++;
        return;
      case 'node_conflict':
        logged.conflicts.push({
          at: timeOf(line),
          address: String(line.address),
          newcomerAddress: String(line.newcomer_address),
        });
        return;
    }
    if (line.event !== 'run_finished') return;
    logged.runs.push({
      runId,
      outcome: String(line.outcome),
      reason: String(line.reason ?? ''),
      message: String(line.message ?? ''),
      unsettled: line.unsettled === true,
      startedAt: startOf(runId),
      endedAt: timeOf(line),
    });
  }

  #addSwarmLine(line: LogLine): void {
    this.#addError(line);
    if (line.event !== 'fault_injected') return;
    this.of(String(line.identity)).injectedFaults.push({
      at: timeOf(line),
      rpc: String(line.rpc),
      fault: String(line.fault),
    });
  }

  #addError({ level, service, msg, identity, err }: LogLine): void {
    if (level !== 'error' && level !== 'fatal') return;
    this.errors.push(`${service}: ${identity ?? ''} ${msg} ${JSON.stringify(err ?? '')}`);
  }
}

function timeOf({ time }: LogLine): number {
  return Date.parse(String(time));
}
