// What the helper was last asked about each of the last nodes, so that it can be asked again without them. It outlives
// the host: whoever mends a helper wants to know about a node that was released or backs off. Bounded in number and size.

import { LRUCache } from 'lru-cache';
import type { Identity } from '../../../../shared/model/identity.js';
import type { Helper, HelperInput } from '../../model/helper.js';

export interface LastInputsLimits {
  readonly entries: number;
  /** Characters, altogether. */
  readonly size: number;
}

const lastInputsLimits: LastInputsLimits = { entries: 1_000, size: 16 << 20 };

/** Remembers by watching the helper that runs ask. */
export class LastInputs {
  readonly #inputs: LRUCache<Identity, HelperInput>;

  constructor(limits: LastInputsLimits = lastInputsLimits) {
    this.#inputs = new LRUCache({ max: limits.entries, maxSize: limits.size, sizeCalculation: sizeOf });
  }

  /** @returns what the helper was last asked about a node; undefined where that is not known, or not any more */
  of(identity: Identity): HelperInput | undefined {
    return this.#inputs.peek(identity);
  }

  /** @returns the helper, of which each question is remembered */
  recording(helper: Helper): Helper {
    return {
      ask: (input, signal, options) => {
        this.#inputs.set(input.identity, input);
        return helper.ask(input, signal, options);
      },
    };
  }
}

/** Of the texts that a node can make as long as it likes. */
function sizeOf({ identity, inventory, csr, claimsJson = '' }: HelperInput): number {
  const { factsJson, machinesJson, agents, classes, collectives, dataPlugins } = inventory;
  const texts = [identity, factsJson, machinesJson, claimsJson, csr?.csrPem ?? '', csr?.publicKeyPem ?? ''];
  const lists = [agents, classes, collectives, dataPlugins];
  return [...texts, ...lists.flat()].reduce((sum, { length }) => sum + length + 16, 0);
}
