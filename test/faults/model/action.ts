// The actions of the property test, and the fast-check generators for them.

import * as fc from 'fast-check';
import type { RunFeatures } from '../../../services/provisioner/cycle/run/run-context.ts';
import type { FaultPoint } from '../simulation/faults.ts';

/** How the helper responds for a node. */
export type HelperScenario =
  | 'CONFIGURES'
  /** Returns a different configuration on every call. */
  | 'CONFIGURES_DIFFERENTLY'
  /** Returns a configuration that leaves the node in provisioning mode. */
  | 'LOOPS'
  | 'DEFERS'
  | 'DEFERS_BRIEFLY'
  | 'DEFERS_LONG'
  | 'SHUTS_DOWN'
  | 'UPGRADES'
  | 'DOWNGRADES'
  | 'FAILS'
  | 'PRINTS_NOTHING'
  | 'HANGS';

/** An event that is triggered in the middle of a call. */
export type Incident =
  | 'NODE_CRASHES'
  | 'NODE_REBOOTS'
  | 'PROVISIONER_CRASHES'
  | 'PROVISIONER_RESTARTS'
  | 'DISCOVERY_CRASHES'
  | 'WATCHES_BREAK'
  | 'SECOND_STARTS'
  | 'PAUSES';

export type PlannedFault =
  | { readonly kind: 'LOSE_REQUEST' | 'LOSE_REPLY' | 'DUPLICATE' | 'HANG' | 'HANG_AFTER' }
  | { readonly kind: 'DELAY' | 'REPEAT_LATER'; readonly ms: number }
  | {
      readonly kind: 'DO';
      readonly when: 'ARRIVES' | 'DONE' | 'ANSWERED';
      readonly incident: Incident;
    };

/** `node` is the index of an identity. An identity has one machine, or two once it is cloned. */
export type Action =
  | { readonly do: 'BOOT' | 'REBOOT' | 'VANISH' | 'CLONE'; readonly node: number }
  | { readonly do: 'CRASH'; readonly node: number; readonly downMs: number; readonly keptShare: number }
  /** Injects the fault into the nth call from now at the fault point. */
  | {
      readonly do: 'FAULT';
      readonly node: number;
      readonly point: FaultPoint;
      readonly nth: number;
      readonly fault: PlannedFault;
    }
  | { readonly do: 'SET_HELPER'; readonly node: number; readonly scenario: HelperScenario }
  | { readonly do: 'CRASH_DISCOVERY' | 'CRASH_PROVISIONER' | 'RESTART_PROVISIONER'; readonly downMs: number }
  | { readonly do: 'START_SECOND' | 'STOP_SECOND' | 'CRASH_SECOND' | 'PAUSE' | 'RESUME' | 'BREAK_WATCHES' }
  | { readonly do: 'WAIT'; readonly ms: number };

/** Parameters that are fixed for one test case. */
export interface SiteParameters {
  /** The number of node identities. */
  readonly names: number;
  readonly workers: number;
  readonly queueLimit: number;
  /** The number of consecutive helper failures that opens the breaker. */
  readonly helperBreaker: number;
  readonly features: RunFeatures;
  /** Turns on node keys and certificates, as in a new site, if the features include `jwt`. */
  readonly enrols: boolean;
}

const noFeatures = { jwt: false, ed25519: false, pki: false, upgrades: false };
const signed = { ...noFeatures, jwt: true, ed25519: true };

export const siteParameters: fc.Arbitrary<SiteParameters> = fc.record({
  names: fc.integer({ min: 1, max: 6 }),
  workers: fc.integer({ min: 1, max: 3 }),
  queueLimit: fc.integer({ min: 1, max: 3 }),
  helperBreaker: fc.constantFrom(1, 2, 3, 20),
  features: fc.oneof(
    { weight: 3, arbitrary: fc.constant(noFeatures) },
    { weight: 6, arbitrary: fc.constant(signed) },
    { weight: 6, arbitrary: fc.constant({ ...signed, upgrades: true }) },
    // Rare, because generating each key takes about 100 ms.
    { weight: 1, arbitrary: fc.constant({ ...noFeatures, pki: true }) },
  ),
  enrols: fc.constantFrom(true, true, true, false),
});

const node = fc.nat({ max: 5 });

const faultPoints: readonly FaultPoint[] = [
  'Identify',
  'GetJwt',
  'GenerateEd25519Key',
  'GetInventory',
  'GenerateCsr',
  'PrepareCertificates',
  'UpdateRelease',
  'Shutdown',
  'GetRunStatus',
  'Report',
  'Signing',
];
/** Faults at these points are the most likely to expose bugs, so they are generated more often. */
const riskyPoints: readonly FaultPoint[] = [
  'GenerateEd25519Key',
  'GetRunStatus',
  'UpdateRelease',
  'Helper',
  'Report',
];
const commitPoints: readonly FaultPoint[] = ['Configure', 'Restart'];

