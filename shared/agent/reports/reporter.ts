// Sends the reports of one boot to discovery, at the interval that discovery requests. Retries indefinitely
// while discovery is unavailable.
//
// An enrolled, configured node checks in for as long as it runs. One that is not enrolled repeats its report for ten
// minutes, which keeps other machines from taking its name, and then stops. If one of its services has a problem, it
// never stops, so that a site that is restored later learns of the problem.

import { status } from '@grpc/grpc-js';
import { type BackoffOptions, backoffMs } from '../../async/backoff.ts';
import { type Clock, sleep } from '../../async/clock.ts';
import type { Random } from '../../async/random.ts';
import { RpcError } from '../../grpc/errors.ts';
import type { CheckIn } from '../../model/check-in.ts';
import type { Logger } from '../../telemetry/logger.ts';
import type { Provisioned, Registry, Report } from './report.ts';

export interface ReporterOptions {
  readonly registry: Registry;
  /** The fields that are the same in every report of this boot. */
  readonly facts: Pick<
    Report,
    'identity' | 'bootId' | 'version' | 'host' | 'port' | 'labels' | 'activationFailure' | 'nodeKey'
  >;
  readonly isEnrolled?: () => boolean | undefined;
  /** Returns the current state of a configured node, or undefined while it is not enrolled. */
  readonly checkIn?: () => (Omit<CheckIn, 'routine'> & Pick<Report, 'activationFailure'>) | undefined;
  /** Undefined if the boot is in provisioning mode. */
  readonly provisioned: Provisioned | undefined;
  /** True for the first boot after an upgrade. */
  readonly upgraded: boolean;
  readonly newEventId: () => string;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
}

/** The wide jitter keeps a fleet's retries from overloading discovery as it recovers. */
const backoff: BackoffOptions = { initialMs: 1_000, maxMs: 60_000, jitter: [0.1, 1] };

/**
 * The backoff is capped at the report interval, so that a retry comes before the lease expires. This is the
 * lower bound of that cap.
 */
const minBackoffCapMs = 5_000;

/** How long a configured node repeats the same content. It then stops, or marks its check-ins as routine. */
const repeatProvisionedMs = 600_000;

/** Bounds for the intervals and retry delays that discovery requests. */
const minIntervalMs = 100;
const maxIntervalMs = 3_600_000;

/** The largest fraction added to the interval, to spread out nodes that started together. */
const intervalJitter = 0.1;

/** The abort reason for a report loop that is replaced or closed. */
const abortReason = new Error('the report was aborted');

type Event = Pick<Report, 'type' | 'eventId'>;

export class Reporter {
  readonly #options: ReporterOptions;
  #loopAbort: AbortController | undefined;
  #loopDone: Promise<void> = Promise.resolve();
  #sequence = 0;
  /** The signal of the in-flight report. An aborted report may settle after its successor has started. */
  #inFlight: AbortSignal | undefined;
  /** True once a report of this boot has, or may have, reached discovery. */
  #mayBeRegistered = false;
  /** The interval that discovery last requested. */
  #intervalMs = backoff.maxMs;
  #closing = false;
  /** The event that a configured node repeats. Undefined before the start and after an announced stop. */
  #provisionedEvent: Event | undefined;
  /** The last report's check-in as JSON, if it had one, and the monotonic time at which discovery first accepted it. */
  #content: { readonly json: string | undefined; acceptedAt?: number } = { json: undefined };

  constructor(options: ReporterOptions) {
    this.#options = options;
  }

