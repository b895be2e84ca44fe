// Reads the demo's progress from the provisioner's metrics and decides when the demo is finished.

import type { Samples } from './launch/scrape.ts';

export interface Progress {
  readonly queued: number;
  readonly running: number;
  /** Nodes that were provisioned and have not confirmed yet. */
  readonly restarting: number;
  readonly confirmed: number;
  /** Names that are bound to a node key. */
  readonly bound: number;
  /** Nodes that were provisioned and did not confirm in time. */
  readonly missed: number;
  /** Nodes that were shut down at the helper's request. */
  readonly shutDown: number;
  readonly deferredRuns: number;
  readonly failedRuns: number;
  /** Failed runs by reason. */
  readonly reasons: ReadonlyMap<string, number>;
}

export const initialProgress: Progress = {
  queued: 0,
  running: 0,
  restarting: 0,
  confirmed: 0,
  bound: 0,
  missed: 0,
  shutDown: 0,
  deferredRuns: 0,
  failedRuns: 0,
  reasons: new Map(),
};

/** Extracts the counts from one scrape of the provisioner's metrics. */
export function readProgress(samples: Samples): Progress {
  const runs = 'slipway_provisioner_runs_total';
  const hosts = (state: string) => samples.sum('slipway_provisioner_hosts', { state });
  const outcome = (name: string) => samples.sum(runs, { outcome: name });
  const confirmed = samples.sum('slipway_provisioner_confirmed_total');
  const missed = samples.sum('slipway_provisioner_confirmations_missed_total');
  return {
    queued: hosts('QUEUED'),
    running: hosts('RUNNING'),
    restarting: Math.max(0, outcome('PROVISIONED') - confirmed - missed),
    confirmed,
    bound: samples.sum('slipway_provisioner_bindings'),
    missed,
    shutDown: outcome('SHUT_DOWN'),
    deferredRuns: outcome('DEFERRED'),
    failedRuns: outcome('FAILED'),
    reasons: samples.sumBy('reason', runs, { outcome: 'FAILED' }),
  };
}

/** Detects when no further progress can be expected. */
export class ProgressTracker {
  readonly #nodes: number;
  #confirmed = 0;
  /** The number of failed or deferred runs at the time of the last confirmation. */
  #unsuccessfulBefore = 0;

  constructor(nodes: number) {
    this.#nodes = nodes;
  }

  /**
   * Returns true if every node is confirmed, was shut down or missed its confirmation. Also returns true if the
   * remaining nodes have had two unsuccessful runs each since the last confirmation, as a third is unlikely to
   * help.
   */
  isFinished(progress: Progress): boolean {
    const { restarting, confirmed, missed, shutDown, failedRuns, deferredRuns } = progress;
    const unsuccessful = failedRuns + deferredRuns;
    if (confirmed > this.#confirmed) this.#unsuccessfulBefore = unsuccessful;
    this.#confirmed = confirmed;
    if (confirmed >= this.#nodes) return true;
    const remaining = Math.max(0, this.#nodes - confirmed - missed - shutDown);
    return restarting === 0 && unsuccessful - this.#unsuccessfulBefore >= 2 * remaining;
  }
}
