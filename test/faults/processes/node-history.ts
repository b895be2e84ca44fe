// Reads a node's runs, confirmations and injected faults from the logs of a stack.

import type { Stack } from '../../../cli/demo/launch/stack.ts';
import { type LogLine, linesOf } from '../../support/e2e/json-log.ts';
import type { FirstOutcome } from '../table.ts';

export interface NodeHistory {
  /** The outcome of each run in order, with the reason for failures. `LOST` if no outcome was logged. */
  readonly runs: readonly FirstOutcome[];
  /** The run ID of each logged confirmation, including duplicates. */
  readonly confirmed: readonly string[];
  /** The faults that the mock node injected, such as `configure:hang`. */
  readonly injectedFaults: readonly string[];
  /** The time of the first fault in Unix milliseconds, or NaN if there was none. */
  readonly firstFaultAt: number;
  /** The node's lines from both logs, for failure messages. */
  readonly log: string;
}

export function historyOf(stack: Stack, identity: string): NodeHistory {
  const ofNode = (service: 'provisioner' | 'mock-node') =>
    linesOf(stack.logFile(service)).filter((line) => line.identity === identity);
  const provisioner = ofNode('provisioner');
  const node = ofNode('mock-node');
  const faultLines = node.filter(isInjectedFault);
  const outcomes = new Map<unknown, FirstOutcome>();
  for (const line of provisioner) {
    if (line.event === 'run_started') outcomes.set(line.run_id, 'LOST');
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

export function isRunFinished({ event }: LogLine): boolean {
  return event === 'run_finished';
}

export function isConfirmation({ event }: LogLine): boolean {
  return event === 'node_confirmed';
}

function isInjectedFault({ event }: LogLine): boolean {
  return event === 'fault_injected';
}

function outcomeOf({ outcome, reason }: LogLine): FirstOutcome {
  const failed = outcome === 'FAILED' || outcome === 'UPGRADE_FAILED';
  return (failed ? `FAILED ${reason}` : outcome) as FirstOutcome;
}

function timeOf(line: LogLine | undefined): number {
  return Date.parse(String(line?.time));
}
