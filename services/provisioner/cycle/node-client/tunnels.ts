// Opens tunnels to call-home nodes through whichever discovery instance holds their stream.

import type { Socket } from 'node:net';
import { type ChannelCredentials, type ServiceError, status } from '@grpc/grpc-js';
import { sleep } from '../../../../shared/async/clock.ts';
import {
  type CallInNodesResponse,
  FrameType,
  NodeTunnelServiceClient,
  type OpenTunnelResponse,
  type TunnelTarget,
  InstanceCapacity as WireCapacity,
} from '../../../../shared/gen/slipway/discovery/v1/call_home.ts';
import { callUnary } from '../../../../shared/grpc/client/call.ts';
import { describeCallFailure } from '../../../../shared/grpc/client/describe-failure.ts';
import { fromServiceError, RpcError } from '../../../../shared/grpc/errors.ts';
import { fromDuration, toDuration } from '../../../../shared/grpc/time.ts';
import { ClientPool } from '../../../../shared/tunnel/client-pool.ts';
import { TunnelSocket } from '../../../../shared/tunnel/tunnel-socket.ts';
import type { NodeAddress } from '../../model/node-agent.ts';
import type { Runtime } from '../../model/runtime.ts';
import { instanceChannelOptions } from '../sightings/instance-channel.ts';

/** A watched discovery instance. */
export interface DiscoveryInstance {
  /** The configured host:port. */
  readonly discovery: string;
  /** The instance's IP address and port; undefined if the name has not been resolved. */
  readonly address?: string;
}

export interface WantedNode {
  readonly identity: string;
  /** The time since its last check-in. */
  readonly silentMs: number;
}

export interface InstanceCapacity {
  readonly address: string;
  /** The number of nodes that rollouts should call in at once. */
  readonly callInStreams: number;
  readonly checkInIntervalMs: number;
  readonly nodes: number;
  readonly maxNodes: number;
}

export interface CallInAnswer {
  readonly connected: readonly string[];
  readonly expected: readonly string[];
  /** The expected nodes for which the pool of streams had no place. */
  readonly waiting: readonly string[];
  readonly capacity: InstanceCapacity;
}

export interface TunnelsOptions extends Pick<Runtime, 'clock' | 'signal'> {
  readonly instances: () => readonly DiscoveryInstance[];
  readonly credentials: ChannelCredentials;
  /** How long to wait for a node whose stream is missing to reconnect. At most 10 s are used. */
  readonly reconnectWaitMs: number;
}

/** Discovery allows 100. */
const streamsPerConnection = 64;
const lingerMs = 60_000;
/** A node that has not returned by then is gone, and would only occupy a worker. */
const maxReconnectWaitMs = 10_000;
const pollMs = 150;
const callTimeoutMs = 5000;

export class Tunnels {
  readonly #options: TunnelsOptions;
  readonly #pools = new Map<string, ClientPool<NodeTunnelServiceClient>>();

