// Keeps a restored copy of a site away from discovery and the nodes while its original is alive. Every provisioner sends
// heartbeats to discovery. A restored one first waits until no provisioner to which it must yield is listed there.
//
// Each connection to discovery has a check. With a restored store, it is UNANSWERED until the first reply, CHECKING while
// a rival is listed or may have yet to reconnect, and then CLEAR. Otherwise it starts as CLEAR. For example, a backup is
// restored beside a running site. The copy sees the original's heartbeat number rise, and halts. If the original has
// crashed instead, its entry expires, and the copy begins its work.

import { setMaxListeners } from 'node:events';
import { sleep } from '../../../../shared/async/clock.ts';
import { messageOf } from '../../../../shared/errors.ts';
import { describeCallFailure } from '../../../../shared/grpc/client/describe-failure.ts';
import {
  type Heartbeat,
  type HeartbeatReply,
  heartbeatTtlMs,
  type LiveProvisioner,
} from '../../../../shared/model/heartbeat.ts';
import { areRelated, descendsFrom, type Lineage, mustYield, restoresIn } from '../../model/lineage.ts';
import { NodeCallError } from '../../model/node-agent.ts';
import type { Runtime } from '../../model/runtime.ts';

export interface CopyGuardOptions extends Pick<Runtime, 'clock' | 'log'> {
  /** This provisioner's instance ID. */
  readonly instance: string;
  readonly lineage: { readonly current: Lineage };
  /** Without node keys, independent provisioners may share a discovery service, each for its own components. */
  readonly usesNodeKeys: boolean;
}

export type SendHeartbeat = (heartbeat: Heartbeat) => Promise<HeartbeatReply>;

/** The result of the heartbeats on one connection to discovery. */
interface Check {
  /** `CHECKING` while a rival (a provisioner to which this one must yield) is listed, or may have yet to reconnect. */
  state: 'UNANSWERED' | 'CHECKING' | 'CLEAR';
  /** Each rival's heartbeat number in the previous reply. Only a higher number shows that the rival is alive. */
  sequences: ReadonlyMap<string, number>;
  /** The first heartbeat number seen from each listed provisioner that has an unrelated store. */
  unrelated: ReadonlyMap<string, number>;
  isAdmitted: boolean;
}

const intervalMs = { checking: 500, clear: 2_000 } as const;
/** A provisioner retries a lost connection to discovery within this time. */
const reconnectMs = 5_500;
const pollMs = 100;
/** About 30 s. The members of a cluster differ briefly when their database is replaced. */
const heartbeatsBeforeWarning = 15;

export class CopyGuard {
  readonly #options: CopyGuardOptions;
  readonly #startedAt: number;
  /** Monotonic milliseconds. */
  readonly #createdAt: number;
  readonly #halted = new AbortController();
  readonly #checks = new Set<Check>();
  /** True once all connections have been clear at one time. */
  #wasCleared = false;
  #hasWarned = false;

  constructor(options: CopyGuardOptions) {
    this.#options = options;
    this.#startedAt = options.clock.now();
    this.#createdAt = options.clock.monotonic();
    // Each watch has one listener.
    setMaxListeners(0, this.halted);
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
    return !this.halted.aborted && this.#hasCheck('CHECKING');
  }

  /** True if this provisioner may act on nodes. */
  get isCleared(): boolean {
    if (this.halted.aborted || this.isChecking) return false;
    return this.#wasCleared || !this.#isRestored;
  }

  /** True if webhooks must wait. Unlike calls to nodes, they do not wait for an unreachable discovery, which they report. */
  get holdsWebhooks(): boolean {
    if (this.isCleared) return false;
    const isStarting = this.#options.clock.monotonic() - this.#createdAt < reconnectMs;
    return this.halted.aborted || this.isChecking || isStarting;
  }

