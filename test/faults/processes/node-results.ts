// What became of the nodes of a scene: the cell that each met with, and whatever contradicts itself, by the logs, the disks
// and the metrics.

import { until } from '../../../cli/launch/until.js';
import type { NodeOnDisk } from '../../../services/mock-node/state/read-node-state.js';
import { credentialsOf } from '../../support/e2e/credentials-on-disk.js';
import { mixedStamps } from '../../support/e2e/nodes-on-disk.js';
import { processesWith } from '../../support/e2e/processes.js';
import type { Cell, FaultStep } from '../table.js';
import type { NodeHistory } from './node-history.js';
import { newRelease, type Scenario, timeoutMs } from './scenario.js';

export interface NodeResult {
  readonly step: FaultStep;
  readonly actual: Cell;
  /** What is wrong with the node; empty where nothing is. */
  readonly problems: readonly string[];
  /** All that was said of it, for people. */
  readonly log: string;
}

/** @returns the ending of each node, of a scene that is over */
export async function resultsOf(scenario: Scenario): Promise<NodeResult[]> {
  return await Promise.all(scenario.steps.map((step) => resultOf(scenario, step)));
}

/** @returns what the services count otherwise than they say, and what is left behind; empty where nothing is */
export async function leftoversOf(scenario: Scenario): Promise<string[]> {
  const counted = await scenario.stack.metrics('provisioner');
  const metric = (name: string) => `slipway_provisioner_${name}`;
  const { runs, confirmed } = scenario.currentInstanceCounts();
  const sums: [string, number | undefined, number][] = [
    ['runs', counted?.sum(metric('runs_total')), runs],
    ['confirmed nodes', counted?.sum(metric('confirmed_total')), confirmed],
    ['busy workers', counted?.sum(metric('busy_workers')), 0],
    ['hosts that are run', counted?.sum(metric('hosts'), { state: 'running' }), 0],
  ];
  return [
    ...sums.flatMap(([what, count, expected]) =>
      count === expected ? [] : [`${what}: ${count} counted, ${expected} told`],
    ),
    ...(await helpersLeft(scenario)),
  ];
}

async function resultOf(scenario: Scenario, step: FaultStep): Promise<NodeResult> {
  const history = scenario.history(step);
  const disk = await scenario.state(step);
  return {
    step,
    actual: {
      first: history.runs[0] ?? 'LOST',
      end: history.confirmed.length > 0 ? 'CONFIRMED' : 'SHUT_DOWN',
      runs: history.runs.length,
      commits: disk.configurations,
    },
    problems: [
      ...(history.injectedFaults.length === scenario.faultsPerNode
        ? []
        : [`faults struck it: ${history.injectedFaults.join()}`]),
      ...diskProblems(step, disk, history),
      ...(await mismatchedParts(scenario, step, disk)),
    ],
    log: history.log,
  };
}

function diskProblems(step: FaultStep, disk: NodeOnDisk, { confirmed }: NodeHistory): string[] {
  const isUp = step === 'SHUTDOWN' ? disk.status === 'NONE' : disk.confirmed;
  const [runId = '', ...others] = confirmed;
  const release = step === 'UPDATE_RELEASE' ? newRelease : undefined;
  return [
    ...disk.problems,
    ...(isUp ? [] : [`it is ${disk.status}, ${disk.stage}`]),
    ...(disk.runId === runId ? [] : [`run ${runId} is confirmed, and what it has is of ${disk.runId}`]),
    ...others.map((other) => `run ${other} is confirmed, too`),
    ...(disk.release === release ? [] : [`its release is ${disk.release}`]),
  ];
}

/** Key and token, and the parts of the configuration; those of a certificate the node's state tells. */
async function mismatchedParts({ stack }: Scenario, step: FaultStep, disk: NodeOnDisk): Promise<string[]> {
  if (step === 'SHUTDOWN' || step === 'GENERATE_CSR') return [];
  const { identity } = disk;
  const mixed = await mixedStamps(stack, new Map([[identity, disk]]));
  const credentials = credentialsOf(stack).find((each) => each.identity === identity);
  return [
    ...mixed.map(() => 'its configuration is of several pieces'),
    ...(credentials?.problem === '' ? [] : [credentials?.problem ?? 'it has no folder']),
  ];
}

/** Helpers of a provisioner that was killed are killed soon after it. */
async function helpersLeft({ helperMarker }: Scenario): Promise<string[]> {
  const left = () => processesWith(helperMarker).map(({ command }) => `still runs: ${command}`);
  await until(() => left().length === 0, { what: 'no helper', timeoutMs: timeoutMs }).catch(() => {});
  return left();
}
