// LRU cache of the last helper input for each node, which dry runs replay. Entries outlive their hosts, so that a
// helper can be debugged against a node that was already released.

import { LRUCache } from 'lru-cache';
import type { Identity } from '../../../../shared/model/identity.ts';
import type { Helper, HelperInput } from '../../model/helper.ts';

export interface LastInputsLimits {
  readonly entries: number;
  /** The total size in characters. */
  readonly size: number;
}

const lastInputsLimits: LastInputsLimits = { entries: 1_000, size: 16 << 20 };

export class LastInputs {
  readonly #inputs: LRUCache<Identity, HelperInput>;

  constructor(limits: LastInputsLimits = lastInputsLimits) {
    this.#inputs = new LRUCache({ max: limits.entries, maxSize: limits.size, sizeCalculation: sizeOf });
  }

  /** Returns the last input for a node, or undefined if it is not cached. */
  of(identity: Identity): HelperInput | undefined {
    return this.#inputs.peek(identity);
  }

  /** Wraps a helper so that each input is cached. */
  recording(helper: Helper): Helper {
    return {
      ask: (input, signal, options) => {
        this.#inputs.set(input.identity, input);
        return helper.ask(input, signal, options);
      },
    };
  }
}

/** Estimates the size from the fields whose length the node controls. */
function sizeOf({ identity, inventory, csr, claimsJson = '' }: HelperInput): number {
  const { factsJson, machinesJson, agents, classes, collectives, dataPlugins } = inventory;
  const texts = [identity, factsJson, machinesJson, claimsJson, csr?.csrPem ?? '', csr?.publicKeyPem ?? ''];
  const lists = [agents, classes, collectives, dataPlugins];
  return [...texts, ...lists.flat()].reduce((sum, { length }) => sum + length + 16, 0);
}
