// Fetches a configured node's facts and installation outside any run, and stores the facts for plans.

import { Semaphore } from '../../../../shared/async/semaphore.ts';
import { messageOf } from '../../../../shared/errors.ts';
import { type Identity, newRunId } from '../../../../shared/model/identity.ts';
import type { Installation } from '../../../../shared/model/installation.ts';
import { ThrottledWarning } from '../../../../shared/telemetry/throttled-warning.ts';
import { isTransient } from '../../cycle/run/retry/retry-policy.ts';
import { Session } from '../../cycle/run/session.ts';
import { supportOf } from '../../model/helper.ts';
import { type Dial, NodeCallError } from '../../model/node-agent.ts';
import type { SightedNode } from '../../model/node-event.ts';
import type { Runtime } from '../../model/runtime.ts';
import type { StoredDeliveries } from '../deliveries/deliveries.ts';

export interface InspectorOptions extends Pick<Runtime, 'clock' | 'log' | 'signal'> {
  readonly dial: Dial;
  readonly deliveries: Pick<StoredDeliveries, 'storeFacts'>;
  readonly identifyTimeoutMs: number;
  readonly rpcTimeoutMs: number;
}

const maxConcurrentInspections = 32;

export class Inspector {
  readonly #options: InspectorOptions;
  readonly #slots = new Semaphore(maxConcurrentInspections);
  readonly #inProgress = new Map<Identity, AbortController>();
  readonly #warning: ThrottledWarning;

  constructor(options: InspectorOptions) {
    this.#options = options;
    this.#warning = new ThrottledWarning(options.clock, (message) =>
      options.log.warn({ event: 'inspection_failed' }, message),
    );
    options.signal.addEventListener('abort', () => {
      for (const aborter of this.#inProgress.values()) aborter.abort();
    });
  }

  /**
   * Makes one attempt, and returns undefined if it fails or if one is in progress. If the node calls home without a
   * stream, the failed tunnel makes discovery hold the stream of its next check-in.
   */
  async inspect(node: SightedNode): Promise<Installation | undefined> {
    const { identity } = node;
    if (this.#inProgress.has(identity)) return undefined;
    const aborter = new AbortController();
    const { signal } = aborter;
    this.#inProgress.set(identity, aborter);
    try {
      return await this.#slots.use(() => this.#fetch(node, signal), signal);
    } catch (error) {
      if (!signal.aborted && !(error instanceof NodeCallError && isTransient(error.failure)))
        this.#warning.record(
          () => `cannot fetch the facts of ${identity}; its next check-in tries again: ${messageOf(error)}`,
        );
      return undefined;
    } finally {
      this.#inProgress.delete(identity);
    }
  }

  async #fetch(node: SightedNode, signal: AbortSignal): Promise<Installation | undefined> {
    const { dial, deliveries, identifyTimeoutMs, rpcTimeoutMs } = this.#options;
    const agent = dial(node);
    try {
      const found = await agent.identify({ timeoutMs: identifyTimeoutMs, signal });
      if (found.identity !== node.identity || found.enrolment !== 'bound' || !found.features.installation)
        return undefined;
      // An enrolled node needs no secret, and ignores the fence of an inspection.
      const caller = new Session(newRunId(), 0n, [], 'inspection').caller(found);
      const inventory = await agent.getInventory(caller, { timeoutMs: rpcTimeoutMs, signal });
      await deliveries.storeFacts(node.identity, inventory, supportOf(found));
      return inventory.installation;
    } finally {
      agent.close();
    }
  }
}
