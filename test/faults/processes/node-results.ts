// Collects the result of each node in a scenario, and cross-checks the logs, disks and metrics.

import { until } from '../../../cli/demo/launch/until.ts';
import { credentialsOf } from '../../support/e2e/credentials-on-disk.ts';
import { NodeFiles } from '../../support/e2e/node-files.ts';
import { mixedStamps } from '../../support/e2e/nodes-on-disk.ts';
import { processesWith } from '../../support/e2e/processes.ts';
import { profileProblems } from '../../support/e2e/profile-on-disk.ts';
import type { NodeOnDisk } from '../../support/node-state/read-node-state.ts';
import type { Cell, FaultStep } from '../table.ts';
import type { NodeHistory } from './node-history.ts';
import { helperSteps, newRelease, type Scenario, timeoutMs } from './scenario.ts';

export interface NodeResult {
  readonly step: FaultStep;
  readonly actual: Cell;
  readonly problems: readonly string[];
  /** The node's log lines, for failure messages. */
  readonly log: string;
}

/** Returns the result of each node in a finished scenario. */
export async function resultsOf(scenario: Scenario): Promise<NodeResult[]> {
  return await Promise.all(scenario.steps.map((step) => resultOf(scenario, step)));
}

/** Reports metrics that disagree with the log, and helper processes that are still running. */
export async function leftoversOf(scenario: Scenario): Promise<string[]> {
  const counted = await scenario.stack.metrics('provisioner');
  const metric = (name: string) => `slipway_provisioner_${name}`;
  const { runs, confirmed } = scenario.currentInstanceCounts();
  const sums: [string, number | undefined, number][] = [
    ['runs', counted?.sum(metric('runs_total')), runs],
    ['confirmed nodes', counted?.sum(metric('confirmed_total')), confirmed],
    ['busy workers', counted?.sum(metric('busy_workers')), 0],
    ['running hosts', counted?.sum(metric('hosts'), { state: 'running' }), 0],
  ];
  return [
    ...sums.flatMap(([what, count, expected]) =>
      count === expected ? [] : [`${what}: the metric is ${count}, expected ${expected}`],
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
        : [`unexpected number of injected faults: ${history.injectedFaults.join()}`]),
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
    ...(isUp ? [] : [`unexpected state: ${disk.status}, ${disk.stage}`]),
    ...(disk.runId === runId ? [] : [`run ${runId} is confirmed, but the disk has run ${disk.runId}`]),
    ...others.map((other) => `run ${other} is also confirmed`),
    ...(disk.release === release ? [] : [`unexpected release: ${disk.release}`]),
  ];
}

/** Checks that the key, token and configuration files belong together. `readNodeState` checks certificates. */
async function mismatchedParts({ stack }: Scenario, step: FaultStep, disk: NodeOnDisk): Promise<string[]> {
  if (step === 'SHUTDOWN' || step === 'GENERATE_CSR') return [];
  const { identity } = disk;
  const problems = helperSteps.includes(step)
    ? (await mixedStamps(stack, new Map([[identity, disk]]))).map(
        () => 'the configuration mixes several helper replies',
      )
    : profileProblems(stack, [new NodeFiles(stack, identity)]);
  const credentials = credentialsOf(stack).find((each) => each.identity === identity);
  return [
    ...problems,
    ...(credentials?.problem === '' ? [] : [credentials?.problem ?? 'the node has no folder']),
  ];
}

/** Waits first, because the helpers of a killed provisioner exit shortly after it. */
async function helpersLeft({ helperMarker }: Scenario): Promise<string[]> {
  const left = () => processesWith(helperMarker).map(({ command }) => `helper still running: ${command}`);
  await until(() => left().length === 0, { what: 'all helpers exit', timeoutMs: timeoutMs }).catch(() => {});
  return left();
}
