// Keeps the assessment in each record current, so that lists and metrics need no plan. When the site changes, a scan finds
// the nodes whose inputs differ, and only those are evaluated.

import { setImmediate } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { type Clock, type Timer, waitAtMost } from '../../../../shared/async/clock.js';
import { messageOf } from '../../../../shared/errors.js';
import type { Identity } from '../../../../shared/model/identity.js';
import type { Logger } from '../../../../shared/telemetry/logger.js';
import { ThrottledWarning } from '../../../../shared/telemetry/throttled-warning.js';
import type { ProfileReads } from '../../configuration/profiles/profile-set.js';
import type { NodeRecords } from '../../history/records/node-records.js';
import { storableText } from '../../history/records/storable-text.js';
import type { ProvisioningEvent } from '../../model/event.js';
import { type Assessment, isUpToDate, type NodeRecord } from '../../model/node-record.js';
import type { Basis, BasisSource } from '../plan/basis.js';
import type { Evaluator } from '../plan/evaluator.js';

export interface AssessorOptions {
  readonly records: Pick<NodeRecords, 'get' | 'update' | 'annotate' | 'all'>;
  readonly evaluator: Pick<Evaluator, 'assess'>;
  readonly basis: Pick<BasisSource, 'current'>;
  readonly pollIntervalMs?: number | undefined;
  readonly clock: Clock;
  readonly log: Pick<Logger, 'warn'>;
}

const maxMessageLength = 200;
/** A pass over a large fleet takes longer than a caller can wait. */
const maxSettleMs = 2_000;
/** A view that follows a change must not report stale nodes as WELL. This covers the scan of about 20,000 nodes. */
const maxScanWaitMs = 250;
/** After a scan, views wait for at most this many evaluations. A longer queue would not finish in time. */
const smallChange = { maxNodes: 100, maxWaitMs: 500 };
const scanSliceMs = 5;

export class Assessor {
  readonly #options: AssessorOptions;
  /** The nodes that have just reported a change. They do not wait behind the stale ones. */
  readonly #changed = new Set<Identity>();
  /** The nodes that a scan has found. Each keeps its place in this queue, however often the site changes. */
  readonly #stale = new Set<Identity>();
  readonly #closed = new AbortController();
  readonly #warning: ThrottledWarning;
  /** A basis needs the digest key, which must not be created in a store that has no use for it. */
  #hasNodes = false;
  #scannedWith: Basis | undefined;
  #scanning: Promise<void> | undefined;
  #working: Promise<void> | undefined;
  #timer: Timer | undefined;
  /** Monotonic milliseconds. All views share it, so that a store that hangs does not delay each of them. */
  #viewDeadline = Number.NEGATIVE_INFINITY;

