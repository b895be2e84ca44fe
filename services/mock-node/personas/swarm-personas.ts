// Looks up each node's persona and provides its behaviour to the listeners and the node.

import type { Agent, ServedAgent } from '../../../shared/agent/core/agent.ts';
import type { Files } from '../../../shared/agent/state/files.ts';
import type { Random } from '../../../shared/async/random.ts';
import { ActiveFaults } from '../faults/active-faults.ts';
import type { Effect, FaultedRpc } from '../faults/fault.ts';
import type { AssignedPersona } from './assignment.ts';
import { withProvisioningForced } from './force-provisioning.ts';
import { type ConnectionHandling, type PersonaName, personaNames } from './persona.ts';
import { withPersona } from './persona-agent.ts';

/** A persona's overrides for a node. An undefined field uses the swarm's setting. */
export interface Behaviour {
  readonly release: string | undefined;
  readonly upgradable: boolean | undefined;
  /** The mean time to a crash. If undefined, the node never crashes. */
  readonly meanTimeToCrashMs: number | undefined;
  readonly decorate: (agent: Agent) => ServedAgent;
  /** Wraps the node's file system. */
  readonly wrapFiles: (files: Files) => Files;
}

export class SwarmPersonas {
  readonly #assigned: readonly AssignedPersona[];
  readonly #faults = new Map<number, ActiveFaults>();

  /** @param assigned undefined if all nodes are healthy */
  constructor(assigned: readonly AssignedPersona[] | undefined, random: Random) {
    this.#assigned = assigned ?? [];
    for (const [index, { persona }] of this.#assigned.entries()) {
      if (persona.faults.length > 0) this.#faults.set(index, new ActiveFaults({ random }, persona.faults));
    }
  }

  /** Returns a node's persona, or undefined without --personas. */
  personaOf(index: number): AssignedPersona | undefined {
    return this.#assigned[index];
  }

  /** The number of nodes with each persona. Undefined without --personas. */
  get counts(): Readonly<Record<PersonaName, number>> | undefined {
    if (this.#assigned.length === 0) return undefined;
    const counts = Object.fromEntries(personaNames.map((name) => [name, 0])) as Record<PersonaName, number>;
    for (const { persona } of this.#assigned) counts[persona.name]++;
    return counts;
  }

  /** Returns how the node handles connections. */
  connectionHandlingOf(index: number): ConnectionHandling {
    return this.#assigned[index]?.persona.connections ?? 'SERVED';
  }

  /** Returns the effects of the persona's own faults. Must be called exactly once per call. */
  selectEffects(index: number, rpc: FaultedRpc): readonly Effect[] {
    return this.#faults.get(index)?.select('', rpc) ?? [];
  }

  behaviourOf(index: number): Behaviour {
    const persona = this.#assigned[index]?.persona;
    if (persona === undefined) return defaultBehaviour;
    const { release, upgradable, meanTimeToCrashMs, provisioningMode } = persona;
    return {
      release,
      upgradable,
      meanTimeToCrashMs,
      decorate: (agent) => withPersona(agent, persona),
      wrapFiles: provisioningMode === 'COMES_BACK' ? withProvisioningForced : defaultBehaviour.wrapFiles,
    };
  }
}

const defaultBehaviour: Behaviour = {
  release: undefined,
  upgradable: undefined,
  meanTimeToCrashMs: undefined,
  decorate: (agent) => agent,
  wrapFiles: (files) => files,
};
