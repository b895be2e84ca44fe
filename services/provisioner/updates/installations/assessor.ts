// Keeps the assessment in each record current, so that lists and metrics need no plan. It evaluates a node when its
// installation changes, and all nodes when the profiles, the CAs or the store change.

import { isDeepStrictEqual } from 'node:util';
import type { Clock, Timer } from '../../../../shared/async/clock.js';
import { messageOf } from '../../../../shared/errors.js';
import type { Identity } from '../../../../shared/model/identity.js';
import type { Logger } from '../../../../shared/telemetry/logger.js';
import { ThrottledWarning } from '../../../../shared/telemetry/throttled-warning.js';
import type { NodeRecords } from '../../history/records/node-records.js';
import { storableText } from '../../history/records/storable-text.js';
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

export class Assessor {
  readonly #options: AssessorOptions;
  /** Separate, so that a node that has just changed does not wait for a pass over the whole fleet. */
  readonly #changed = new Set<Identity>();
  #pass: Identity[] = [];
  readonly #closed = new AbortController();
  readonly #warning: ThrottledWarning;
  #basis = '';
  #isWorking = false;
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

  /** Evaluates one node at a time. After a failure, the next poll continues with the others. */
  async #work(): Promise<void> {
    if (this.#isWorking) return;
    this.#isWorking = true;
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
    this.#isWorking = false;
  }

  #next(): Identity | undefined {
    if (this.#closed.signal.aborted) return undefined;
    const [identity = this.#pass.pop()] = this.#changed;
    if (identity !== undefined) this.#changed.delete(identity);
    return identity;
  }

  async #assess(identity: Identity): Promise<void> {
    const { records, planner } = this.#options;
    const record = records.get(identity);
    if (record?.installation === undefined) return;
    const found = await planner.assess(record, this.#closed.signal);
    const next = { ...found, message: storableText(found.message, maxMessageLength) };
    const { installation, lastDelivered, assessment } = records.get(identity) ?? {};
    if (installation !== record.installation || lastDelivered !== record.lastDelivered)
      this.#changed.add(identity);
    else if (!isDeepStrictEqual(assessment, next)) records.update(identity, () => ({ assessment: next }));
  }
}
