// Keeps a restored copy of a site away from discovery and the nodes while its original is alive. Every provisioner sends
// heartbeats to discovery. A restored one first waits until no provisioner to which it must yield is listed there.

import { setMaxListeners } from 'node:events';
import { status } from '@grpc/grpc-js';
import { type Clock, raceAbort, sleep, waitAtMost } from '../../../../shared/async/clock.js';
import { messageOf } from '../../../../shared/errors.js';
import { describeCallFailure } from '../../../../shared/grpc/client/describe-failure.js';
import { RpcError } from '../../../../shared/grpc/errors.js';
import { type Heartbeat, type HeartbeatReply, heartbeatTtlMs } from '../../../../shared/model/heartbeat.js';
import type { Logger } from '../../../../shared/telemetry/logger.js';
import { type Lineage, mustYield, restoresIn } from '../../model/lineage.js';
import { NodeCallError } from '../../model/node-agent.js';

export interface CopyGuardOptions {
  /** This provisioner's instance ID. */
  readonly instance: string;
  readonly lineage: { readonly current: Lineage };
  readonly clock: Clock;
  readonly log: Pick<Logger, 'error'>;
}

export type SendHeartbeat = (heartbeat: Heartbeat) => Promise<HeartbeatReply>;

const intervalMs = { checking: 500, cleared: 2_000 } as const;
/** A provisioner retries a lost connection to discovery within this time. */
const reconnectMs = 5_500;

export class CopyGuard {
  readonly #options: CopyGuardOptions;
  readonly #startedAt: number;
  readonly #halted = new AbortController();
  readonly #decided: Promise<void>;
  #decide = () => {};
  #hasReply = false;
  #isChecked = false;

  constructor(options: CopyGuardOptions) {
    this.#options = options;
    this.#startedAt = options.clock.now();
    // Each watch has one listener.
    setMaxListeners(0, this.halted);
    this.#decided = new Promise((resolve) => {
      this.#decide = resolve;
    });
  }

  /** Aborted once the original was found. Only a restart ends that state. */
  get halted(): AbortSignal {
    return this.#halted.signal;
  }

  /** Undefined unless the original was found. */
  get whyHalted(): string | undefined {
    return this.halted.aborted ? String(this.halted.reason) : undefined;
  }

  /** True while discovery answers, but has yet to show whether the original is alive. */
  get isChecking(): boolean {
    return this.#hasReply && !this.isCleared && !this.halted.aborted;
  }

  /** True if this provisioner may act on nodes. */
  get isCleared(): boolean {
    const isRestored = restoresIn(this.#options.lineage.current).length > 0;
    return !this.halted.aborted && (this.#isChecked || !isRestored);
  }

  /**
   * Sends heartbeats on a new connection until the signal is aborted.
   *
   * @returns undefined as soon as the connection may be used, and otherwise why it may not
   */
  admit(send: SendHeartbeat, signal: AbortSignal): Promise<string | undefined> {
    return new Promise((resolve) => {
      if (this.isCleared) resolve(undefined);
      void this.#beat(send, signal, () => resolve(undefined)).then(resolve);
    });
  }

  /** Waits for a check that is in progress. @throws NodeCallError unless this provisioner is cleared; the signal's reason */
  async assertCleared(signal: AbortSignal): Promise<void> {
    if (this.isCleared) return;
    await raceAbort(waitAtMost(this.#options.clock, heartbeatTtlMs + reconnectMs, this.#decided), signal);
    if (this.isCleared) return;
    const message =
      this.whyHalted ??
      'this provisioner was restored, and calls no node until discovery shows that its original has stopped';
    throw new NodeCallError({ kind: 'NOT_SENT', code: 'UNAVAILABLE', message });
  }

  /** Returns why the heartbeats have ended, unless discovery's release lacks them. */
  async #beat(send: SendHeartbeat, signal: AbortSignal, onCleared: () => void): Promise<string | undefined> {
    const { clock } = this.#options;
    const sequences = new Map<string, number>();
    while (!signal.aborted && !this.halted.aborted) {
      try {
        const own = this.#heartbeat();
        this.#judge(own, await send(own), sequences);
        this.#hasReply = true;
      } catch (error) {
        this.#hasReply = false;
        if (error instanceof RpcError && error.code === status.UNIMPLEMENTED) return void this.#clear();
        if (!this.isCleared) return this.whyHalted ?? describeCallFailure(messageOf(error));
      }
      if (this.halted.aborted) break;
      if (this.isCleared) onCleared();
      await sleep(clock, intervalMs[this.isCleared ? 'cleared' : 'checking'], signal).catch(() => {});
    }
    return this.whyHalted ?? 'the watch was stopped';
  }

  #heartbeat(): Heartbeat {
    const { instance, lineage } = this.#options;
    return { provisioner: instance, startedAt: this.#startedAt, lineage: lineage.current };
  }

  /** @param sequences those of the previous reply. Only a new heartbeat shows that a listed provisioner is alive. */
  #judge(own: Heartbeat, { others, uptimeMs }: HeartbeatReply, sequences: Map<string, number>): void {
    const rivals = others.filter((other) => mustYield(own, other));
    const alive = rivals.find(
      ({ provisioner, sequence }) => sequence > (sequences.get(provisioner) ?? sequence),
    );
    sequences.clear();
    for (const { provisioner, sequence } of rivals) sequences.set(provisioner, sequence);
    if (alive !== undefined) this.#halt(alive.address);
    else if (rivals.length === 0 && uptimeMs >= reconnectMs) this.#clear();
  }

  #clear(): void {
    this.#isChecked = true;
    this.#decide();
  }

  #halt(address: string): void {
    if (this.halted.aborted) return;
    const why = `this provisioner is a restored copy, and its original is running at ${address}; it touches no node until it is restarted`;
    this.#options.log.error({ event: 'original_running', address }, why);
    this.#halted.abort(why);
    this.#decide();
  }
}
