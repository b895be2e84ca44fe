// Plans the kills, stalls and pauses of the personas test from a duration and a random source.

import type { ServiceName } from '../../../cli/demo/launch/programs.ts';
import type { Random } from '../../../shared/async/random.ts';
import { between } from '../../support/seeded-random.ts';

export type Disruption = {
  /** The offset from the start of the test. */
  readonly atMs: number;
  /** How long the service stays down, stalled or paused. */
  readonly forMs: number;
} & (
  | { readonly kind: 'KILL' | 'STALL'; readonly service: ServiceName }
  /** An operator pauses the provisioner. */
  | { readonly kind: 'PAUSE' }
);

type DisruptionSpec = {
  readonly times: number;
  /** The range of start times, as fractions of the total duration. */
  readonly within: readonly [number, number];
  readonly forMs: readonly [number, number];
} & ({ readonly kind: 'KILL' | 'STALL'; readonly service: ServiceName } | { readonly kind: 'PAUSE' });

/**
 * After each start, the swarm boots its nodes over this fraction of the duration, so new nodes appear until the end.
 */
export const swarmStartPart = 0.5;

/**
 * Returns the disruptions in time order. Each service is killed three times and stalled once, and the
 * provisioner is paused twice. A duration under two minutes has one kill per service and one pause fewer.
 */
export function planOf(random: Random, durationMs: number): Disruption[] {
  const often = durationMs < 120_000 ? 1 : 2;
  const down: DisruptionSpec['forMs'] = [0, 3_000];
  const stall: DisruptionSpec['forMs'] = [2_000, 8_000];
  const specs: DisruptionSpec[] = [
    { kind: 'KILL', service: 'discovery', times: 1 + often, within: [0.05, 0.9], forMs: down },
    { kind: 'KILL', service: 'provisioner', times: 1 + often, within: [0.05, 0.9], forMs: down },
    { kind: 'KILL', service: 'mock-node', times: 1 + often, within: [0.1, swarmStartPart], forMs: down },
    { kind: 'STALL', service: 'discovery', times: 1, within: [0.1, 0.95], forMs: stall },
    { kind: 'STALL', service: 'provisioner', times: 1, within: [0.1, 0.95], forMs: stall },
    { kind: 'STALL', service: 'mock-node', times: 1, within: [0.1, 0.95], forMs: stall },
    { kind: 'PAUSE', times: often, within: [0.1, 0.9], forMs: [4_000, 12_000] },
  ];
  return specs
    .flatMap(({ times, within: [from, to], forMs, ...what }) =>
      Array.from({ length: times }, () => ({
        ...what,
        atMs: between(random, from, to) * durationMs,
        forMs: between(random, ...forMs),
      })),
    )
    .sort((one, other) => one.atMs - other.atMs);
}
