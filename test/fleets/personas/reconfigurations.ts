// Explains why a node was configured more than once. Every run that committed before the final one must have
// been interrupted by a cause that the logs show.

import type { AppliedDisruption } from './disruption-runner.ts';
import type { FinishedRun, NodeHistory } from './history.ts';
import { startOf } from './history.ts';
import type { Machine } from './machine.ts';

/**
 * - KILLED: the provisioner was killed during the run.
 * - FAULT_INJECTED: a fault hit a call after the point of no return.
 * - DISRUPTED: a service was killed or stalled during the run.
 * - CRASHED: the node has the flapping persona.
 */
export const reconfigurationCauses = ['KILLED', 'FAULT_INJECTED', 'DISRUPTED', 'CRASHED'] as const;

export type ReconfigurationCause = (typeof reconfigurationCauses)[number];

export interface Reconfigurations {
  readonly causes: readonly ReconfigurationCause[];
  /** The commits without a known cause. */
  readonly problems: readonly string[];
}

/** The logs of two processes can order events slightly differently. */
const toleranceMs = 1_000;

/** Returns the cause of each extra commit on a machine. */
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
      problems.push(`${name}: run ${runId} made an extra commit without a known cause: ${describeRun(run)}`);
  }
  if (disk.configurations > committing.length) {
    problems.push(`${name}: ${disk.configurations} commits from ${committing.length} runs`);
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

/** Returns true if the run reported that it did not see its node restart. */
function wasIncomplete({ message, unsettled }: FinishedRun): boolean {
  return unsettled || message.includes('not restarted');
}

function describeRun(run: FinishedRun | undefined): string {
  return run === undefined ? 'it never finished' : `${run.outcome} ${run.reason} ${run.message}`;
}
