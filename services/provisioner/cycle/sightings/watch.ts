// Watches one discovery instance: receives its snapshot, then follows its events. After a disconnection, it
// reconnects with backoff and resumes from the last position.

import { validate as isUuid } from 'uuid';
import { backoffMs } from '../../../../shared/async/backoff.ts';
import { sleep } from '../../../../shared/async/clock.ts';
import { formatDuration } from '../../../../shared/config/durations.ts';
import { messageOf } from '../../../../shared/errors.ts';
import type {
  Position,
  Synced,
  NodeEvent as WireEvent,
} from '../../../../shared/gen/slipway/discovery/v1/discovery.ts';
import { describeCallFailure } from '../../../../shared/grpc/client/describe-failure.ts';
import { fromDuration } from '../../../../shared/grpc/time.ts';
import { type AcknowledgedCheckIn, maxAcknowledgedCheckIns } from '../../../../shared/model/check-in.ts';
import type { NodeEvent } from '../../model/node-event.ts';
import type { RevocationKind } from '../../model/revocation.ts';
import type { Runtime } from '../../model/runtime.ts';
import { InvalidEventError, toNodeEvent } from './convert.ts';
import type { CopyGuard } from './copy-guard.ts';
import type { DiscoveryClient, PublishedBinding, WatchMessage } from './discovery-client.ts';

/**
 * Callbacks from a watch. `discovery` is the service's configured address, and `address` is the instance's own
 * address. It is undefined if the name could not be resolved.
 */
export interface WatchListener {
  event(event: NodeEvent): void;
  /** An invalid event was skipped. */
  skipped(discovery: string, why: string): void;
  /** The snapshot or the missed events have been delivered. Live events follow. */
  synced(discovery: string, intervalMs: number, address?: string): void;
  /** Called once per failed connection. `wasSynced` is true if the watch was connected until now. */
  lost(discovery: string, why: string, wasSynced: boolean, address?: string): void;
  /** The name no longer resolves to the instance, and its watch has been stopped. */
  removed?(discovery: string, address: string): void;
}

/** One connection to a discovery service. */
export type DiscoveryConnection = Pick<DiscoveryClient, 'watch' | 'discover' | 'close'> &
  Partial<Pick<DiscoveryClient, 'setBindings' | 'addRevocations' | 'acknowledge' | 'sendHeartbeat'>>;

/** Keeps a discovery instance's copy of the bindings current. */
export interface BindingFeed {
  /** Called for each connection. The signal is aborted when it ends. */
  start(send: (bindings: readonly PublishedBinding[]) => Promise<void>, signal: AbortSignal): void;
}

/** Opens a connection to the instance at `address`, which belongs to the service configured as `discovery`. */
export type ConnectDiscovery = (address: string, discovery: string) => DiscoveryConnection;

export interface WatchOptions extends Pick<Runtime, 'clock' | 'random'> {
  /** host:port as configured. */
  readonly discovery: string;
  /** The instance's IP address and port. Defaults to `discovery`. */
  readonly address?: string;
  /** Returns true if a watch is following the discovery process with this epoch. */
  readonly isWatched?: (epoch: string) => boolean;
  /** Components to watch; empty for all. */
  readonly components: readonly string[];
  readonly connect: ConnectDiscovery;
  readonly listener: WatchListener;
  readonly bindings?: BindingFeed;
  readonly copyGuard?: Pick<CopyGuard, 'admit' | 'halted' | 'whyHalted'> | undefined;
}