  /**
   * Sends heartbeats on a new connection until the signal is aborted.
   *
   * @returns undefined as soon as the connection may be used, and otherwise why it may not
   */
  admit(send: SendHeartbeat, signal: AbortSignal): Promise<string | undefined> {
    const check: Check = {
      state: this.#isRestored ? 'UNANSWERED' : 'CLEAR',
      sequences: new Map(),
      unrelated: new Map(),
      isAdmitted: false,
    };
    this.#checks.add(check);
    return new Promise((resolve) => {
      const admitIfClear = () => {
        if (check.state !== 'CLEAR' || !this.isCleared) return;
        check.isAdmitted = true;
        resolve(undefined);
      };
      admitIfClear();
      void this.#beat(check, send, signal, admitIfClear).then((why) => {
        this.#checks.delete(check);
        this.#noteIfCleared();
        resolve(this.whyHalted ?? why);
      });
    });
  }

  /** Waits for a check that is in progress. @throws NodeCallError unless this provisioner is cleared; the signal's reason */
  async assertCleared(signal: AbortSignal): Promise<void> {
    const { clock } = this.#options;
    const deadline = clock.monotonic() + heartbeatTtlMs + reconnectMs;
    while (!this.isCleared && !this.halted.aborted && clock.monotonic() < deadline)
      await sleep(clock, pollMs, signal);
    if (this.isCleared) return;
    const message =
      this.whyHalted ??
      'this provisioner was restored, and calls no node until discovery shows that its original has stopped';
    throw new NodeCallError({ kind: 'NOT_SENT', code: 'UNAVAILABLE', message });
  }

  get #isRestored(): boolean {
    return restoresIn(this.#options.lineage.current).length > 0;
  }

  #hasCheck(state: Check['state']): boolean {
    return [...this.#checks].some((each) => each.state === state);
  }

  #noteIfCleared(): void {
    const isPending = this.#hasCheck('UNANSWERED') || this.#hasCheck('CHECKING');
    if (this.#hasCheck('CLEAR') && !isPending) this.#wasCleared = true;
  }

  /** Returns why the heartbeats have ended. */
  async #beat(check: Check, send: SendHeartbeat, signal: AbortSignal, onReply: () => void): Promise<string> {
    const { instance, lineage, clock } = this.#options;
    while (!signal.aborted && !this.halted.aborted) {
      const own = { provisioner: instance, startedAt: this.#startedAt, lineage: lineage.current };
      try {
        this.#judge(check, own, await send(own));
      } catch (error) {
        if (!check.isAdmitted) return describeCallFailure(messageOf(error));
      }
      this.#noteIfCleared();
      onReply();
      await sleep(clock, intervalMs[this.isCleared ? 'clear' : 'checking'], signal).catch(() => {});
    }
    return 'the watch was stopped';
  }

  #judge(check: Check, own: Heartbeat, { others, uptimeMs }: HeartbeatReply): void {
    const rivals = others.filter((other) => mustYield(own, other));
    const alive = rivals.find(
      ({ provisioner, sequence }) => sequence > (check.sequences.get(provisioner) ?? sequence),
    );
    if (alive !== undefined) this.#halt(own, alive);
    const mayLackOriginal = !this.#wasCleared && check.state !== 'CLEAR' && uptimeMs < reconnectMs;
    check.state = rivals.length > 0 || mayLackOriginal ? 'CHECKING' : 'CLEAR';
    check.sequences = new Map(rivals.map(({ provisioner, sequence }) => [provisioner, sequence]));
    if (this.#options.usesNodeKeys && !this.#hasWarned) this.#warnIfShared(check, own, others);
  }

  #warnIfShared(check: Check, own: Heartbeat, others: readonly LiveProvisioner[]): void {
    const unrelated = others.filter(({ lineage }) => !areRelated(own.lineage, lineage));
    const firstOf = ({ provisioner, sequence }: LiveProvisioner) =>
      check.unrelated.get(provisioner) ?? sequence;
    check.unrelated = new Map(unrelated.map((other) => [other.provisioner, firstOf(other)]));
    const alive = unrelated.find((other) => other.sequence - firstOf(other) >= heartbeatsBeforeWarning);
    if (alive === undefined) return;
    this.#hasWarned = true;
    this.#options.log.warn(
      { event: 'discovery_shared', address: alive.address },
      `a provisioner with another store, at ${alive.address}, uses the same discovery service, so the two can interrupt each other; stop one, or make them members of one cluster`,
    );
  }

  #halt(own: Heartbeat, { address, lineage }: LiveProvisioner): void {
    if (this.halted.aborted) return;
    const rival = descendsFrom(own.lineage, lineage) ? 'its original' : 'another copy';
    const why = `this provisioner is a restored copy, and ${rival} is running at ${address}; it touches no node until it is restarted`;
    this.#options.log.error({ event: 'original_running', address }, why);
    this.#halted.abort(why);
  }
}
