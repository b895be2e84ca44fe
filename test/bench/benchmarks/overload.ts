// The `overload` benchmark: a whole fleet reports at once, one connection per report, and then each service has an
// outage. Shows whether discovery paces the fleet and stays responsive to other clients.

import { Stack } from '../../../cli/demo/launch/stack.ts';
import { helperSettings } from '../fleet/helper.ts';
import { dispose } from '../fleet/stack.ts';
import type { BenchOptions } from '../options.ts';
import { ReportingFleet } from '../overload/fleet.ts';
import { Observer } from '../overload/observer.ts';
import type { Phase, TimeSeries } from '../overload/phase.ts';
import { type Verdict, verdictOf } from '../overload/verdict.ts';

export interface OverloadResult {
  /** The figures of each phase and the overall verdict. */
  readonly rounds: readonly [Readonly<Record<PhaseName, Phase>> & { readonly verdict: Verdict }];
  /** Report counts of each phase in five-second buckets. */
  readonly courses: Readonly<Record<PhaseName, TimeSeries>>;
}

const phaseNames = [
  'arrival',
  'steady',
  'discoveryAway',
  'discoveryBack',
  'provisionerAway',
  'provisionerBack',
] as const;

type PhaseName = (typeof phaseNames)[number];

/**
 * Timeout for the whole fleet to register: a base plus an allowance per node. A node that was given a ten-minute report
 * interval before an outage waits that long, or longer if the fleet's clock runs slow.
 */
const baseTimeoutMs = 900_000;
const timeoutPerNodeMs = 20;

export async function measureOverload(
  { fleet: { nodes, tls, groups, helper }, outageMs, steadyMs, keep }: BenchOptions,
  newDirectory: () => string,
  progress: (text: string) => void,
): Promise<OverloadResult> {
  const stack = await Stack.prepare({
    directory: newDirectory(),
    nodes,
    ...helperSettings(helper),
    tls: tls ? 'required' : 'insecure',
    groups,
    // These nodes never answer calls, so one run blocks the only worker and all other hosts stay queued.
    provisioner: {
      ...helperSettings(helper),
      workers: 1,
      identify_timeout: '1d',
      run_timeout: '1d',
      queue_limit: 2 * nodes,
    },
  });
  const maxMs = baseTimeoutMs + nodes * timeoutPerNodeMs;
  const phases: Partial<Record<PhaseName, Phase>> = {};
  const courses: Partial<Record<PhaseName, TimeSeries>> = {};
  let fleet: ReportingFleet | undefined;
  let observer: Observer | undefined;
  try {
    let discoveryPid = (await stack.start('discovery')).pid;
    await stack.start('provisioner');
    fleet = await ReportingFleet.prepare(stack, { nodes, tls, groups });
    fleet.lowerPriority();
    observer = await Observer.start({ stack, fleet, tls, discoveryPid: () => discoveryPid });
    const activeObserver = observer;
    const observe = async (name: PhaseName, ...args: Parameters<Observer['phase']>) => {
      const { phase, series } = await activeObserver.phase(...args);
      phases[name] = phase;
      courses[name] = series;
      progress(`${name}: ${JSON.stringify(phase)}`);
      for (const [kind, counts] of Object.entries(series)) progress(`  ${kind} per 5 s: ${counts.join(' ')}`);
    };
    const known = () => activeObserver.known();
    const hosts = () => activeObserver.hosts();

    fleet.begin();
    await observe('arrival', known, nodes, maxMs);
    await observe('steady', known, undefined, steadyMs);
    await stack.end('discovery', 'SIGKILL');
    await observe('discoveryAway', async () => 0, undefined, outageMs);
    discoveryPid = (await stack.start('discovery')).pid;
    await observe('discoveryBack', known, nodes, maxMs);
    await stack.end('provisioner', 'SIGKILL');
    await observe('provisionerAway', hosts, undefined, outageMs);
    await stack.start('provisioner');
    await observe('provisionerBack', hosts, nodes, maxMs);
    const all = phases as Record<PhaseName, Phase>;
    return {
      rounds: [{ ...all, verdict: verdictOf(all, nodes) }],
      courses: courses as Record<PhaseName, TimeSeries>,
    };
  } finally {
    observer?.kill();
    fleet?.kill();
    dispose(stack, keep);
  }
}
