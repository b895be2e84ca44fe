// Reads rollouts for their pages. A rollout's entries never change, so each is fetched only once.

import { LRUCache } from 'lru-cache';
import { Rollout, RolloutResult } from '../../../shared/gen/slipway/provisioner/v1/rollouts.js';
import { resultOf } from '../../presentation/describe/rollouts.js';
import type { View } from '../../presentation/text/view.js';
import type { RolloutDetails } from '../protocol.js';
import type { ProvisionerApi } from '../provisioner-api.js';
import { rolloutDetails, type ShownResults } from '../views/rollouts.js';
import { ifStored, readChange } from './change-queries.js';

const limits = { rollouts: 32, failures: 200, latest: 50 };
const failedResults: readonly RolloutResult[] = [RolloutResult.FAILED, RolloutResult.UNFINISHED];

export class RolloutReader {
  readonly #api: Pick<ProvisionerApi, 'getRollout' | 'getChange'>;
  readonly #read = new LRUCache<string, ShownResults & { readonly offset: number }>({ max: limits.rollouts });

  constructor(api: Pick<ProvisionerApi, 'getRollout' | 'getChange'>) {
    this.#api = api;
  }

  async read(id: string, view: View): Promise<RolloutDetails> {
    let shown = this.#read.get(id) ?? { offset: 0, failures: [], absent: [], latest: [] };
    for (;;) {
      const { rollout = Rollout.create(), entries } = await this.#api.getRollout({
        id,
        offset: shown.offset,
      });
      const nodes = entries.flatMap(({ node }) => node ?? []);
      // A later entry replaces that of an absent node.
      const newest = new Map([...shown.absent, ...nodes].map((node) => [node.identity, node]));
      const failures = nodes.filter(
        (node) => failedResults.includes(node.result) && resultOf(node) !== 'absent',
      );
      const others = nodes.filter(({ result }) => !failedResults.includes(result));
      shown = {
        offset: shown.offset + entries.length,
        failures: [...shown.failures, ...failures].slice(0, limits.failures),
        absent: [...newest.values()].filter((node) => resultOf(node) === 'absent'),
        latest: [...shown.latest, ...others].slice(-limits.latest),
      };
      this.#read.set(id, shown);
      if (entries.length > 0 && shown.offset < rollout.entries) continue;
      const change = rollout.change ? await ifStored(readChange(this.#api, rollout.change, view)) : null;
      return { ...rolloutDetails(rollout, shown, view), change };
    }
  }
}