const incident: fc.Arbitrary<Incident> = fc.constantFrom(
  'NODE_CRASHES',
  'NODE_REBOOTS',
  'PROVISIONER_CRASHES',
  'PROVISIONER_RESTARTS',
  'DISCOVERY_CRASHES',
  'WATCHES_BREAK',
  'SECOND_STARTS',
  'PAUSES',
);

const fault: fc.Arbitrary<PlannedFault> = fc.oneof(
  {
    weight: 5,
    arbitrary: fc.record({
      kind: fc.constantFrom(
        'LOSE_REQUEST' as const,
        'LOSE_REPLY' as const,
        'DUPLICATE' as const,
        'HANG' as const,
        'HANG_AFTER' as const,
      ),
    }),
  },
  {
    weight: 2,
    arbitrary: fc.record({
      kind: fc.constant('DELAY' as const),
      ms: fc.constantFrom(300, 1_900, 4_000, 9_900, 12_000, 45_000),
    }),
  },
  {
    weight: 2,
    arbitrary: fc.record({
      kind: fc.constant('REPEAT_LATER' as const),
      ms: fc.constantFrom(50, 150, 500, 20_000, 70_000),
    }),
  },
  {
    weight: 9,
    arbitrary: fc.record({
      kind: fc.constant('DO' as const),
      when: fc.constantFrom('ARRIVES' as const, 'DONE' as const, 'ANSWERED' as const),
      incident,
    }),
  },
);

const scenario: fc.Arbitrary<HelperScenario> = fc.oneof(
  { weight: 3, arbitrary: fc.constantFrom<HelperScenario>('CONFIGURES', 'CONFIGURES_DIFFERENTLY') },
  { weight: 3, arbitrary: fc.constantFrom<HelperScenario>('UPGRADES', 'DOWNGRADES') },
  { weight: 2, arbitrary: fc.constantFrom<HelperScenario>('DEFERS', 'DEFERS_BRIEFLY', 'DEFERS_LONG') },
  {
    weight: 3,
    arbitrary: fc.constantFrom<HelperScenario>('SHUTS_DOWN', 'LOOPS', 'FAILS', 'PRINTS_NOTHING', 'HANGS'),
  },
);

const downMs = fc.constantFrom(0, 500, 5_000, 45_000);

function kindOf<K extends Action['do']>(...kinds: readonly [K, ...K[]]): fc.Arbitrary<K> {
  return fc.constantFrom(...kinds);
}

export const action: fc.Arbitrary<Action> = fc.oneof(
  { weight: 12, arbitrary: fc.record({ do: kindOf('BOOT'), node }) },
  { weight: 3, arbitrary: fc.record({ do: kindOf('REBOOT', 'VANISH', 'CLONE'), node }) },
  {
    weight: 3,
    arbitrary: fc.record({
      do: kindOf('CRASH'),
      node,
      downMs,
      keptShare: fc.constantFrom(0, 0.5, 1),
    }),
  },
  {
    weight: 12,
    arbitrary: fc.record({
      do: kindOf('FAULT'),
      node,
      point: fc.oneof(...[faultPoints, riskyPoints, commitPoints].map((some) => fc.constantFrom(...some))),
      nth: fc.constantFrom(1, 1, 1, 2, 3),
      fault,
    }),
  },
  { weight: 4, arbitrary: fc.record({ do: kindOf('SET_HELPER'), node, scenario }) },
  {
    weight: 2,
    arbitrary: fc.record({
      do: kindOf('CRASH_DISCOVERY', 'CRASH_PROVISIONER', 'RESTART_PROVISIONER'),
      downMs,
    }),
  },
  {
    weight: 3,
    arbitrary: fc.record({
      do: kindOf('START_SECOND', 'STOP_SECOND', 'CRASH_SECOND', 'PAUSE', 'RESUME', 'BREAK_WATCHES'),
    }),
  },
  {
    weight: 20,
    arbitrary: fc.record({
      do: kindOf('WAIT'),
      ms: fc.oneof(
        { weight: 12, arbitrary: fc.integer({ min: 1, max: 3_000 }) },
        { weight: 12, arbitrary: fc.constantFrom(5_000, 11_000, 21_000) },
        { weight: 5, arbitrary: fc.constantFrom(61_000, 125_000) },
        { weight: 1, arbitrary: fc.constant(900_000) },
      ),
    }),
  },
);
