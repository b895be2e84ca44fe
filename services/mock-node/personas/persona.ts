// Defines each persona's behaviour as data.

import type { Fault } from '../faults/fault.js';
import { delays } from './delays.js';
import { type Misbehaviour, misbehaviours } from './misbehaviour.js';

/** The order is used in messages and to break ties. */
export const personaNames = [
  'healthy',
  'slow',
  'dead',
  'flapping',
  'looping',
  'cloned',
  'lying',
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