  /** Starts reporting: STARTUP or UPGRADED and then ALIVE in provisioning mode, otherwise PROVISIONED. */
  start(): void {
    const event = this.#options.provisioned && this.#newEvent('PROVISIONED');
    this.#provisionedEvent = event;
    this.#startLoop((signal) =>
      event === undefined
        ? this.#reportProvisioning(signal, this.#options.upgraded ? 'UPGRADED' : 'STARTUP')
        : this.#reportProvisioned(signal, event),
    );
  }

  /** Checks in without waiting for the interval. Does nothing unless the node is configured, enrolled and running. */
  reportNow(): void {
    const event = this.#provisionedEvent;
    if (event === undefined || this.#closing || this.#options.checkIn?.() === undefined) return;
    this.#startLoop((signal) => this.#reportProvisioned(signal, event));
  }

  /** Reports SHUTDOWN and then stops reporting. Sends nothing if no report can have reached discovery. */
  announceStop(): void {
    this.#provisionedEvent = undefined;
    if (!this.#mayBeRegistered && this.#inFlight === undefined) this.#loopAbort?.abort(abortReason);
    else this.#startLoop((signal) => this.#deliver(this.#newEvent('SHUTDOWN'), signal));
  }

  /** Resumes ALIVE reports after an announced stop was cancelled. */
  resume(): void {
    this.#startLoop((signal) => this.#reportProvisioning(signal, 'ALIVE'));
  }

  /** Stops reporting. An in-flight report has `graceMs` to complete. */
  async close(graceMs: number): Promise<void> {
    const { clock } = this.#options;
    const loopAbort = this.#loopAbort;
    const end = clock.monotonic() + graceMs;
    this.#closing = true;
    if (this.#inFlight === undefined) loopAbort?.abort(abortReason);
    const timer = clock.setTimer(graceMs, () => loopAbort?.abort(abortReason));
    await this.#loopDone;
    timer.cancel();
    await this.#options.registry.close?.(Math.max(end - clock.monotonic(), 0));
  }

  /** Aborts the current report loop and starts another. */
  #startLoop(loop: (signal: AbortSignal) => Promise<unknown>): void {
    this.#loopAbort?.abort(abortReason);
    this.#loopAbort = new AbortController();
    const { signal } = this.#loopAbort;
    this.#loopDone = loop(signal).then(
      () => {},
      (error) => {
        if (!signal.aborted && !this.#closing)
          this.#options.log.error(
            { event: 'reporting_stopped', err: error },
            'reporting stopped after an unexpected error',
          );
      },
    );
  }

  async #reportProvisioning(signal: AbortSignal, first: 'STARTUP' | 'UPGRADED' | 'ALIVE'): Promise<void> {
    let intervalMs = await this.#deliver(this.#newEvent(first), signal);
    for (;;) {
      await sleep(this.#options.clock, this.#nextDelayMs(intervalMs), signal);
      intervalMs = await this.#deliver(this.#newEvent('ALIVE'), signal);
    }
  }

  async #reportProvisioned(signal: AbortSignal, event: Event): Promise<void> {
    const { clock, checkIn, provisioned } = this.#options;
    // A site that is restored later must still learn of a service's problem.
    const mayStop = provisioned?.serviceProblems === undefined;
    for (;;) {
      const intervalMs = await this.#deliver(event, signal);
      this.#content.acceptedAt ??= clock.monotonic();
      // Never stop after a check-in: CallHomeRegistry then sets no retry timer, and waits for the next report.
      const wasCheckIn = this.#content.json !== undefined;
      if (mayStop && this.#isRoutine() && !wasCheckIn && checkIn?.() === undefined) return;
      await sleep(clock, this.#nextDelayMs(intervalMs), signal);
    }
  }

  #isRoutine(): boolean {
    const now = this.#options.clock.monotonic();
    return now - (this.#content.acceptedAt ?? now) >= repeatProvisionedMs;
  }

  #checkInFields(): Pick<Report, 'checkIn' | 'activationFailure'> {
    const state = this.#options.checkIn?.();
    // Facts can change all the time, which must not keep a node at the short interval.
    const json = state && JSON.stringify({ ...state, installation: undefined, factsDigest: undefined });
    if (json !== this.#content.json) this.#content = { json };
    if (state === undefined) return {};
    const { activationFailure, installation, ...checkIn } = state;
    const routine = this.#isRoutine();
    return { activationFailure, checkIn: { ...checkIn, routine, ...(!routine && { installation }) } };
  }

  /** Retries until discovery accepts the report. Returns the interval that discovery requests. */
  async #deliver(event: Event, signal: AbortSignal): Promise<number> {
    const { registry, clock, random, log } = this.#options;
    let report = this.#newReport(event);
    for (let attempt = 1; ; attempt++) {
      signal.throwIfAborted();
      try {
        this.#inFlight = signal;
        const intervalMs = await registry.report(report, signal).finally(() => {
          if (this.#inFlight === signal) this.#inFlight = undefined;
        });
        this.#mayBeRegistered = true;
        this.#intervalMs = intervalMs;
        signal.throwIfAborted();
        if (this.#closing) this.#loopAbort?.abort(abortReason);
        log.debug({ event: 'report_sent', report: report.type, sequence: report.sequence }, 'reported');
        return intervalMs;
      } catch (error) {
        const outcome = classifyFailure(error);
        if (outcome === 'UNCERTAIN') this.#mayBeRegistered = true;
        signal.throwIfAborted();
        if (this.#closing) throw error;
        log.debug(
          { event: 'report_attempt_failed', report: report.type, attempt, err: error },
          'report failed',
        );
        await sleep(clock, retryDelayMs(error, attempt, this.#intervalMs, random), signal);
        // A report that may have arrived is retried unchanged. A refused one gets a new sequence number.
        if (outcome === 'REFUSED') report = this.#newReport(event);
      }
    }
  }

  #newEvent(type: Report['type']): Event {
    return { type, eventId: this.#options.newEventId() };
  }

  #newReport(event: Event): Report {
    const { facts, clock, provisioned } = this.#options;
    return {
      time: clock.now(),
      sequence: ++this.#sequence,
      provisioned: event.type === 'PROVISIONED' ? provisioned : undefined,
      enrolled: this.#options.isEnrolled?.(),
      ...facts,
      ...event,
      ...(event.type === 'PROVISIONED' && this.#checkInFields()),
    };
  }

  #nextDelayMs(intervalMs: number): number {
    return clampInterval(intervalMs) * (1 + intervalJitter * this.#options.random());
  }
}

/**
 * Returns the delay before a retry. A delay that discovery requests is extended by up to 100 %, so that nodes
 * that received the same value do not retry together.
 */
function retryDelayMs(error: unknown, attempt: number, intervalMs: number, random: Random): number {
  const requestedMs = error instanceof RpcError ? error.retryAfterMs : undefined;
  if (requestedMs !== undefined) return clampInterval(requestedMs) * (1 + random());
  const maxMs = Math.min(Math.max(intervalMs, minBackoffCapMs), backoff.maxMs);
  return backoffMs(attempt, { ...backoff, maxMs }, random);
}

function clampInterval(ms: number): number {
  return Math.min(Math.max(ms, minIntervalMs), maxIntervalMs);
}

/** Classifies a failed report: it did not arrive, it may have arrived, or it arrived and was refused. */
function classifyFailure(error: unknown): 'LOST' | 'UNCERTAIN' | 'REFUSED' {
  if (!(error instanceof RpcError)) return 'UNCERTAIN';
  switch (error.code) {
    case status.UNAVAILABLE:
    case status.DEADLINE_EXCEEDED:
    case status.CANCELLED:
      return error.neverConnected ? 'LOST' : 'UNCERTAIN';
    case status.RESOURCE_EXHAUSTED:
      return 'LOST';
    default:
      return 'REFUSED';
  }
}
