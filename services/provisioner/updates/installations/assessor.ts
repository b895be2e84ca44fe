// Keeps the assessment in each record current, so that lists and metrics need no plan. When the site changes, a scan finds
// the nodes whose inputs differ, and only those are evaluated.
//
// A node's own files, facts, labels, row and secrets affect only that node, and another row affects the nodes that look
// it up. A profile, with its parts, templates, sources and secrets, affects its nodes. A `match` or the list of
// profiles also affects the nodes of later profiles, and those without one. The data file's columns, the CAs, the
// provisioner's version, the settings that shape a reply, and a restore affect all nodes.

import { setImmediate } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { waitAtMost } from '../../../../shared/async/clock.ts';
import { repeat } from '../../../../shared/async/repeat.ts';
import { messageOf } from '../../../../shared/errors.ts';
import type { Identity } from '../../../../shared/model/identity.ts';
import { ThrottledWarning } from '../../../../shared/telemetry/throttled-warning.ts';
import type { ProfileReads, ProfileSet } from '../../content/profiles/profile-set.ts';
import type { ProvisioningEvent } from '../../model/event.ts';
import { type Assessment, isUpToDate, type NodeRecord } from '../../model/node-record.ts';
import type { Runtime } from '../../model/runtime.ts';
import type { NodeRecords } from '../../state/records/node-records.ts';
import { storableText } from '../../state/records/storable-text.ts';
import type { Basis, BasisSource } from '../plan/basis.ts';
import type { Evaluator } from '../plan/evaluator.ts';

export interface AssessorOptions extends Pick<Runtime, 'clock' | 'log' | 'signal'> {
  readonly records: Pick<NodeRecords, 'get' | 'update' | 'annotate' | 'all' | 'size'>;
  readonly evaluator: Pick<Evaluator, 'assess'>;
  readonly basis: Pick<BasisSource, 'current'>;
  readonly profiles: { readonly current: ProfileSet } | undefined;
  /** Called when a node's assessment, or its need for one, may have changed. */
  readonly onChange: (identity: Identity) => void;
  readonly pollIntervalMs?: number | undefined;
}

const maxMessageLength = 200;
/** A view waits for a short queue. This only spares it an incomplete result, which `unassessed` reports. */
const viewGrace = { maxNodes: 100, maxMs: 750 };
const scanSliceMs = 5;

export class Assessor {
  readonly #options: AssessorOptions;
  /** The nodes that have just reported a change. They do not wait behind the stale ones. */
  readonly #changed = new Set<Identity>();
  /** The nodes that a scan has found. Each keeps its place in this queue, however often the site changes. */
  readonly #stale = new Set<Identity>();
  readonly #warning: ThrottledWarning;
  /** A basis needs the digest key, which must not be created in a store that has no use for it. */
  #hasNodes = false;
  #scannedWith: Basis | undefined;
  #scanning: Promise<void> | undefined;
  #working: Promise<void> | undefined;
  #isStarted = false;
  /** All views share it, so that a store that hangs does not delay each of them. */
  #viewWait: Promise<void> | undefined;
  #evaluating: Identity | undefined;
  #unscanned = 0;
  #takeovers = 0;

  constructor(options: AssessorOptions) {
    this.#options = options;
    this.#warning = new ThrottledWarning(options.clock, (message) =>
      options.log.warn({ event: 'assessment_failed' }, message),
    );
  }

  /** Polls for changes of the site. */
  start(): void {
    const { pollIntervalMs: everyMs = 1_000 } = this.#options;
    this.#isStarted = true;
    void repeat(this.#options, { everyMs, waitsFirst: true }, () => {
      void this.scan();
      void this.#work();
    });
  }

  enqueue(identity: Identity): void {
    this.#hasNodes = true;
    this.#changed.add(identity);
    this.#options.onChange(identity);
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

  /** An upper bound of the nodes that await an assessment. A node that has not reported its installation needs none. */
  get unassessed(): number {
    const { records, profiles } = this.#options;
    if (this.#takeovers > 0) return records.size;
    if (!this.#hasNodes) return 0;
    if (this.#scannedWith === undefined || this.#scannedWith.site.set !== profiles?.current)
      return records.size;
    const hasLeftQueues = this.#evaluating !== undefined && !this.#stale.has(this.#evaluating);
    const queued = this.#stale.size + this.#changed.size + Number(hasLeftQueues);
    return Math.min(records.size, this.#unscanned + queued);
  }

  /** Resolves when {@link isStale} reflects the site's current state. It does nothing before the start. Never rejects. */
  async scan(): Promise<void> {
    if (!this.#isStarted || !this.#hasNodes) return;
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
  prepareView(): Promise<void> {
    const scanned = this.scan();
    this.#viewWait ??= waitAtMost(this.#options.clock, viewGrace.maxMs, this.#finishShortQueue(scanned));
    return this.#viewWait;
  }

  /** Resolves when the assessments cover the current profiles, or when one fails. Never rejects. */
  async settle(): Promise<void> {
    await this.scan();
    await this.#work();
  }

  /** Adopts the records that `loading` returns. Lists have them sooner, so all nodes count as unassessed meanwhile. */
  async takeOver(loading: Promise<readonly NodeRecord[]>): Promise<void> {
    this.#takeovers += 1;
    try {
      this.adopt(await loading);
    } finally {
      this.#takeovers -= 1;
    }
  }

  /** Causes a scan at the next poll. Call it with the records of partitions that were taken over. */
  adopt(records: readonly NodeRecord[]): void {
    this.#hasNodes ||= records.some(({ installation }) => installation !== undefined);
    this.#scannedWith = undefined;
  }

  async #finishShortQueue(scanned: Promise<void>): Promise<void> {
    await scanned;
    if (this.unassessed <= viewGrace.maxNodes) await this.#working;
    this.#viewWait = undefined;
  }

  /** Each scan is completed before the next begins, so that frequent edits hide no node. */
  async #scanUntilCurrent(): Promise<void> {
    for (;;) {
      const basis = await this.#options.basis.current();
      if (basis === this.#scannedWith) return;
      this.#scannedWith = basis;
      await this.#scanWith(basis);
      void this.#work();
    }
  }

  async #scanWith(basis: Basis): Promise<void> {
    const { records, onChange, clock } = this.#options;
    this.#unscanned = records.size;
    let pauseAt = clock.monotonic() + scanSliceMs;
    for (const record of records.all()) {
      const { identity, installation } = record;
      const isStale = installation !== undefined && !basis.supports(record);
      if (isStale !== this.#stale.has(identity)) onChange(identity);
      if (isStale) this.#stale.add(identity);
      else this.#stale.delete(identity);
      // Records can be added during the scan.
      this.#unscanned = Math.max(1, this.#unscanned - 1);
      if (clock.monotonic() < pauseAt) continue;
      await setImmediate();
      this.#options.signal.throwIfAborted();
      pauseAt = clock.monotonic() + scanSliceMs;
    }
    this.#unscanned = 0;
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
      this.#evaluating = identity;
      try {
        const isDone = await this.#assess(identity);
        if (isDone) this.#stale.delete(identity);
        else this.#changed.add(identity);
      } catch (error) {
        this.#stale.delete(identity);
        this.#stale.add(identity);
        this.#warn(identity, error);
        break;
      } finally {
        this.#evaluating = undefined;
        this.#options.onChange(identity);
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
    const { records, evaluator, basis: source, signal } = this.#options;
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
    if (!this.#options.signal.aborted)
      this.#warning.record(() => `cannot evaluate ${subject}; retrying: ${messageOf(error)}`);
  }
}
