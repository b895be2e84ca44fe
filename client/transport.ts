// Holds the channels to one service, and fails over between its addresses. Messages are the generated wire types.
//
// Before the first request to a provisioner's address, it checks the version with GetStatus. Only a success is cached, so
// a client that was refused works again after the provisioner's upgrade. A hung discovery or member delays that check by
// up to 3 s.

import { setMaxListeners } from 'node:events';
import { type ClientReadableStream, status } from '@grpc/grpc-js';
import { raceAbort, systemClock } from '../shared/async/clock.ts';
import {
  type GetStatusResponse,
  ProvisionerServiceService,
} from '../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { callUnary, type UnaryMethod } from '../shared/grpc/client/call.ts';
import { GuardedCredentials } from '../shared/grpc/client/guarded-credentials.ts';
import { RpcError } from '../shared/grpc/errors.ts';
import { isCertificateRejected, isServiceUnverified } from './certificate-failure.ts';
import { ChannelPool } from './channel-pool.ts';
import type { Identity } from './identity.ts';
import { assertSupportedVersion, tooOldReason } from './provisioner-version.ts';
import { assertRestoredSite, whyOtherSite } from './restore-check.ts';
import type { Settings, SettingsSources } from './settings.ts';
import { stalenessOf } from './staleness.ts';

/** A method of a generated service definition, such as `FleetServiceService.getFleetTotals`. */
export interface Method<Req, Res> {
  readonly path: string;
  readonly requestSerialize: (request: Req) => Buffer;
  readonly responseDeserialize: (bytes: Buffer) => Res;
}

export interface StreamOptions {
  /** The deadline of the version check. The stream has none. */
  readonly timeoutMs: number;
  /** Ends the wait for that check. */
  readonly signal?: AbortSignal;
}

/** By the API's naming convention, these methods change nothing and can be repeated. */
const readOnlyMethod = /\/(?:Get|List)\w+$/;

const { getStatus } = ProvisionerServiceService;
const staleWarningIntervalMs = 60_000;

export class Transport {
  readonly addresses: readonly string[];
  readonly #peer: Settings['peer'];
  /** Undefined for plaintext. */
  readonly #identity: Identity | undefined;
  readonly #restore: Settings['restore'];
  readonly #warn: SettingsSources['warn'];
  readonly #channels: ChannelPool;
  readonly #closed = new AbortController();
  /** The addresses whose provisioner has passed the version check. */
  readonly #supported = new Set<string>();
  /** The GetStatus calls in progress, by `statusCallKey`. */
  readonly #statusCalls = new Map<string, Promise<unknown>>();
  #preferred = 0;
  #filesVersion = 0;
  #hasWarned = false;
  /** Monotonic milliseconds. */
  #staleWarningDueAt = Number.NEGATIVE_INFINITY;

