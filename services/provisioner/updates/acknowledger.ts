// Acknowledges check-ins to discovery once their effects are stored, so that the nodes stop repeating them. A lost
// acknowledgement needs no retry, because the node's next repeat causes another.

import type { Timer } from '../../../shared/async/clock.ts';
import { messageOf } from '../../../shared/errors.ts';
import type { Identity } from '../../../shared/model/identity.ts';
import type { Sightings } from '../cycle/sightings/sightings.ts';
import type { SightedNode } from '../model/node-event.ts';
import { installedRun, isOpen } from '../model/node-record.ts';
import type { RenewalSite } from '../model/renewal-cause.ts';
import type { Runtime } from '../model/runtime.ts';
import type { NodeRecords, RecordedEventSource } from '../state/records/node-records.ts';
import { nextRenewal } from './renewals/next-renewal.ts';

export interface AcknowledgerOptions extends Pick<Runtime, 'clock' | 'log' | 'signal'> {
  readonly records: Pick<NodeRecords, 'get' | 'flush' | 'writeError'>;
  readonly eventLog: Pick<RecordedEventSource, 'committed'>;
  readonly sightings: Pick<Sightings, 'acknowledge'>;
  /** Returns the nodes that were absent from a rollout. */
  readonly loadAbsent: () => Promise<ReadonlyMap<string, unknown>>;
  readonly renewalSite: () => RenewalSite;
  readonly owns: (identity: Identity) => boolean;
}

/** The records are normally written within this time, so a batch causes few additional writes. */
const lingerMs = 500;
const absentTtlMs = 5_000;

export class Acknowledger {
  readonly #options: AcknowledgerOptions;
  readonly #pending = new Map<Identity, SightedNode>();
  /** Stays set while a batch is in progress, so that a slow store has only one. */
  #timer: Timer | undefined;
  #absent: ReadonlyMap<string, unknown> = new Map();
  #absentLoadedAt = Number.NEGATIVE_INFINITY;

  constructor(options: AcknowledgerOptions) {
    this.#options = options;
    options.signal.addEventListener('abort', () => this.#timer?.cancel());
  }

  /** Call it when the node's record reflects its check-in. */
  add(node: SightedNode): void {
    if (node.unacknowledgedSequence === undefined) return;
    this.#pending.set(node.identity, node);
    this.#schedule();
  }

  #schedule(): void {
    if (this.#timer !== undefined || this.#options.signal.aborted || this.#pending.size === 0) return;
    this.#timer = this.#options.clock.setTimer(lingerMs, () => void this.#runBatch());
  }

  async #runBatch(): Promise<void> {
    const nodes = [...this.#pending.values()];
    this.#pending.clear();
    try {
      await this.#acknowledge(nodes);
    } catch (error) {
      // The stores log their own outages.
      this.#options.log.debug(
        { event: 'check_ins_not_acknowledged', why: messageOf(error) },
        'cannot acknowledge check-ins; the nodes repeat them',
      );
    }
    this.#timer = undefined;
    this.#schedule();
  }

  async #acknowledge(nodes: readonly SightedNode[]): Promise<void> {
    const { records, eventLog, sightings, owns } = this.#options;
    await this.#refreshAbsent();
    const settled = nodes.filter((node) => !this.#needsCheckIn(node));
    if (settled.length === 0 || this.#options.signal.aborted) return;
    await eventLog.committed();
    await records.flush();
    if (records.writeError !== undefined) return;
    // A member that loses a partition discards its unwritten records.
    sightings.acknowledge(settled.filter(({ identity }) => owns(identity)));
  }

  async #refreshAbsent(): Promise<void> {
    const { loadAbsent, clock } = this.#options;
    if (clock.monotonic() - this.#absentLoadedAt < absentTtlMs) return;
    this.#absent = await loadAbsent();
    this.#absentLoadedAt = clock.monotonic();
  }

  /** Returns true if some work starts, is retried or reaches the node only at a check-in. */
  #needsCheckIn({ identity, checkIn }: SightedNode): boolean {
    const { records, renewalSite, clock } = this.#options;
    const record = records.get(identity);
    if (checkIn === undefined || record?.state !== 'CONFIRMED') return true;
    if (installedRun(record) !== (checkIn.updateRunId ?? record.confirmed?.runId)) return true;
    const { installation } = record;
    if (installation === undefined || installation.awaitsInspection) return true;
    if (record.renewal?.state === 'FAILED') return true;
    // The rotation's next step usually follows, and needs another renewal.
    if (record.renewal?.cause === 'CA_ROTATED' && record.renewal.runId === checkIn.updateRunId) return true;
    if (isOpen(record.update) || isOpen(record.renewal) || this.#absent.has(identity)) return true;
    if (record.renewalFailures?.length || record.waitingRenewals?.length) return true;
    return (
      nextRenewal({ record, node: installation, checkIn, site: renewalSite(), now: clock.now() }) !==
      undefined
    );
  }
}
