// Watches one discovery service: receives its snapshot, then follows its events. After a disconnection, it
// reconnects with backoff and resumes from the last position.

import { backoffMs } from '../../../shared/async/backoff.js';
import { type Clock, sleep } from '../../../shared/async/clock.js';
import type { Random } from '../../../shared/async/random.js';
import { formatDuration } from '../../../shared/config/durations.js';
import type {
  Position,
  Synced,
  NodeEvent as WireEvent,
} from '../../../shared/gen/slipway/discovery/v1/discovery.js';
import { describeCallFailure } from '../../../shared/grpc/client/describe-failure.js';
import { fromDuration } from '../../../shared/grpc/time.js';
import type { NodeEvent } from '../model/node-event.js';
import { InvalidEventError, toNodeEvent } from './convert.js';
import type { DiscoveryClient, WatchMessage } from './discovery-client.js';

/** Callbacks from a watch. `discovery` is the service's configured address. */
export interface WatchListener {
  event(event: NodeEvent): void;
  /** An invalid event was skipped. */
  skipped(discovery: string, why: string): void;
  /** The snapshot or the missed events have been delivered. Live events follow. */
  synced(discovery: string, intervalMs: number): void;
  /** Called once per failed connection. `wasSynced` is true if the watch was connected until now. */
  lost(discovery: string, why: string, wasSynced: boolean): void;
}

/** One connection to a discovery service. */
export type DiscoveryConnection = Pick<DiscoveryClient, 'watch' | 'discover' | 'close'>;

/** Opens a connection to the discovery service at host:port. */
export type ConnectDiscovery = (address: string) => DiscoveryConnection;

export interface WatchOptions {
  /** host:port as configured. */
  readonly discovery: string;
  /** Components to watch; empty for all. */
  readonly components: readonly string[];
  readonly connect: ConnectDiscovery;
  readonly listener: WatchListener;
  readonly clock: Clock;
  readonly random: Random;
}

export interface WatchStatus {
  readonly discovery: string;
  /** True if the watch is connected and has caught up. */
  readonly connected: boolean;
  /** When `connected` last changed, in Unix milliseconds. */
  readonly since: number;
  /** The discovery process's epoch; empty before the first message. */
  readonly epoch: string;
  /** The revision of the last event. */
  readonly revision: bigint;
  /** The discovery interval; undefined until the service has reported it. */
  readonly intervalMs: number | undefined;
  /** Number of invalid events. */
  readonly skipped: number;
  /** Why the last connection ended; empty if none has. */
  readonly lastError: string;
}

const reconnect = { initialMs: 500, maxMs: 5_000 };

/** A healthy service immediately sends a snapshot event or the synced marker. */
const firstMessageTimeoutMs = 10_000;

export class Watch {
  readonly #options: WatchOptions;
  /** One controller per watch: Node would report many listeners on a shared signal as a leak. */
  readonly #stop = new AbortController();
  #client: DiscoveryConnection | undefined;
  #position: Position | undefined;
  #synced = false;
  /** Unix milliseconds. */
  #since: number;
  #lastError = '';
  #lastSeen: Position = { epoch: '', revision: 0n };
  #intervalMs: number | undefined;
  #skipped = 0;

  constructor(options: WatchOptions) {
    this.#options = options;
    this.#since = options.clock.now();
  }

  get discovery(): string {
    return this.#options.discovery;
  }

  /** Why the watch is not connected; undefined if it is. */
  get disconnectedReason(): string | undefined {
    if (this.#synced) return undefined;
    return this.#lastError === '' ? 'not connected yet' : this.#lastError;
  }

  get status(): WatchStatus {
    return {
      discovery: this.discovery,
      connected: this.#synced,
      since: this.#since,
      ...this.#lastSeen,
      intervalMs: this.#intervalMs,
      skipped: this.#skipped,
      lastError: this.#lastError,
    };
  }

  /** Watches until it is stopped. Never rejects. */
  async run(): Promise<void> {
    const { clock, random, discovery, listener } = this.#options;
    const { signal } = this.#stop;
    for (let failures = 1; !signal.aborted; failures++) {
      const why = await this.#watchOnce();
      if (signal.aborted) return;
      const wasSynced = this.#synced;
      this.#synced = false;
      this.#lastError = why;
      if (wasSynced) {
        this.#since = clock.now();
        failures = 1;
      }
      listener.lost(discovery, why, wasSynced);
      await sleep(clock, backoffMs(failures, reconnect, random), signal).catch(() => {});
    }
  }

  stop(): void {
    this.#stop.abort();
  }

  /**
   * Requests a discovery cycle if the watch is connected.
   *
   * @throws RpcError
   */
  async discover(timeoutMs: number): Promise<void> {
    if (this.#synced) await this.#client?.discover(timeoutMs);
  }

  /** @returns why the connection ended */
  async #watchOnce(): Promise<string> {
    // Each attempt has a new client, which resolves the name again and has no leftover gRPC backoff.
    const client = this.#options.connect(this.#options.discovery);
    this.#client = client;
    try {
      return await this.#follow(client);
    } finally {
      this.#client = undefined;
      client.close();
    }
  }

  #follow(client: DiscoveryConnection): Promise<string> {
    const { clock, components } = this.#options;
    const { signal } = this.#stop;
    return new Promise((resolve) => {
      let why: string | undefined;
      const request = { resume: this.#position, filter: { components: [...components], labels: {} } };
      const cancel = client.watch(
        request,
        (message) => {
          firstMessageTimer.cancel();
          this.#handleMessage(message);
        },
        (error) => {
          firstMessageTimer.cancel();
          signal.removeEventListener('abort', cancel);
          resolve(
            why ??
              (error === undefined ? 'the service closed the stream' : describeCallFailure(error.message)),
          );
        },
      );
      const firstMessageTimer = clock.setTimer(firstMessageTimeoutMs, () => {
        why = `no response within ${formatDuration(firstMessageTimeoutMs)}`;
        cancel();
      });
      signal.addEventListener('abort', cancel, { once: true });
    });
  }

  #handleMessage({ message }: WatchMessage): void {
    switch (message?.$case) {
      case 'event':
        this.#handleEvent(message.value);
        return;
      case 'synced':
        this.#handleSynced(message.value);
        return;
      default:
        this.#skip('the message cannot be decoded');
    }
  }

  #handleEvent(event: WireEvent): void {
    // All snapshot events carry the same revision, so a position is resumable only after the snapshot is
    // complete.
    this.#lastSeen = { epoch: event.epoch, revision: event.revision };
    if (this.#synced) this.#position = this.#lastSeen;
    let converted: NodeEvent;
    try {
      converted = toNodeEvent(event, this.#options.discovery);
    } catch (error) {
      if (!(error instanceof InvalidEventError)) throw error;
      this.#skip(error.message);
      return;
    }
    this.#options.listener.event(converted);
  }

  #handleSynced({ position, interval }: Synced): void {
    this.#position = position;
    if (position !== undefined) this.#lastSeen = position;
    this.#intervalMs = fromDuration(interval);
    if (!this.#synced) this.#since = this.#options.clock.now();
    this.#synced = true;
    this.#options.listener.synced(this.#options.discovery, this.#intervalMs);
  }

  #skip(why: string): void {
    this.#skipped += 1;
    this.#options.listener.skipped(this.#options.discovery, why);
  }
}