  private constructor(
    { peer, addresses, restore }: Settings,
    warn: SettingsSources['warn'],
    identity?: Identity,
  ) {
    this.addresses = addresses;
    this.#peer = peer;
    this.#restore = restore;
    this.#warn = warn;
    this.#identity = identity;
    this.#channels = new ChannelPool(identity?.credentials ?? new GuardedCredentials(systemClock));
    // A connection keeps the certificates of its handshake, and is closed when one expires or its CA is dropped.
    identity?.onChange(() => {
      this.#filesVersion++;
      this.#channels.drainAll();
    });
    setMaxListeners(0, this.#closed.signal);
  }

  /**
   * Loads the TLS files. Channels connect at their first call.
   *
   * @throws SettingsError if a file cannot be used
   */
  static async open(
    settings: Settings,
    messages: Pick<SettingsSources, 'nameOf' | 'warn'>,
  ): Promise<Transport> {
    const { peer, tls } = settings;
    if (tls === undefined) return new Transport(settings, messages.warn);
    // The certificate code dominates the startup time, so it is imported only if TLS is used.
    const { openIdentity } = await import('./identity.ts');
    return new Transport(settings, messages.warn, await openIdentity(tls, peer, messages));
  }

  /** Aborted by `close`. */
  get closed(): AbortSignal {
    return this.#closed.signal;
  }

  /** The address that the next call tries first. */
  get address(): string {
    return this.addresses[this.#preferred] ?? '';
  }

  /** Increases whenever changed TLS files are loaded. A call uses the files that are loaded when it starts. */
  get filesVersion(): number {
    return this.#filesVersion;
  }

  /**
   * Makes a unary call, and tries each address at most once. A request that changes something moves to the next
   * address only if it was never sent. A call that fails because of outdated TLS files is repeated with the new ones.
   *
   * @param timeoutMs applies to each address
   * @throws RpcError
   */
  async call<Req, Res>(method: Method<Req, Res>, request: Req, timeoutMs: number): Promise<Res> {
    const untried = new Set(this.addresses);
    for (let { address } = this; ;) {
      untried.delete(address);
      const { filesVersion } = this;
      let isRepeatable = true;
      try {
        if (method.path === getStatus.path) {
          const answer = await this.#fetchStatus(address, timeoutMs);
          this.#warnIfOtherSite(address, answer);
          return answer as Res;
        }
        if (!readOnlyMethod.test(method.path)) await this.#checkRestore(address, timeoutMs);
        await this.#checkVersion(address, timeoutMs);
        isRepeatable = readOnlyMethod.test(method.path);
        const response = await this.#callAt(address, method, request, timeoutMs);
        this.#warnIfStale(response);
        return response;
      } catch (error) {
        if (!(error instanceof RpcError)) throw error;
        if (isCertificateRejected(error) || (isServiceUnverified(error) && error.neverConnected)) {
          await this.reloadFiles(this.closed);
          if (this.filesVersion !== filesVersion) continue;
        }
        if (!isUnreachable(error)) throw error;
        this.failOver(address, error);
        const [next] = untried;
        if (next === undefined || !(error.neverConnected || isRepeatable)) throw error;
        address = untried.has(this.address) ? this.address : next;
      }
    }
  }

  /** Opens a server stream, which the caller must cancel. @throws RpcError of the version check, or the signal's reason */
  async stream<Req, Res>(
    address: string,
    method: Method<Req, Res>,
    request: Req,
    { timeoutMs, signal = this.closed }: StreamOptions,
  ): Promise<ClientReadableStream<Res>> {
    await raceAbort(this.#checkVersion(address, timeoutMs), signal);
    this.closed.throwIfAborted();
    const { path, requestSerialize, responseDeserialize } = method;
    return this.#channels.start(address, (client) =>
      client.makeServerStreamRequest(path, requestSerialize, responseDeserialize, request),
    );
  }

  /** Loads changed TLS files now. If they are unusable, waits a few seconds for them, or until the signal is aborted. */
  async reloadFiles(signal: AbortSignal): Promise<void> {
    await this.#identity?.reload(signal);
  }

  /** Makes later calls prefer the address after the one that failed. */
  failOver(address: string, error: RpcError): void {
    if (address === this.address) this.#preferred = (this.#preferred + 1) % this.addresses.length;
    if (error.code !== status.DEADLINE_EXCEEDED) return;
    // grpc-js has no handshake timeout, so it would wait forever on a connection whose peer stays silent. A ready
    // connection is left to keepalive, because other calls may be using it.
    this.#channels.abortConnect(address);
  }

  /** Cancels the calls in progress and closes the channels. */
  close(): void {
    this.#closed.abort(new RpcError(status.CANCELLED, 'the client is closed'));
    this.#channels.close();
    this.#identity?.close();
  }

  #callAt<Req, Res>(
    address: string,
    method: Method<Req, Res>,
    request: Req,
    timeoutMs: number,
  ): Promise<Res> {
    const { path, requestSerialize, responseDeserialize } = method;
    const invoke: UnaryMethod<Req, Res> = (message, metadata, options, callback) =>
      this.#channels.start(address, (client) =>
        client.makeUnaryRequest(
          path,
          requestSerialize,
          responseDeserialize,
          message,
          metadata,
          options,
          (error, response) => callback(error, response as Res),
        ),
      );
    return callUnary(invoke, request, { timeoutMs, signal: this.closed });
  }

  /** @throws RpcError, also if the provisioner is too old */
  #fetchStatus(address: string, timeoutMs: number): Promise<GetStatusResponse> {
    const key = statusCallKey(address, timeoutMs);
    const call = this.#callAt(address, getStatus, {}, timeoutMs)
      .then((answer) => {
        this.#supported.delete(address);
        assertSupportedVersion(address, answer);
        this.#supported.add(address);
        return answer;
      })
      .finally(() => this.#statusCalls.delete(key));
    this.#statusCalls.set(key, call);
    return call;
  }

  /** @throws RpcError if the provisioner is too old, or has not answered */
  async #checkVersion(address: string, timeoutMs: number): Promise<void> {
    if (this.#peer !== 'provisioner' || this.#supported.has(address)) return;
    try {
      await (this.#statusCalls.get(statusCallKey(address, timeoutMs)) ??
        this.#fetchStatus(address, timeoutMs));
    } catch (error) {
      if (!isStatusWithheld(error)) throw error;
    }
  }

  /** Runs before every change, because another provisioner can take the address at any time. @throws RpcError */
  async #checkRestore(address: string, timeoutMs: number): Promise<void> {
    if (this.#restore === undefined) return;
    assertRestoredSite(this.#restore, address, await this.#fetchStatus(address, timeoutMs));
  }

  #warnIfStale(response: unknown): void {
    const message = stalenessOf(response);
    if (message === undefined || systemClock.monotonic() < this.#staleWarningDueAt) return;
    this.#staleWarningDueAt = systemClock.monotonic() + staleWarningIntervalMs;
    this.#warn(message);
  }

  #warnIfOtherSite(address: string, answer: GetStatusResponse): void {
    const why = this.#restore && whyOtherSite(this.#restore, address, answer);
    if (why === undefined || this.#hasWarned) return;
    this.#hasWarned = true;
    this.#warn(`${why}, so the context can only read it`);
  }
}

/** Only calls with the same timeout share a version check, so that none waits for another's deadline. */
function statusCallKey(address: string, timeoutMs: number): string {
  return `${address} ${timeoutMs}`;
}

/**
 * Returns true if the certificate's roles do not include GetStatus, or the port belongs to another service. The request
 * can then at most list refusals, and its own error names its RPC and the role that it needs.
 */
function isStatusWithheld(error: unknown): boolean {
  if (!(error instanceof RpcError) || error.reason === tooOldReason) return false;
  return error.code === status.PERMISSION_DENIED || error.code === status.UNIMPLEMENTED;
}

/** If a reason is set, the service itself answered and reports that something else is unreachable. */
function isUnreachable({ code, reason }: RpcError): boolean {
  return (code === status.UNAVAILABLE || code === status.DEADLINE_EXCEEDED) && reason === '';
}
