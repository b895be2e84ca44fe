// Looks up runs of previous provisioner processes in the event log.

import type { Identity, RunId } from '../../../../shared/model/identity.js';
import type { PastRun } from '../../model/past-run.js';
import { StoreError } from '../../store/log-store.js';
import { RecordError } from '../../store/record.js';
import type { EventStore } from './event-store.js';

/** How many of a node's latest events a lookup scans. */
const maxScanned = 200;

export class PastRuns {
  readonly #log: Pick<EventStore, 'newest'>;

  constructor(log: Pick<EventStore, 'newest'>) {
    this.#log = log;
  }

  /** Returns undefined if the log has no result for the run, or cannot be read. */
  find(identity: Identity, runId: RunId): Promise<PastRun | undefined> {
    return unlessUnreadable(() => this.#find(identity, runId));
  }

  /**
   * Returns true if the log has this run for this node, the run may have delivered a configuration, and
   * neither a confirmation nor an activation failure is recorded for it.
   */
  async isUnsettled(identity: Identity, runId: RunId): Promise<boolean> {
    return (await unlessUnreadable(() => this.#isUnsettled(identity, runId))) ?? false;
  }

  async #isUnsettled(identity: Identity, runId: RunId): Promise<boolean> {
    for (const { header } of await this.#log.newest(identity, maxScanned)) {
      if (header.runId !== runId) continue;
      if (header.type === 'NODE_CONFIRMED' || header.type === 'ACTIVATION_FAILED') return false;
      if (header.type === 'RUN_FINISHED' && !header.configurationDigest) return false;
      // A result can precede RUN_FINISHED, so only the run's first event proves that there is none.
      if (header.type === 'RUN_STARTED') return true;
    }
    return false;
  }

  async #find(identity: Identity, runId: RunId): Promise<PastRun | undefined> {
    let ended: PastRun | undefined;
    for (const { at, header } of await this.#log.newest(identity, maxScanned)) {
      if (header.runId !== runId) continue;
      if (header.type === 'NODE_CONFIRMED') return { confirmed: true };
      if (header.type === 'RUN_FINISHED') {
        const { configurationDigest = '' } = header;
        ended = { confirmed: false, endedAt: at, configurationDigest };
      }
      if (header.type === 'RUN_STARTED') break;
    }
    return ended;
  }
}

async function unlessUnreadable<T>(read: () => Promise<T>): Promise<T | undefined> {
  try {
    return await read();
  } catch (error) {
    if (error instanceof StoreError || error instanceof RecordError) return undefined;
    throw error;
  }
}
