// Explains why both machines of a cloned pair were configured. The lease holder blocks its clone while it
// reports and answers probes, so the logs must show why the lease moved.

import type { AppliedDisruption } from './disruption-runner.js';
import type { History, NodeHistory } from './history.js';
import { startOf } from './history.js';
import { isClone, type Machine } from './machine.js';

/**
 * - LEASE_LOST: discovery or the swarm was killed or stalled, or a fault hit an Identify call.
 * - STOPPED_REPORTING: the first machine had finished repeating its confirmation.
 * - UNANSWERED: the first machine did not answer a probe in time, and discovery logged the move.
 */
export const pairCauses = ['LEASE_LOST', 'STOPPED_REPORTING', 'UNANSWERED'] as const;

export type PairCause = (typeof pairCauses)[number];

/** How long a configured node repeats its confirmation. */
const confirmationRepeatMs = 600_000;

/** The maximum age of the sighting that starts a run. The lease may have moved since that sighting. */
const maxSightingAgeMs = 60_000;

export interface Pairs {
  readonly pairs: number;
  /** One cause for each pair in which both machines were configured. */
  readonly causes: readonly PairCause[];
  /** The pairs in which both machines were configured without a known cause. */
  readonly problems: readonly string[];
}

export function pairsOf(
  machines: readonly Machine[],
  history: History,
  disruptions: readonly AppliedDisruption[],
): Pairs {
  const clones = machines.filter((machine) => isClone(machine));
  const identities = new Set(clones.map(({ identity }) => identity));
  const causes: PairCause[] = [];
  const problems: string[] = [];
  for (const identity of identities) {
    const [first, second] = clones
      .filter((machine) => machine.identity === identity && machine.disk.confirmed)
      .sort((one, other) => startOf(one.disk.runId) - startOf(other.disk.runId));
    if (first === undefined || second === undefined) continue;
    const cause = causeOf(first, second, history.of(identity), disruptions);
    if (cause !== undefined) causes.push(cause);
    else
      problems.push(
        `${identity}: run ${second.disk.runId} configured ${second.name} while its clone held the lease`,
      );
  }
  return { pairs: identities.size, causes, problems };
}

function causeOf(
  first: Machine,
  second: Machine,
  { injectedFaults, moves }: NodeHistory,
  disruptions: readonly AppliedDisruption[],
): PairCause | undefined {
  const [began, to] = [startOf(first.disk.runId), startOf(second.disk.runId)];
  const from = began - maxSightingAgeMs;
  const isBetween = ({ at }: { readonly at: number }) => at > from && at < to;
  const disrupted = disruptions.some(
    ({ service, from: start, to: end }) =>
      (service === 'discovery' || service === 'mock-node') && start < to && end > from,
  );
  if (disrupted || injectedFaults.some((fault) => fault.rpc === 'identify' && isBetween(fault))) {
    return 'LEASE_LOST';
  }
  if (to - began > confirmationRepeatMs) return 'STOPPED_REPORTING';
  const moved = moves.some((each) => each.address === second.address && isBetween(each));
  return moved ? 'UNANSWERED' : undefined;
}
