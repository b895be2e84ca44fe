// Keeps the assessment in each record current, so that lists and metrics need no plan. It evaluates a node when its
// installation changes or its update fails, and all nodes when the profiles, the CAs or the store change.

import { isDeepStrictEqual } from 'node:util';
import { type Clock, type Timer, waitAtMost } from '../../../../shared/async/clock.js';
import { messageOf } from '../../../../shared/errors.js';
import type { Identity } from '../../../../shared/model/identity.js';
import type { Logger } from '../../../../shared/telemetry/logger.js';
import { ThrottledWarning } from '../../../../shared/telemetry/throttled-warning.js';
import type { NodeRecords } from '../../history/records/node-records.js';
import { storableText } from '../../history/records/storable-text.js';
import type { ProvisioningEvent } from '../../model/event.js';
import { isUpToDate } from '../../model/node-record.js';
import type { Planner } from '../plan/planner.js';

export interface AssessorOptions {
  readonly records: Pick<NodeRecords, 'get' | 'update' | 'all'>;
  readonly planner: Pick<Planner, 'assess' | 'basis'>;
  readonly logId: () => string;
  readonly pollIntervalMs?: number | undefined;
  readonly clock: Clock;
  readonly log: Pick<Logger, 'warn'>;
}

const maxMessageLength = 200;
/** A pass over a large fleet takes longer than a caller can wait. */
const maxSettleMs = 2_000;

export class Assessor {
  readonly #options: AssessorOptions;
  /** Separate, so that a node that has just changed does not wait for a pass over the whole fleet. */
  readonly #changed = new Set<Identity>();
  #pass: Identity[] = [];
  readonly #closed = new AbortController();
  readonly #warning: ThrottledWarning;
  #basis = '';
  #working: Promise<void> | undefined;
  #timer: Timer | undefined;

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
      void this.#poll();
    });
  }

  enqueue(identity: Identity): void {
    this.#changed.add(identity);
    void this.#work();
  }

  /** Assesses a node again when its update fails, because the operator may already have fixed the profile. */
  publish(event: ProvisioningEvent): void {
    const hasFailed =
      event.type === 'UPDATE_FAILED' || (event.type === 'UPDATE_FINISHED' && event.state === 'FAILED');
    if (hasFailed && !event.renewal) this.enqueue(event.identity);
  }

  /** Waits briefly until the assessments cover the current profiles. Never rejects. */
  settle(): Promise<void> {
    return waitAtMost(this.#options.clock, maxSettleMs, this.#poll());
  }

  /** Evaluates all nodes after the next poll. Call it after taking over partitions. */
  invalidate(): void {
    this.#basis = '';
  }

  close(): void {
    this.#closed.abort();
    this.#timer?.cancel();
  }

  async #poll(): Promise<void> {
    const { planner, records, logId } = this.#options;
    const basis = `${logId()} ${await planner.basis()}`;
    if (basis !== this.#basis)
      this.#pass = [...records.all()]
        .filter(({ installation }) => installation)
        .map(({ identity }) => identity);
    this.#basis = basis;
    await this.#work();
  }

  #work(): Promise<void> {
    this.#working ??= this.#drain();
    return this.#working;
  }

  /** Evaluates one node at a time. After a failure, the next poll continues with the others. */
  async #drain(): Promise<void> {
    // The caller must store this promise before the last line clears it.
    await Promise.resolve();
    for (let identity = this.#next(); identity !== undefined; identity = this.#next()) {
      try {
        await this.#assess(identity);
      } catch (error) {
        this.#pass.unshift(identity);
        if (!this.#closed.signal.aborted)
          this.#warning.record(() => `cannot evaluate ${identity}; retrying: ${messageOf(error)}`);
        break;
      }
    }
    this.#working = undefined;
  }

  #next(): Identity | undefined {
    if (this.#closed.signal.aborted) return undefined;
    const [identity = this.#pass.pop()] = this.#changed;
    if (identity !== undefined) this.#changed.delete(identity);
    return identity;
  }

  async #assess(identity: Identity): Promise<void> {
    const { records, planner, clock } = this.#options;
    const record = records.get(identity);
    if (record?.installation === undefined) return;
    const found = await planner.assess(record, this.#closed.signal);
    const next = { ...found, message: storableText(found.message, maxMessageLength) };
    const { installation, lastDelivered, assessment } = records.get(identity) ?? {};
    if (installation !== record.installation || lastDelivered !== record.lastDelivered) {
      this.#changed.add(identity);
      return;
    }
    if (isDeepStrictEqual(assessment, next)) return;
    const hasBecomeCurrent = isUpToDate(next) && !isUpToDate(assessment);
    records.update(identity, () => ({
      assessment: next,
      ...(hasBecomeCurrent && { becameCurrentAt: clock.now() }),
    }));
  }
}
