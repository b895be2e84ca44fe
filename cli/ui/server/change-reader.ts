// Reads changes and rollouts for their pages. A site with files has only rollouts.

import { LRUCache } from 'lru-cache';
import type { Change } from '../../../shared/gen/slipway/provisioner/v1/changes.ts';
import type { Rollout } from '../../../shared/gen/slipway/provisioner/v1/rollouts.ts';
import type { View } from '../../presentation/text/view.ts';
import type { ChangeDetails, ChangeRow } from '../protocol.ts';
import type { ProvisionerApi } from '../provisioner-api.ts';
import { changeDetails } from '../views/change.ts';
import { changeRow, subjectOf, subjectsOf } from '../views/changes.ts';
import { addResults, noResults, type ShownResults } from '../views/node-results.ts';

type Api = Pick<ProvisionerApi, 'resolveId' | 'getRollout' | 'listRollouts' | 'listChanges'>;

const cachedRollouts = 32;

export class ChangeReader {
  readonly #api: Api;
  /** A rollout's entries never change, so they are collected only once. */
  readonly #read = new LRUCache<string, { results: ShownResults; offset: number }>({ max: cachedRollouts });

  constructor(api: Api) {
    this.#api = api;
  }

  async list(view: View): Promise<ChangeRow[]> {
    const [{ rollouts }, changes] = await Promise.all([this.#api.listRollouts({}), this.#changes()]);
    return subjectsOf(rollouts, changes).map((subject) => changeRow(subject, view));
  }

  /** @param id any printed ID of a change, a rollout, a revision or a commit */
  async read(id: string, view: View): Promise<ChangeDetails> {
    const { change, rollout } = await this.#api.resolveId(id);
    const subject = rollout ? subjectOf(rollout, change) : { change };
    const results = rollout ? await this.#results(rollout) : noResults;
    const others = change?.undoes ? await this.#changes() : [];
    return changeDetails(subject, results, others, view);
  }

  async #changes(): Promise<Change[]> {
    return (await this.#api.listChanges())?.changes ?? [];
  }

  async #results({ id, entries: total }: Rollout): Promise<ShownResults> {
    let { results, offset } = this.#read.get(id) ?? { results: noResults, offset: 0 };
    while (offset < total) {
      const { entries } = await this.#api.getRollout({ id, offset });
      if (entries.length === 0) break;
      results = addResults(results, entries);
      offset += entries.length;
      this.#read.set(id, { results, offset });
    }
    return results;
  }
}