  constructor(options: AssessorOptions) {
    this.#options = options;
    this.#warning = new ThrottledWarning(options.clock, (message) =>
      options.log.warn({ event: 'assessment_failed' }, message),
    );
  }

  /** Polls for changes of the site until it is closed. */
  start(): void {
    const { clock, pollIntervalMs = 1_000 } = this.#options;
    this.#timer = clock.setTimer(pollIntervalMs, () => {
      this.start();
      void this.scan();
      void this.#work();
    });
  }

  enqueue(identity: Identity): void {
    this.#hasNodes = true;
    this.#changed.add(identity);
    void this.#work();
  }

  /** Assesses a node again when its update fails, because the operator may already have fixed the profile. */
  publish(event: ProvisioningEvent): void {
    const hasFailed =
      event.type === 'UPDATE_FAILED' || (event.type === 'UPDATE_FINISHED' && event.state === 'FAILED');
    if (hasFailed && !event.renewal) this.enqueue(event.identity);
  }

  /** Returns true if the node awaits an assessment, or if this copy of its record predates the result. */
  isStale({ identity, assessment }: NodeRecord): boolean {
    if (this.#stale.has(identity)) return true;
    const own = this.#options.records.get(identity);
    return own !== undefined && own.assessment?.condition !== assessment?.condition;
  }

  /** Resolves when {@link isStale} reflects the site's current state. It does nothing before the start. Never rejects. */
  async scan(): Promise<void> {
    if (this.#timer === undefined || !this.#hasNodes) return;
    this.#scanning ??= this.#scanUntilCurrent()
      .catch((error: unknown) => this.#warn('the nodes', error))
      .finally(() => {
        this.#scanning = undefined;
      });
    await this.#scanning;
  }

  /**
   * Waits briefly for the scan and for the evaluations of a small change, so that a view does not show unaffected nodes
   * as BEING_CHECKED. Never rejects.
   */
  async prepareView(): Promise<void> {
    const { clock } = this.#options;
    await waitAtMost(clock, maxScanWaitMs, this.scan());
    if (this.#working === undefined) return;
    if (this.#stale.size + this.#changed.size > smallChange.maxNodes) return;
    const leftMs = this.#viewDeadline - clock.monotonic();
    if (leftMs > 0) await waitAtMost(clock, leftMs, this.#working);
  }

  /** Waits briefly until the assessments cover the current profiles. Never rejects. */
  settle(): Promise<void> {
    const settled = this.scan().then(() => this.#work());
    return waitAtMost(this.#options.clock, maxSettleMs, settled);
  }

  /** Causes a scan at the next poll. Call it with the records of partitions that were taken over. */
  adopt(records: readonly NodeRecord[]): void {
    this.#hasNodes ||= records.some(({ installation }) => installation !== undefined);
    this.#scannedWith = undefined;
  }

  close(): void {
    this.#closed.abort();
    this.#timer?.cancel();
  }

  /** Each scan is completed before the next begins, so that frequent edits hide no node. */
  async #scanUntilCurrent(): Promise<void> {
    for (;;) {
      const basis = await this.#options.basis.current();
      if (basis === this.#scannedWith) return;
      this.#scannedWith = basis;
      await this.#scanWith(basis);
      this.#viewDeadline = this.#options.clock.monotonic() + smallChange.maxWaitMs;
      void this.#work();
    }
  }

  async #scanWith(basis: Basis): Promise<void> {
    const { records, clock } = this.#options;
    let pauseAt = clock.monotonic() + scanSliceMs;
    for (const record of records.all()) {
      if (record.installation === undefined || basis.supports(record)) this.#stale.delete(record.identity);
      else this.#stale.add(record.identity);
      if (clock.monotonic() < pauseAt) continue;
      await setImmediate();
      this.#closed.signal.throwIfAborted();
      pauseAt = clock.monotonic() + scanSliceMs;
    }
  }

  #work(): Promise<void> {
    this.#working ??= this.#drain();
    return this.#working;
  }

  /** Evaluates one node at a time. After a failure, the next poll continues with the others. */
  async #drain(): Promise<void> {
    // The caller must store this promise before the last line clears it.
    await Promise.resolve();
    for (const identity of this.#queued()) {
      this.#changed.delete(identity);
      try {
        const isDone = await this.#assess(identity);
        if (isDone) this.#stale.delete(identity);
        else this.#changed.add(identity);
      } catch (error) {
        this.#stale.delete(identity);
        this.#stale.add(identity);
        this.#warn(identity, error);
        break;
      }
    }
    this.#working = undefined;
  }

  /** A set's iterator also visits the entries that are added later. */
  *#queued(): Generator<Identity> {
    yield* this.#changed;
    for (const identity of this.#stale) {
      yield identity;
      yield* this.#changed;
    }
  }

  /** Returns false, and stores nothing, if the node or the site has changed during the evaluation. */
  async #assess(identity: Identity): Promise<boolean> {
    const { records, evaluator, basis: source } = this.#options;
    const { signal } = this.#closed;
    signal.throwIfAborted();
    const record = records.get(identity);
    if (record?.installation === undefined) return true;
    const basis = await source.current();
    const before = basis.nodeInputsOf(record);
    const reads: ProfileReads = { lookups: new Set() };
    const found = await evaluator.assess(record, { authorities: basis.site.authorities, reads, signal });
    if (basis !== (await source.current())) return false;
    const latest = records.get(identity);
    if (latest === undefined || basis.nodeInputsOf(latest) !== before) return false;
    const message = storableText(found.message, maxMessageLength);
    this.#store(latest, { ...found, message, inputs: basis.inputsOf(latest, reads) });
    return true;
  }

  #store({ identity, assessment }: NodeRecord, next: Assessment): void {
    const { records, clock } = this.#options;
    if (isDeepStrictEqual({ ...assessment, inputs: next.inputs }, next)) {
      if (assessment?.inputs?.digest !== next.inputs?.digest)
        records.annotate(identity, { assessment: next });
      return;
    }
    const hasBecomeCurrent = isUpToDate(next) && !isUpToDate(assessment);
    records.update(identity, () => ({
      assessment: next,
      ...(hasBecomeCurrent && { becameCurrentAt: clock.now() }),
    }));
  }

  #warn(subject: string, error: unknown): void {
    if (!this.#closed.signal.aborted)
      this.#warning.record(() => `cannot evaluate ${subject}; retrying: ${messageOf(error)}`);
  }
}
