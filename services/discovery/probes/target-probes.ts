// Probes static targets with limited concurrency, to find nodes whose agents cannot report.

import type { Semaphore } from '../../../shared/async/semaphore.ts';
import { messageOf } from '../../../shared/errors.ts';
import type { Cidr, Lookup } from '../../../shared/net/dial-policy.ts';
import { resolveDialable } from '../../../shared/net/dial-policy.ts';
import type { Refused } from '../model/announcement.ts';
import { defaultComponent } from '../model/node.ts';
import type { Answer, Prober } from '../model/prober.ts';
import type { Registry } from '../registry/registry.ts';

export interface TargetProbesOptions {
  readonly registry: Pick<Registry, 'submit' | 'removeProbedLease'>;
  readonly prober: Prober;
  readonly limiter: Semaphore;
  readonly nodeNetworks: readonly Cidr[];
  readonly lookup: Lookup;
  /** The lease of a probed node lasts three intervals. */
  readonly intervalMs: number;
  readonly signal: AbortSignal;
  /** Called for each failed probe. */
  readonly failed: (target: string, why: string) => void;
  /** Also called if the probe failed because the target's address may not be dialled. */
  readonly refused?: (target: string, why: string) => void;
  /** Called if the registry refuses the node that answered. */
  readonly unwanted?: (refusal: Refused, address: string, node: Answer) => void;
}

export class TargetProbes {
  readonly #options: TargetProbesOptions;
  /** Targets whose probe is queued or in flight. A target is never probed twice concurrently. */
  readonly #pending = new Set<string>();

  constructor(options: TargetProbesOptions) {
    this.#options = options;
  }

  /** Queues a probe of `host:port`. The result is submitted to the registry. */
  probe(target: string): void {
    const { limiter, signal, failed } = this.#options;
    if (this.#pending.has(target)) return;
    this.#pending.add(target);
    // The signal is not passed to the semaphore: adding a listener is O(n), and all probes share one signal.
    limiter
      .use(() => this.#probe(target))
      .catch((error: unknown) => {
        if (!signal.aborted) failed(target, messageOf(error));
      })
      .finally(() => this.#pending.delete(target));
  }

  /** The number of probes that are queued or in flight. */
  get pending(): number {
    return this.#pending.size;
  }

  async #probe(target: string): Promise<void> {
    const { prober, nodeNetworks, lookup, signal, failed } = this.#options;
    signal.throwIfAborted();
    const found = await resolveDialable(target, nodeNetworks, lookup);
    if (!found.ok) {
      failed(target, found.message);
      if (found.kind === 'REFUSED') this.#options.refused?.(target, found.message);
      return;
    }
    const result = await prober.identify(found.address, undefined, signal);
    if (result.kind === 'SILENT') failed(target, result.why);
    else this.#found(found.address, result);
  }

  #found(address: string, node: Answer): void {
    const { registry, intervalMs } = this.#options;
    const { identity, bootId, version, certificateSha256, nodeKey } = node;
    if (!node.provisioning) {
      registry.removeProbedLease(identity, node, address);
      return;
    }
    const outcome = registry.submit({
      source: 'PROBED',
      type: 'ALIVE',
      eventId: '',
      identity,
      bootId,
      component: defaultComponent,
      version,
      labels: {},
      sequence: 0n,
      digest: '',
      certificateSha256,
      nodeKey,
      address,
      origin: '',
      runId: undefined,
      configurationDigest: '',
      reply: { leaseMs: 3 * intervalMs, nextReportMs: intervalMs },
    });
    if (outcome.kind === 'REFUSED') this.#options.unwanted?.(outcome, address, node);
  }
}
