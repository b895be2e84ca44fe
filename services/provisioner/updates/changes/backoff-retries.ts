// Ends the backoff of a new machine that has failed or that the helper defers, once the profiles would give it other content.

import { LRUCache } from 'lru-cache';
import type { Identity } from '../../../../shared/model/identity.ts';
import type { RecordOf } from '../../model/node-record.ts';
import { lastFinishedRun } from '../../model/node-record.ts';
import type { Planner } from '../plan/planner.ts';

export interface BackoffRetriesOptions {
  readonly recordOf: RecordOf;
  readonly planner: () => Pick<Planner, 'firstConfiguration'>;
  readonly revision: () => string;
}

export class BackoffRetries {
  readonly #options: BackoffRetriesOptions;
  /** By machine: the revision that has last ended its backoff. A machine that fails for another cause must back off again. */
  readonly #retried = new LRUCache<Identity, string>({ max: 10_000 });

  constructor(options: BackoffRetriesOptions) {
    this.#options = options;
  }

  /** Returns true at most once for each revision. Never rejects. */
  async hasNewContent(identity: Identity): Promise<boolean> {
    const { recordOf, planner } = this.#options;
    const record = recordOf(identity);
    const revision = this.#options.revision();
    if (record === undefined || this.#retried.get(identity) === revision) return false;
    const isDeferred = lastFinishedRun(record)?.cause === 'HELPER_DEFERRED';
    if (!isDeferred && (!record.revision || record.revision === revision)) return false;
    // If the store fails, the backoff runs its course.
    const verdict = await planner()
      .firstConfiguration(record)
      .catch(() => undefined);
    if (verdict === undefined || verdict.result === 'UNCHANGED') return false;
    // The helper's deferral stands unless a profile is known to match.
    if (isDeferred && verdict.result === 'UNKNOWN') return false;
    this.#retried.set(identity, revision);
    return true;
  }
}
