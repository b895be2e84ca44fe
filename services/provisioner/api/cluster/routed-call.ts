// One API call that may be executed on any member, and retried while partitions move.

import { X509Certificate } from 'node:crypto';
import type { ServerUnaryCall } from '@grpc/grpc-js';
import { type Clock, sleep } from '../../../../shared/async/clock.ts';
import type { CallContext } from '../../../../shared/grpc/server/handler.ts';
import type { RevokedKeys } from '../../../../shared/tls/revoked-keys.ts';
import { keySha256 } from '../../../../shared/trust/ca-pin.ts';
import type { Membership } from '../../cluster/membership.ts';
import type { PeerSettings, SettingDigests } from '../../cluster/peer-settings.ts';
import type { WebhookOwners } from '../../cluster/webhook-owners.ts';
import type { Member } from '../../model/member.ts';
import { callerOf } from '../control-status.ts';
import { callLocally, type LocalMethod } from './local-method.ts';
import type { Peers } from './peers.ts';

export interface Cluster {
  readonly membership: Membership;
  readonly webhooks: WebhookOwners;
  readonly peers: Pick<Peers, 'call'>;
  readonly revoked?: RevokedKeys | undefined;
  readonly peerSettings: Pick<PeerSettings, 'differences'>;
  readonly digestSettings: (peerToken: string, secretName?: string) => Promise<SettingDigests>;
  readonly clock: Clock;
}

const retryMs = 100;

/** Applies if the caller set no deadline. */
const defaultTimeoutMs = 600_000;

export class RoutedCall<Response = unknown> {
  readonly membership: Membership;
  readonly cluster: Cluster;
  readonly #method: LocalMethod;
  readonly #call: ServerUnaryCall<unknown, unknown>;
  readonly #context: CallContext;
  /** Monotonic milliseconds. */
  readonly #retryUntil: number;

  constructor(
    cluster: Cluster,
    method: LocalMethod,
    call: ServerUnaryCall<unknown, unknown>,
    context: CallContext,
  ) {
    this.membership = cluster.membership;
    this.cluster = cluster;
    this.#method = method;
    this.#call = call;
    this.#context = context;
    // Two leases cover a takeover. Stopping before the deadline lets the caller receive the cause.
    this.#retryUntil = cluster.clock.monotonic() + Math.min(2 * this.membership.leaseMs, this.leftMs * 0.8);
  }

  get request(): unknown {
    return this.#call.request;
  }

  /** The time until the caller's deadline. */
  get leftMs(): number {
    return Math.min(Number(this.#call.getDeadline()) - Date.now(), defaultTimeoutMs);
  }

  /** @throws RpcError */
  here(): Promise<Response> {
    this.#context.signal.throwIfAborted();
    return callLocally(this.#method, this.request, this.#call) as Promise<Response>;
  }

  /** @throws RpcError from the member's handler; PeerError */
  async at(member: Member, timeoutMs = this.leftMs): Promise<Response> {
    const { path, requestSerialize, responseDeserialize } = this.#method.definition;
    const certificate = this.#context.auth.sslPeerCertificate;
    const response = await this.cluster.peers.call(member, {
      path,
      request: requestSerialize(this.request),
      caller: callerOf(this.#context),
      callerKeyHash: certificate && keySha256(new X509Certificate(certificate.raw)),
      timeoutMs,
      signal: this.#context.signal,
    });
    return responseDeserialize(response) as Response;
  }

  /** Waits before another attempt. Returns false if there is no time for one. */
  async mayRetry(): Promise<boolean> {
    const { clock } = this.cluster;
    if (clock.monotonic() + retryMs > this.#retryUntil) return false;
    await sleep(clock, retryMs, this.#context.signal);
    return true;
  }
}

/** Returns the other members that can have hosts. */
export function livePeers({ view, self }: Pick<Membership, 'view' | 'self'>): Member[] {
  return view.members.filter(({ instance, state }) => instance !== self.instance && state !== 'DOWN');
}

/** Returns how long a call waits for a member whose answer it can do without. */
export function memberTimeoutMs({ leftMs }: Pick<RoutedCall, 'leftMs'>): number {
  return Math.min(3_000, leftMs * 0.8);
}