export interface WatchStatus {
  readonly discovery: string;
  /** The instance's IP address and port; undefined if the name has not been resolved. */
  readonly address?: string;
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

/** How often a duplicate checks whether the other watch of its instance has ended. */
const duplicateCheckMs = 1_000;

export class Watch {
  readonly #options: WatchOptions;
  /** One controller per watch: Node would report many listeners on a shared signal as a leak. */
  readonly #stop = new AbortController();
  readonly #address: string;
  #client: DiscoveryConnection | undefined;
  /** The number of revocations that each connection has acknowledged. */
  readonly #sentRevocations: Record<RevocationKind, WeakMap<DiscoveryConnection, number>> = {
    operators: new WeakMap(),
    tokens: new WeakMap(),
  };
  #followedEpoch: string | undefined;
  #isDuplicate = false;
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
    this.#address = options.address ?? options.discovery;
    this.#since = options.clock.now();
  }

  get discovery(): string {
    return this.#options.discovery;
  }

  get isConnected(): boolean {
    return this.#synced;
  }

  /** The epoch of the process that the open stream follows; undefined if there is none. */
  get followedEpoch(): string | undefined {
    return this.#followedEpoch;
  }

  /** True while this watch is idle, because another one follows the same process at another address. */
  get isDuplicate(): boolean {
    return this.#isDuplicate;
  }

  get status(): WatchStatus {
    return {
      discovery: this.discovery,
      address: this.#address,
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
    const { clock, random, discovery, listener, copyGuard } = this.#options;
    const { signal } = this.#stop;
    for (let failures = 1; !signal.aborted; failures++) {
      const why = await this.#watchOnce();
      if (signal.aborted) return;
      if (this.#isDuplicate) {
        await this.#waitForOtherWatch();
        continue;
      }
      const wasSynced = this.#synced;
      this.#synced = false;
      this.#lastError = why;
      if (wasSynced) {
        this.#since = clock.now();
        failures = 1;
      }
      listener.lost(discovery, why, wasSynced, this.#address);
      if (copyGuard?.halted.aborted) return;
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

  /** @throws RpcError */
  async acknowledge(checkIns: readonly AcknowledgedCheckIn[], timeoutMs: number): Promise<void> {
    for (let first = 0; first < checkIns.length; first += maxAcknowledgedCheckIns)
      await this.#client?.acknowledge?.(checkIns.slice(first, first + maxAcknowledgedCheckIns), timeoutMs);
  }

  /** Sends the hashes that the connection lacks, from an append-only list. Returns the cause if that fails. */
  async sendRevocations(
    kind: RevocationKind,
    hashes: readonly string[],
    timeoutMs: number,
  ): Promise<string | undefined> {
    const client = this.#client;
    if (client === undefined) return this.#lastError || 'not connected';
    const sent = this.#sentRevocations[kind];
    const unsent = hashes.slice(sent.get(client));
    try {
      if (unsent.length > 0) await client.addRevocations?.(kind, unsent, timeoutMs);
      sent.set(client, hashes.length);
      return undefined;
    } catch (error) {
      return describeCallFailure(messageOf(error));
    }
  }

  async #waitForOtherWatch(): Promise<void> {
    const { clock, isWatched } = this.#options;
    const { signal } = this.#stop;
    do await sleep(clock, duplicateCheckMs, signal).catch(() => {});
    while (!signal.aborted && isWatched?.(this.#lastSeen.epoch));
    this.#isDuplicate = false;
  }

  /** @returns why the connection ended */
  async #watchOnce(): Promise<string> {
    // Each attempt has a new client, which has no leftover gRPC backoff.
    const client = this.#options.connect(this.#address, this.#options.discovery);
    const { bindings, copyGuard } = this.#options;
    const ended = new AbortController();
    const end = () => ended.abort();
    for (const signal of [this.#stop.signal, copyGuard?.halted])
      signal?.addEventListener('abort', end, { signal: ended.signal });
    try {
      const send = client.sendHeartbeat?.bind(client);
      const whyNot = send && (await copyGuard?.admit((own) => send(own, ended.signal), ended.signal));
      if (whyNot !== undefined) return whyNot;
      // Revocations also use this connection, so a copy must not offer it.
      this.#client = client;
      bindings?.start(async (entries) => await client.setBindings?.(entries, ended.signal), ended.signal);
      const why = await this.#follow(client, ended.signal);
      return copyGuard?.whyHalted ?? why;
    } finally {
      ended.abort();
      this.#client = undefined;
      this.#followedEpoch = undefined;
      client.close();
    }
  }

  async #follow(client: DiscoveryConnection, signal: AbortSignal): Promise<string> {
    const { clock, components } = this.#options;
    if (signal.aborted) return 'the watch was stopped';
    return await new Promise((resolve) => {
      let why: string | undefined;
      const request = { resume: this.#position, filter: { components: [...components], labels: {} } };
      const cancel = client.watch(
        request,
        (message) => {
          firstMessageTimer.cancel();
          if (this.#accepts(message)) this.#handleMessage(message);
          else cancel();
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

  /** Returns false if the watch is stopped, or if the stream's first epoch shows that it is a duplicate. */
  #accepts({ message }: WatchMessage): boolean {
    if (this.#isDuplicate || this.#stop.signal.aborted) return false;
    if (this.#followedEpoch !== undefined) return true;
    const epoch = message?.$case === 'synced' ? message.value.position?.epoch : message?.value.epoch;
    // Only a UUID is certain to differ between processes.
    if (epoch === undefined || !isUuid(epoch)) return true;
    this.#isDuplicate = !this.#synced && (this.#options.isWatched?.(epoch) ?? false);
    if (this.#isDuplicate) this.#lastSeen = { epoch, revision: 0n };
    else this.#followedEpoch = epoch;
    return !this.#isDuplicate;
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
      converted = toNodeEvent(event, this.#options.discovery, this.#address);
    } catch (error) {
      if (!(error instanceof InvalidEventError)) throw error;
      this.#skip(error.message);
      return;
    }
    if (converted.type === 'PROVISIONED' && !this.#synced) converted = { ...converted, isReplayed: true };
    this.#options.listener.event(converted);
  }

  #handleSynced({ position, interval }: Synced): void {
    this.#position = position;
    if (position !== undefined) this.#lastSeen = position;
    this.#intervalMs = fromDuration(interval);
    if (!this.#synced) this.#since = this.#options.clock.now();
    this.#synced = true;
    this.#options.listener.synced(this.#options.discovery, this.#intervalMs, this.#address);
  }

  #skip(why: string): void {
    this.#skipped += 1;
    this.#options.listener.skipped(this.#options.discovery, why);
  }
}
