// Assigns personas to the nodes of a swarm by weight, and spreads them evenly. The result is deterministic,
// so tests can recompute it.
//
// Each clone counts as one node, so a swarm has one identity fewer than nodes for each pair of clones.

import type { Identity } from '../../../shared/model/identity.ts';
import { identityOf } from '../swarm/names.ts';
import { type Persona, type PersonaName, personaNames, personaOf } from './persona.ts';

/** The relative share of each persona. A missing weight is 0. */
export type PersonaWeights = Readonly<Partial<Record<PersonaName, number>>>;

export interface AssignedPersona {
  readonly persona: Persona;
  /** The machine's unique name. */
  readonly machine: string;
  /** The identity that the node uses. The second clone of a pair uses the first one's. */
  readonly identity: Identity;
}

/** The personas cannot be assigned as requested. */
class PersonasError extends Error {
  override readonly name = 'PersonasError';
}

/**
 * Returns the persona of each node, by index.
 *
 * @param count the number of nodes
 * @param base the swarm's base name; the number and persona are appended to its first label
 * @throws PersonasError if a name is invalid or a clone would have no partner
 */
export function personasOf(
  count: number,
  weights: PersonaWeights,
  base = 'node.swarm.local',
): AssignedPersona[] {
  const assigned: AssignedPersona[] = [];
  let partner: Identity | undefined;
  for (const [index, { name, ordinal }] of spread(countsOf(count, weights)).entries()) {
    const persona = personaOf(name, ordinal);
    const machine = identityOf(base, index, name);
    if (machine === undefined) throw new PersonasError(`${base} is not a valid swarm name, or is too long`);
    const isSecond = name === 'cloned' && ordinal % 2 === 1;
    const identity = isSecond && partner !== undefined ? partner : machine;
    if (name === 'cloned') partner = machine;
    assigned.push({ persona, machine, identity });
  }
  return assigned;
}

/**
 * Splits `count` nodes by weight, using the largest remainder method. Keeps the number of clones even by
 * giving an odd one to the persona that is furthest below its share.
 *
 * @throws PersonasError if no weight is above 0, or if `count` is odd and only clones have a weight
 */
export function countsOf(count: number, weights: PersonaWeights): Record<PersonaName, number> {
  const sum = personaNames.reduce((total, name) => total + (weights[name] ?? 0), 0);
  if (!(sum > 0)) throw new PersonasError('no weight is above 0');
  const shares = personaNames.map((name) => ({ name, share: (count * (weights[name] ?? 0)) / sum }));
  const counts = {} as Record<PersonaName, number>;
  for (const { name, share } of shares) counts[name] = Math.floor(share);
  const remaining = () => count - personaNames.reduce((total, name) => total + counts[name], 0);
  const addToLargestDeficit = (among: typeof shares) => {
    const [first, ...others] = among.filter(({ share }) => share > 0);
    if (first === undefined) return false;
    const deficit = ({ name, share }: (typeof shares)[number]) => share - counts[name];
    const { name } = others.reduce(
      (largest, each) => (deficit(each) > deficit(largest) ? each : largest),
      first,
    );
    counts[name]++;
    return true;
  };
  while (remaining() > 0) addToLargestDeficit(shares);
  if (counts.cloned % 2 === 1) {
    counts.cloned--;
    if (!addToLargestDeficit(shares.filter(({ name }) => name !== 'cloned'))) {
      throw new PersonasError(
        'clones come in pairs: if all nodes are clones, the number of nodes must be even',
      );
    }
  }
  return counts;
}

interface Slot {
  readonly name: PersonaName;
  readonly ordinal: number;
}

/**
 * Interleaves the personas: divides the swarm into equal intervals for each, and puts one node in the middle
 * of each interval.
 */
function spread(counts: Readonly<Record<PersonaName, number>>): Slot[] {
  const slots: (Slot & { readonly at: number })[] = [];
  for (const name of personaNames) {
    for (let ordinal = 0; ordinal < counts[name]; ordinal++) {
      slots.push({ name, ordinal, at: (2 * ordinal + 1) / (2 * counts[name]) });
    }
  }
  // The sort is stable, so the order of personaNames breaks ties.
  return slots.sort((one, other) => one.at - other.at);
}
