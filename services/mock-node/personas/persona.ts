// Defines each persona's behaviour as data.

import type { Fault } from '../faults/fault.ts';
import { delays } from './delays.ts';
import { type Misbehaviour, misbehaviours } from './misbehaviour.ts';

/** The order is used in messages and to break ties. */
export const personaNames = [
  /** Behaves normally, and is confirmed. */
  'healthy',
  /** Delays each call by 0.2 to 3 s, and Identify by up to 1.5 s. It is confirmed, on a busy machine possibly after `UNREACHABLE`. */
  'slow',
  /** Reports, but resets or ignores every connection. Its runs fail with `UNREACHABLE`. */
  'dead',
  /** Crashes every 5 s on average until it is configured. It is confirmed, possibly after failed or superseded runs. */
  'flapping',
  /**
   * Stays in provisioning mode. It rejects Restart, which gives PROVISIONING_ENABLED, or returns after it, which gives a
   * missed confirmation. A loop backoff follows.
   */
  'looping',
  /**
   * Two machines share one identity. The first is confirmed, and a conflict is logged. The second runs when the first stops
   * reporting or responding, or after discovery restarts. With a node key, it is refused with KEY_MISMATCH once the first
   * has enrolled.
   */
  'cloned',
  /** Misbehaves in the way of its variant, and is never confirmed. */
  'lying',
  /** Starts at version 0.0.1-old, and always supports upgrades. It is upgraded if the site requests that, and then confirmed. */
  'ageing',
] as const;

export type PersonaName = (typeof personaNames)[number];

/** How a node handles a connection: serves it, resets it immediately, or accepts it and never responds. */
export type ConnectionHandling = 'SERVED' | 'RESET' | 'SILENT';

/**
 * How a node treats the provisioning setting.
 * - AS_CONFIGURED: honours it.
 * - REFUSES: always commits it as enabled, so Restart is refused.
 * - COMES_BACK: accepts Restart, but starts in provisioning mode again.
 */
export type ProvisioningMode = 'AS_CONFIGURED' | 'REFUSES' | 'COMES_BACK';

export interface Persona {
  readonly name: PersonaName;
  /** The variant, if the persona has several. Otherwise empty. */
  readonly kind: string;
  /** The node's initial version. If undefined, the swarm's setting applies. */
  readonly release: string | undefined;
  /** If undefined, the swarm's setting applies. */
  readonly upgradable: boolean | undefined;
  readonly connections: ConnectionHandling;
  /** The mean time until a boot in provisioning mode crashes. If undefined, the node never crashes. */
  readonly meanTimeToCrashMs: number | undefined;
  readonly provisioningMode: ProvisioningMode;
  /** Faults for this node only, in addition to the configured ones. */
  readonly faults: readonly Fault[];
  readonly misbehaviour: Misbehaviour | undefined;
}

/** Older than any release of this program. */
const oldRelease = '0.0.1-old';

const meanTimeToCrashMs = 5_000;

const healthy: Persona = {
  name: 'healthy',
  kind: '',
  release: undefined,
  upgradable: undefined,
  connections: 'SERVED',
  meanTimeToCrashMs: undefined,
  provisioningMode: 'AS_CONFIGURED',
  faults: [],
  misbehaviour: undefined,
};

type Kind = Partial<Omit<Persona, 'name'>>;

/** The variants of each persona, which are assigned round-robin. */
const kinds: Readonly<Record<PersonaName, readonly [Kind, ...Kind[]]>> = {
  healthy: [{}],
  slow: [{ faults: delays }],
  dead: [
    { kind: 'refusing', connections: 'RESET' },
    { kind: 'silent', connections: 'SILENT' },
  ],
  flapping: [{ meanTimeToCrashMs }],
  looping: [
    { kind: 'refusing', provisioningMode: 'REFUSES' },
    { kind: 'returning', provisioningMode: 'COMES_BACK' },
  ],
  cloned: [{}],
  lying: [kindOf(misbehaviours[0]), ...misbehaviours.slice(1).map(kindOf)],
  ageing: [{ release: oldRelease, upgradable: true }],
};

/** @param ordinal the node's zero-based position among the nodes with this persona */
export function personaOf(name: PersonaName, ordinal: number): Persona {
  const [first, ...others] = kinds[name];
  const kind = [first, ...others][ordinal % (others.length + 1)] ?? first;
  return { ...healthy, ...kind, name };
}

/**
 * Uses COMES_BACK, because a lying node that crashed would otherwise start configured and escape detection.
 */
function kindOf(misbehaviour: Misbehaviour): Kind {
  return {
    kind: misbehaviour.kind,
    misbehaviour,
    faults: misbehaviour.faults,
    provisioningMode: 'COMES_BACK',
  };
}