  constructor(options: TunnelsOptions) {
    this.#options = { ...options, reconnectWaitMs: Math.min(options.reconnectWaitMs, maxReconnectWaitMs) };
    options.signal.addEventListener('abort', () => {
      for (const pool of this.#pools.values()) pool.close();
    });
  }

  /**
   * Opens a tunnel. Asks the instance that sighted the node, and then all instances, because a node that reconnects
   * through a load balancer can arrive at any of them.
   *
   * @throws RpcError with discovery's reason if no instance has the stream; the signal's reason
   */
  async open(node: NodeAddress, signal: AbortSignal): Promise<Socket> {
    const { instances, reconnectWaitMs, clock } = this.#options;
    const target = targetOf(node);
    const deadline = clock.monotonic() + reconnectWaitMs;
    const sighted = this.#instanceOf(node);
    let round = sighted === undefined ? instances() : [sighted];
    for (;;) {
      const result = await this.#openAtAny(round, target, signal);
      if (result instanceof TunnelSocket) return result.asSocket();
      const askedAll = round.length >= instances().length;
      const final = finalRefusal(
        result,
        round.length === 1 ? 0 : round.findIndex((each) => each.address === sighted?.address),
      );
      if (askedAll && (final !== undefined || clock.monotonic() + pollMs >= deadline)) {
        throw final ?? mostSpecific(result);
      }
      if (askedAll) await sleep(clock, pollMs, signal);
      round = instances();
    }
  }

  /** Lets the node's stream give way to waiting nodes for `idleMs`. Discovery's idle timeout covers a failure. */
  release(node: NodeAddress, idleMs: number): void {
    const instance = this.#instanceOf(node);
    if (instance === undefined) return;
    const { client, release } = this.#poolOf(instance).acquire();
    const request = { target: targetOf(node), idleFor: toDuration(idleMs) };
    callUnary(client.releaseStream.bind(client), request, { timeoutMs: callTimeoutMs }).then(
      () => release(false),
      () => release(true),
    );
  }

  /** Asks every instance to hold the nodes' streams. Returns each instance's answer, or undefined if it gave none. */
  callIn(nodes: readonly WantedNode[]): Promise<(CallInAnswer | undefined)[]> {
    const ask = async (instance: DiscoveryInstance) => {
      const { client, release } = this.#poolOf(instance).acquire();
      try {
        const response = await callUnary(
          client.callInNodes.bind(client),
          { nodes: nodes.map(({ identity, silentMs }) => ({ identity, silentFor: toDuration(silentMs) })) },
          { timeoutMs: callTimeoutMs },
        );
        release(false);
        return answerOf(instance.address ?? instance.discovery, response);
      } catch {
        release(true);
        return undefined;
      }
    };
    return Promise.all(this.#options.instances().map(ask));
  }

  /** Returns the first tunnel that opens, or each instance's error. */
  async #openAtAny(
    instances: readonly DiscoveryInstance[],
    target: TunnelTarget,
    signal: AbortSignal,
  ): Promise<TunnelSocket | RpcError[]> {
    signal.throwIfAborted();
    const attempts = instances.map((instance) => this.#openAt(instance, target));
    const cancelAll = (except?: TunnelSocket) => {
      for (const { socket } of attempts) if (socket !== except) socket.destroy();
    };
    const onAbort = () => cancelAll();
    signal.addEventListener('abort', onAbort);
    try {
      const socket = await Promise.any(attempts.map(({ opened }) => opened));
      cancelAll(socket);
      return socket;
    } catch (error) {
      signal.throwIfAborted();
      if (error instanceof AggregateError) return error.errors;
      throw error;
    } finally {
      signal.removeEventListener('abort', onAbort);
    }
  }

  #openAt(instance: DiscoveryInstance, target: TunnelTarget) {
    const { clock, reconnectWaitMs } = this.#options;
    const { client, release } = this.#poolOf(instance).acquire();
    const call = client.openTunnel();
    let isOpen = false;
    let timedOut = false;
    let closeTimer = clock.setTimer(Math.max(reconnectWaitMs, 1000), () => {
      timedOut = true;
      call.cancel();
    });
    const socket = new TunnelSocket({
      send: (value) => call.write({ message: { $case: 'frame', value } }),
      close: () => {
        closeTimer.cancel();
        if (!isOpen) return call.cancel();
        call.end();
        closeTimer = clock.setTimer(callTimeoutMs, () => call.cancel());
      },
    });
    const opened = new Promise<TunnelSocket>((resolve, reject) => {
      call.on('data', ({ frame }: OpenTunnelResponse) => {
        if (frame?.type === FrameType.OPEN) {
          isOpen = true;
          closeTimer.cancel();
          resolve(socket);
        } else if (frame !== undefined) {
          socket.receive(frame);
        }
      });
      call.on('error', (cause: ServiceError) => {
        reject(refusalOf(instance, timedOut ? undefined : fromServiceError(cause)));
        socket.destroy();
      });
      call.on('end', () => {
        reject(refusalOf(instance, undefined));
        socket.closeFromRemote();
      });
    });
    call.once('status', ({ code, metadata }) => {
      isOpen = false;
      closeTimer.cancel();
      // A status without metadata comes from the channel, not from discovery.
      release(code === status.UNAVAILABLE && Object.keys(metadata.getMap()).length === 0);
    });
    call.write({ message: { $case: 'target', value: target } });
    return { socket, opened };
  }

  #instanceOf({ discoveryAddress }: NodeAddress): DiscoveryInstance | undefined {
    return this.#options
      .instances()
      .find(({ address }) => address !== undefined && address === discoveryAddress);
  }

  #poolOf({ discovery, address = discovery }: DiscoveryInstance): ClientPool<NodeTunnelServiceClient> {
    const { credentials, clock, instances } = this.#options;
    let pool = this.#pools.get(address);
    if (pool === undefined) {
      const current = new Set(instances().map((instance) => instance.address ?? instance.discovery));
      for (const [key, unused] of this.#pools)
        if (!current.has(key) && this.#pools.delete(key)) unused.close();
      const connect = () =>
        new NodeTunnelServiceClient(address, credentials, instanceChannelOptions(discovery));
      pool = new ClientPool({ connect, streamsPerConnection, lingerMs, clock });
      this.#pools.set(address, pool);
    }
    return pool;
  }
}

/** Converts the response of the instance at this address. */
export function answerOf(address: string, { capacity, ...nodes }: CallInNodesResponse): CallInAnswer {
  const { checkInInterval, ...counts } = capacity ?? WireCapacity.create();
  return { ...nodes, capacity: { ...counts, address, checkInIntervalMs: fromDuration(checkInInterval) } };
}

function targetOf({ identity = '', bootId = '', anyBoot = false }: NodeAddress): TunnelTarget {
  return { identity, bootId: anyBoot ? '' : bootId };
}

/**
 * Returns the refusal that makes waiting pointless, if there is one.
 *
 * @param trusted the index of the instance that last had the stream. The others may know an outdated state.
 */
function finalRefusal(refusals: readonly RpcError[], trusted: number): RpcError | undefined {
  if (refusals.some(({ reason }) => reason === 'NODE_RECONNECTING')) return undefined;
  const rebooted = refusals.find(({ reason }) => reason === 'NODE_REBOOTED');
  const known = refusals[trusted];
  return (
    rebooted ?? (known?.reason === 'NODE_WAITING' || known?.reason === 'NODE_CLOSED' ? known : undefined)
  );
}

/** @param error undefined if discovery did not answer */
function refusalOf(
  { discovery, address = discovery }: DiscoveryInstance,
  error: RpcError | undefined,
): RpcError {
  if (error !== undefined && error.reason !== '') return error;
  const why = error === undefined ? 'no answer' : describeCallFailure(error.message);
  return new RpcError(status.UNAVAILABLE, `cannot open a tunnel through discovery ${address}: ${why}`);
}

/** An instance that cannot be asked may hold the stream, so its error says more than another's NO_STREAM. */
function mostSpecific(errors: readonly RpcError[]): RpcError {
  return (
    errors.find(({ reason }) => reason !== 'NO_STREAM') ??
    errors[0] ??
    new RpcError(status.UNAVAILABLE, 'no discovery service is watched')
  );
}
