// Reads node records from the store. A stored record counts as current only if its owner reports that its writes keep up.

import { sleep } from '../../../shared/async/clock.js';
import {
  type Coverage,
  coverageOf,
  movingNodes,
  peerTimeoutMs,
  retries,
  type SurveyPeers,
} from './coverage.js';
import { type OwnNodesOptions, surveyWrites } from './own-nodes.js';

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
   * Returns undefined if the caller must ask the owners instead.
   *
   * @param completeness gets `staleness` unless the result is current. Without it, the result can lack delayed writes.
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
      const current = surveys.filter(({ writes }) => writes === undefined);
      const keepsUp = current.length === surveys.length;
      if (gaps.length === 0) return keepsUp ? result : undefined;
      // A member before 0.6.0 cannot be asked about its writes.
      const gap = gaps.find(({ isTooOld }) => !isTooOld || !keepsUp);
      if (gap === undefined) return result;
      if (gap !== movingNodes || clock.monotonic() >= endsAt) {
        const currentPartitions = new Set(current.flatMap(({ partitions }) => partitions));
        completeness.staleness = { why: gap.message, currentPartitions };
        return result;
      }
      await sleep(clock, retries.intervalMs);
    }
  }

  async #readAndSurvey<T>(read: () => Promise<T>): Promise<Coverage & { readonly result: T }> {
    const { records, surveyPeers } = this.#options;
    // A query with no conditions only asks each member about its writes.
    const [result, peers] = await Promise.all([
      read(),
      surveyPeers?.({ selection: {}, conditions: [] }, peerTimeoutMs.partial),
    ]);
    return { result, ...coverageOf(surveyWrites(records), peers) };
  }
}
