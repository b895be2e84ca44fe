// What happened to the nodes of a stack, as its processes logged it: runs and how they ended, confirmations, the faults
// that struck.

import type { Stack } from '../../../cli/launch/stack.js';
import { type LogLine, linesOf } from '../../support/e2e/json-log.js';
import type { FirstOutcome } from '../table.js';

export interface NodeHistory {
  /** How each run ended, in their order; `LOST` where nobody said. Failures have their reason. */
  readonly runs: readonly FirstOutcome[];
  /** Ids of the runs whose configuration it came up with, as often as that was said. */
  readonly confirmed: readonly string[];
  /** Faults of the mock node that struck it: `configure:hang`. */
  readonly injectedFaults: readonly string[];
  /** When the first of them did: Unix milliseconds; NaN where none did. */
  readonly firstFaultAt: number;
  /** All that the provisioner and the node said of it, for people. */
  readonly log: string;
}

/** @returns what was said so far of the node */
export function historyOf(stack: Stack, identity: string): NodeHistory {
  const ofNode = (service: 'provisioner' | 'mock-node') =>
    linesOf(stack.logFile(service)).filter((line) => line.identity === identity);
  const provisioner = ofNode('provisioner');
  const node = ofNode('mock-node');
  const faultLines = node.filter(isInjectedFault);
  const outcomes = new Map<unknown, FirstOutcome>();
  for (const line of provisioner) {
    if (line.msg === 'run started') outcomes.set(line.run_id, 'LOST');
    else if (isRunFinished(line)) outcomes.set(line.run_id, outcomeOf(line));
  }
  return {
    runs: [...outcomes.values()],
    confirmed: provisioner.filter(isConfirmation).map(({ run_id }) => String(run_id)),
    injectedFaults: faultLines.map(({ rpc, fault }) => `${rpc}:${fault}`),
    firstFaultAt: timeOf(faultLines[0]),
    log: [...provisioner, ...node]
      .sort((one, other) => timeOf(one) - timeOf(other))
      .map((line) => JSON.stringify(line))
      .join('\n'),
  };
}

/** @returns true where a line says how a run ended */
export function isRunFinished({ msg }: LogLine): boolean {
  return msg.startsWith('run finished');
}

/** @returns true where a line says that a node came up with its configuration */
export function isConfirmation({ msg }: LogLine): boolean {
  return msg === 'node came up with its configuration';
}

function isInjectedFault({ msg, fault }: LogLine): boolean {
  return msg.startsWith('fault: ') && fault !== undefined;
}

function outcomeOf({ outcome, reason }: LogLine): FirstOutcome {
  const failed = outcome === 'FAILED' || outcome === 'UPGRADE_FAILED';
  return (failed ? `FAILED ${reason}` : outcome) as FirstOutcome;
}

function timeOf(line: LogLine | undefined): number {
  return Date.parse(String(line?.time));
}
