// Counts a node's fallback to its previous agent against a running rollout in which the node had succeeded.

import { LRUCache } from 'lru-cache';
import { Semaphore } from '../../../../shared/async/semaphore.ts';
import { messageOf } from '../../../../shared/errors.ts';
import type { ActivationFailure } from '../../../../shared/model/activation-failure.ts';
import type { Logger } from '../../../../shared/telemetry/logger.ts';
import type { RecordedUpdate } from '../../model/node-record.ts';
import { failed, operations } from './operations.ts';
import { isActive, type NodeResult, type Rollout } from './rollout.ts';
import type { RolloutStore } from './rollout-store.ts';
import { withLateFailure } from './transitions.ts';

type UpdateOrigin = Pick<RecordedUpdate, 'runId' | 'rollout'>;

export class LateFailures {
  readonly #store: RolloutStore;
  readonly #log: Pick<Logger, 'warn'>;
  readonly #mutex = new Semaphore(1);
  /** Each check-in repeats a fallback, so those that are counted or queued are skipped. */
  readonly #handled = new LRUCache<string, true>({ maxSize: 100_000, sizeCalculation: () => 1 });

  constructor(store: RolloutStore, log: Pick<Logger, 'warn'>) {
    this.#store = store;
    this.#log = log;
  }

  /** Only the node's owner may call it. It is idempotent, and never rejects. */
  async count(identity: string, failure: ActivationFailure, lastUpdate?: UpdateOrigin): Promise<void> {
    const key = `${identity} ${failure.runId}`;
    if (this.#handled.has(key)) return;
    this.#handled.set(key, true);
    try {
      if (!(await this.#mutex.use(() => this.#count(identity, failure, lastUpdate))))
        this.#handled.delete(key);
    } catch (error) {
      this.#handled.delete(key);
      this.#log.warn(
        { event: 'fallback_not_counted', identity, error: messageOf(error) },
        "cannot count a fallback against its rollout; the node's next check-in tries again",
      );
    }
  }

  /** Returns false if a rollout is working on the node, and may be about to store its success. */
  async #count(
    identity: string,
    { runId, message }: ActivationFailure,
    lastUpdate: UpdateOrigin | undefined,
  ): Promise<boolean> {
    const held = await this.#store.claimOf(identity);
    const running = (await this.#store.list()).filter(isActive);
    // The IDs of runs and rollouts sort by time.
    const candidates = running.filter(({ id, operation }) =>
      lastUpdate?.runId === runId ? id === lastUpdate.rollout : id < runId && operations[operation].needsRuns,
    );
    const result = failed('ACTIVATION_FAILED', message);
    for (const rollout of candidates) {
      if ((await this.#lastResult(rollout, identity)) !== 'SUCCEEDED') continue;
      await this.#store.change(rollout.id, (it) =>
        isActive(it) ? withLateFailure(it, identity, result) : it,
      );
    }
    return !candidates.some(({ id }) => id === held?.claim.rollout);
  }

  async #lastResult(rollout: Rollout, identity: string): Promise<NodeResult['result'] | undefined> {
    if ((await this.#store.fingerprintOf(rollout, identity)) === undefined) return undefined;
    for await (const node of this.#store.latestResults(rollout))
      if (node.identity === identity) return node.result;
    return undefined;
  }
}
