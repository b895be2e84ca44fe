// Why a node was configured more than once. A node needs a configuration once; another commit needs a cause that logs
// and disk tell: each run that has committed one, but for the one that the node came up with, must have been cut off.

import type { AppliedDisruption } from './disruption-runner.js';
import type { FinishedRun, NodeHistory } from './history.js';
import { startOf } from './history.js';
import type { Machine } from './machine.js';

/**
 * KILLED: the provisioner was killed in that run. STRUCK: a fault struck one of the calls in which a run is past its
 * point of no return. DISRUPTED: a service was killed or stood still meanwhile. CRASHED: the node does by its nature.
 */
export const reconfigurationCauses = ['KILLED', 'FAULT_INJECTED', 'DISRUPTED', 'CRASHED'] as const;

export type ReconfigurationCause = (typeof reconfigurationCauses)[number];

export interface Reconfigurations {
  readonly causes: readonly ReconfigurationCause[];
  /** Commits without a cause; empty where each has one. */
  readonly problems: readonly string[];
}

/** Log lines of two processes are not in the very order in which things happened: milliseconds. */
const toleranceMs = 1_000;

/** @returns what made it necessary to configure a machine again */
export function reconfigurationsOf(
  { name, disk, persona }: Machine,
  logged: NodeHistory,
  disruptions: readonly AppliedDisruption[],
): Reconfigurations {
  const committing = disk.runs.filter(({ configurationDigest }) => configurationDigest !== '');
  const before = committing.filter(({ runId }) => runId !== disk.runId);
  const found: ReconfigurationCause[] = [];
  const problems: string[] = [];
  for (const { runId } of before) {
    const cause =
      causeOf(runId, logged, disruptions) ?? (persona.name === 'flapping' ? 'CRASHED' : undefined);
    const run = logged.runs.find((each) => each.runId === runId);
    if (cause !== undefined) found.push(cause);
    else
      problems.push(
        `${name}: run ${runId} has configured it for nothing, and nobody knows why: ${describeRun(run)}`,
      );
  }
  if (disk.configurations > committing.length) {
    problems.push(`${name}: ${disk.configurations} commits of ${committing.length} runs`);
  }
  return { causes: found, problems };
}

function causeOf(
  runId: string,
  { runs, injectedFaults }: NodeHistory,
  disruptions: readonly AppliedDisruption[],
): ReconfigurationCause | undefined {
  const run = runs.find((each) => each.runId === runId);
  const from = startOf(runId) - toleranceMs;
  if (run === undefined) {
    const kills = disruptions.filter(({ kind, service }) => kind === 'KILL' && service === 'provisioner');
    return kills.some(({ to }) => to > from) ? 'KILLED' : undefined;
  }
  if (!wasIncomplete(run)) return undefined;
  const to = run.endedAt + toleranceMs;
  const hadFault = injectedFaults.some(({ at, rpc }) => at > from && at < to && commitRpcs.includes(rpc));
  if (hadFault) return 'FAULT_INJECTED';
  return disruptions.some((each) => each.kind !== 'PAUSE' && each.from < to && each.to > from)
    ? 'DISRUPTED'
    : undefined;
}

const commitRpcs: readonly string[] = ['configure', 'restart', 'status'];

/** The run itself says that it did not see its node restart. */
function wasIncomplete({ message }: FinishedRun): boolean {
  return message.includes('not restarted') || message.includes('the restart is not settled');
}

function describeRun(run: FinishedRun | undefined): string {
  return run === undefined ? 'it did not end' : `${run.outcome} ${run.reason} ${run.message}`;
}
