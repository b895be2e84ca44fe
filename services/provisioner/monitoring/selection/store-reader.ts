// Reads node records from the store, and asks their owners to confirm that those records are current.

import { sleep } from '../../../../shared/async/clock.ts';
import {
  type Coverage,
  coverageOf,
  movingNodes,
  peerTimeoutMs,
  retries,
  type SurveyPeers,
} from './coverage.ts';
import { type OwnNodesOptions, surveyWrites } from './own-nodes.ts';

export interface StoreReaderOptions extends Pick<OwnNodesOptions, 'records' | 'clock'> {
  readonly surveyPeers?: SurveyPeers | undefined;
}

/** Describes a result whose stored records may be out of date. */
export interface Staleness {
  readonly why: string;
  /** The partitions whose records are known to be current. */
  readonly currentPartitions: ReadonlySet<number>;
}

/** Covers most handovers of partitions, and is shorter than the deadline of a command's lookups. */
const maxHandoverWaitMs = 1_000;

export class StoreReader {
  readonly #options: StoreReaderOptions;
  /** True from the report of a failed write until the owners of all partitions report none. */
  #hasFailedWrite = false;

  constructor(options: StoreReaderOptions) {
    this.#options = options;
  }

  /**
   * Returns the stored result, or undefined to make the caller ask the owners instead.
   *
   * @param completeness receives the `staleness` of an unconfirmed result. Without it, the result can lack delayed writes.
   * @throws the error of `read`
   */
  async read<T>(read: () => Promise<T>, completeness?: { staleness?: Staleness }): Promise<T | undefined> {
    const { clock } = this.#options;
    const endsAt = clock.monotonic() + maxHandoverWaitMs;
    for (;;) {
      const { result, surveys, gaps } = await this.#readAndSurvey(read);
      const hasFailedWrite = surveys.some(({ writes }) => writes === 'FAILING');
      if (hasFailedWrite || gaps.length === 0) this.#hasFailedWrite = hasFailedWrite;
      if (this.#hasFailedWrite) return undefined;
      if (completeness === undefined) return result;
      const current = surveys.filter(({ writes }) => writes === 'CURRENT');
      const [gap] = gaps;
      if (gap === undefined) return current.length === surveys.length ? result : undefined;
      if (gap !== movingNodes || clock.monotonic() >= endsAt) {
        const currentPartitions = new Set(current.flatMap(({ partitions }) => partitions));
        completeness.staleness = { why: gap.message, currentPartitions };
        return result;
      }
      await sleep(clock, retries.intervalMs);
    }
  }

  async #readAndSurvey<T>(read: () => Promise<T>): Promise<Coverage & { readonly result: T }> {
    const [result, peers] = await Promise.all([read(), this.#surveyPeerWrites()]);
    return { result, ...coverageOf(surveyWrites(this.#options.records), peers) };
  }

  async #surveyPeerWrites(): ReturnType<SurveyPeers> {
    // A query with no conditions only asks each member about its writes.
    const query = { selection: {}, conditions: [] };
    return (await this.#options.surveyPeers?.(query, peerTimeoutMs.partial)) ?? [];
  }
}
