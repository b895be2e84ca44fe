// Summarises the phases of the overload benchmark.

import type { ProbeName } from '../programs/probes.ts';
import type { Phase } from './phase.ts';
import { maxLatencyMs } from './probe-times.ts';

export interface Verdict {
  /** Each service's slowest probe and the number of failed probes, excluding that service's own outage. */
  readonly slowestDiscoveryMs: number;
  readonly slowestProvisionerMs: number;
  readonly unanswered: number;
  /** Every probe ran in each phase and always succeeded within one second. */
  readonly answeredWithinASecond: boolean;
  /** All nodes were registered or queued at the end of every phase except the outages. */
  readonly allKnown: boolean;
  readonly expired: number;
  /** In each storm phase, every later peak was lower than the first. */
  readonly peaksFall: boolean;
}

const probesByService: Readonly<Record<'discovery' | 'provisioner', readonly ProbeName[]>> = {
  discovery: ['health', 'listNodes', 'readyz', 'metrics'],
  provisioner: ['getStatus'],
};

/**
 * Phases in which all nodes report at once. Peaks in other phases are expected: paced reports repeat the pattern in
 * which they were accepted, and retries increase during an outage as more nodes notice it.
 */
const stormPhases: readonly string[] = ['arrival', 'discoveryBack'];

/** @param phases by name; `discoveryAway` and `provisionerAway` are the outages */
export function verdictOf(phases: Readonly<Record<string, Phase>>, nodes: number): Verdict {
  const slowest = (service: keyof typeof probesByService) =>
    Math.max(0, ...timesOf(phases, service).map(({ max }) => max));
  const times = [...timesOf(phases, 'discovery'), ...timesOf(phases, 'provisioner')];
  const unanswered = times.reduce((sum, { failed }) => sum + failed, 0);
  const [slowestDiscoveryMs, slowestProvisionerMs] = [slowest('discovery'), slowest('provisioner')];
  const all = Object.values(phases);
  return {
    slowestDiscoveryMs,
    slowestProvisionerMs,
    unanswered,
    answeredWithinASecond: times.every(
      ({ count, failed, max }) => count > 0 && failed === 0 && max <= maxLatencyMs,
    ),
    allKnown: Object.entries(phases).every(([name, { known }]) => name.endsWith('Away') || known === nodes),
    expired: all.reduce((sum, { expired }) => sum + expired, 0),
    peaksFall: stormPhases.every((name) => {
      const { reports } = phases[name] ?? {};
      return reports === undefined || reports.perSecondAgain < reports.perSecondFirst;
    }),
  };
}

function timesOf(phases: Readonly<Record<string, Phase>>, service: keyof typeof probesByService) {
  return Object.entries(phases)
    .filter(([name]) => name !== `${service}Away`)
    .flatMap(([, { probes }]) => probesByService[service].map((name) => probes[name]));
}
