// Calls the other members of the cluster.

import { type ChannelCredentials, status } from '@grpc/grpc-js';
import { messageOf } from '../../../../shared/errors.ts';
import {
  type ForwardResponse,
  PeerServiceClient,
} from '../../../../shared/gen/slipway/provisioner/v1/cluster.ts';
import { callUnary } from '../../../../shared/grpc/client/call.ts';
import { serviceChannelOptions } from '../../../../shared/grpc/client/channel.ts';
import { describeCallFailure } from '../../../../shared/grpc/client/describe-failure.ts';
import { RpcError } from '../../../../shared/grpc/errors.ts';
import { decodeDetails } from '../../../../shared/grpc/status-details.ts';
import type { Membership } from '../../cluster/membership.ts';
import type { ForwardResult } from '../../cluster/metrics.ts';
import type { SettingDigests } from '../../cluster/peer-settings.ts';
import type { Member } from '../../model/member.ts';

/** A member did not execute a call, or its response was lost. */
export class PeerError extends Error {
  override readonly name = 'PeerError';
  /** True if the call certainly had no effect. */
  readonly notExecuted: boolean;
  /** The message without the member's name, for text that already has it. */
  readonly detail: string;

  constructor(
    { name, address }: Pick<Member, 'name' | 'address'>,
    why: string,
    notExecuted: boolean,
    cause?: RpcError,
  ) {
    super(`member ${name} at ${address}: ${why}`, { cause });
    this.detail = `${why} (at ${address})`;
    this.notExecuted = notExecuted;
  }
}

/** Returns why a call to a member failed, without the member's name. */
export function whyMemberFailed(error: unknown): string {
  return error instanceof PeerError ? error.detail : messageOf(error);
}

/** Returns true if a member refused a call because its release lacks the RPC. */
export function isUnknownRpc(error: unknown): boolean {
  if (!(error instanceof PeerError && error.cause instanceof RpcError)) return false;
  return error.cause.code === status.UNIMPLEMENTED;
}

export interface PeerCall {
  readonly path: string;
  readonly request: Buffer;
  readonly caller: string;
  readonly callerKeyHash?: string | undefined;
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
}

type CallLimits = Pick<PeerCall, 'timeoutMs' | 'signal'>;

export interface PeersOptions {
  readonly membership: Pick<Membership, 'view' | 'onChange'>;
  readonly credentials: ChannelCredentials;
  readonly observe: (result: ForwardResult) => void;
}

/** The largest response is TestHelper's. */
const channelOptions = { ...serviceChannelOptions, 'grpc.max_receive_message_length': 41 << 20 };

const settingsTimeoutMs = 10_000;

export class Peers {
  readonly #options: PeersOptions;
  /** By instance ID, so that a restarted member gets a channel without leftover backoff. */
  readonly #peers = new Map<string, { client: PeerServiceClient; calls: Set<AbortController> }>();

  constructor(options: PeersOptions) {
    this.#options = options;
    options.membership.onChange(() => {
      const live = options.membership.view.members.filter(({ state }) => state !== 'DOWN');
      for (const instance of this.#peers.keys()) {
        if (!live.some((member) => member.instance === instance)) this.#drop(instance);
      }
    });
  }

  /**
   * Executes a call on another member, and returns the encoded response. A frozen member delays the call only until
   * its lease is revoked.
   *
   * @throws RpcError from the member's handler; PeerError; the signal's reason
   */
  async call(member: Member, { timeoutMs, signal, ...call }: PeerCall): Promise<Buffer> {
    const { client, calls } = this.#peerOf(member);
    const aborter = new AbortController();
    const abort = () => aborter.abort(signal.reason);
    signal.throwIfAborted();
    signal.addEventListener('abort', abort, { once: true });
    calls.add(aborter);
    let result: ForwardResponse;
    try {
      const request = { ...call, peerToken: member.peerToken };
      const limits = { timeoutMs, signal: aborter.signal };
      result = await callUnary(client.forward.bind(client), request, limits);
    } catch (error) {
      signal.throwIfAborted();
      throw error instanceof RpcError ? this.#classify(member, error) : error;
    } finally {
      calls.delete(aborter);
      signal.removeEventListener('abort', abort);
    }
    this.#options.observe('ANSWERED');
    const { response, code, message, details } = result;
    if (code !== status.OK) throw new RpcError(code, message, decodeDetails(Buffer.from(details)));
    return Buffer.from(response);
  }

  /** @throws RpcError */
  async settingsOf(member: Member, secretName?: string): Promise<SettingDigests> {
    const { client } = this.#peerOf(member);
    const request = { peerToken: member.peerToken, secretName };
    return (await callUnary(client.getSettings.bind(client), request, { timeoutMs: settingsTimeoutMs }))
      .digests;
  }

  /** Returns the member's survey as JSON text. @throws RpcError */
  async survey(member: Member, queryJson: string, timeoutMs: number): Promise<string> {
    const { client } = this.#peerOf(member);
    const request = { peerToken: member.peerToken, queryJson };
    return (await callUnary(client.surveyNodes.bind(client), request, { timeoutMs })).resultJson;
  }

  /** Returns the member's share of a plan as JSON text. @throws RpcError; the signal's reason */
  async planShare(member: Member, requestJson: string, limits: CallLimits): Promise<string> {
    const { client } = this.#peerOf(member);
    const request = { peerToken: member.peerToken, requestJson };
    return (await callUnary(client.planShare.bind(client), request, limits)).shareJson;
  }

  /** @param files an encoded RevisionFiles @throws RpcError; the signal's reason */
  async loadCandidate(member: Member, files: Buffer, limits: CallLimits): Promise<void> {
    const { client } = this.#peerOf(member);
    await callUnary(client.loadCandidate.bind(client), { peerToken: member.peerToken, files }, limits);
  }

  close(): void {
    for (const instance of this.#peers.keys()) this.#drop(instance);
  }

  #classify(member: Member, error: RpcError): PeerError {
    this.#options.observe(error.reason === 'NOT_OWNER' ? 'ANSWERED' : 'UNREACHABLE');
    // Forward fails with a reason only before it runs the handler.
    const notExecuted = error.neverConnected || error.reason !== '' || error.code === status.UNIMPLEMENTED;
    return new PeerError(member, describeCallFailure(error.message), notExecuted, error);
  }

  #peerOf({ instance, address }: Member) {
    return this.#peers.getOrInsertComputed(instance, () => ({
      client: new PeerServiceClient(address, this.#options.credentials, channelOptions),
      calls: new Set<AbortController>(),
    }));
  }

  #drop(instance: string): void {
    const peer = this.#peers.get(instance);
    this.#peers.delete(instance);
    for (const call of peer?.calls ?? []) call.abort(new RpcError(status.UNAVAILABLE, 'it left the cluster'));
    peer?.client.close();
  }
}
