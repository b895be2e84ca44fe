// Implements slipway.discovery.v1.NodeTunnelService, through which provisioners reach the nodes that call home.

import { status } from '@grpc/grpc-js';
import type { Clock } from '../../../shared/async/clock.ts';
import type {
  CallInNodesRequest,
  CallInNodesResponse,
  NodeTunnelServiceServer,
  OpenTunnelRequest,
  OpenTunnelResponse,
  ReleaseStreamRequest,
  TunnelTarget,
} from '../../../shared/gen/slipway/discovery/v1/call_home.ts';
import { invalidField, RpcError } from '../../../shared/grpc/errors.ts';
import {
  type DuplexCall,
  type DuplexHandler,
  duplexStream,
} from '../../../shared/grpc/server/duplex-call.ts';
import { unary } from '../../../shared/grpc/server/handler.ts';
import { fromDuration, toDuration } from '../../../shared/grpc/time.ts';
import { type Identity, parseBootId, parseIdentity } from '../../../shared/model/identity.ts';
import type { Logger } from '../../../shared/telemetry/logger.ts';
import {
  maxFrameBytes,
  maxTunnelsPerStream,
  maxWantedNodes,
  type Presence,
  type TunnelRefusal,
  windowBytes,
} from '../../../shared/tunnel/protocol.ts';
import type { Tunnel } from '../call-home/node-stream.ts';
import type { Switchboard, Target } from '../call-home/switchboard.ts';
import type { DiscoveryConfig } from '../config.ts';
import type { Registry } from '../registry/registry.ts';

export interface TunnelSources {
  readonly switchboard: Switchboard;
  readonly registry: Pick<Registry, 'liveCount' | 'configuredCount'>;
  readonly config: Pick<DiscoveryConfig, 'check_in_interval' | 'max_nodes'>;
}

const maxUint32 = 2 ** 32 - 1;

/** Flow control keeps a correct node below this. */
const maxBacklogBytes = 2 * windowBytes;

const maxIdleMs = 86_400_000;

const refusals: Readonly<Record<TunnelRefusal, readonly [code: status, explanation: string]>> = {
  NO_STREAM: [status.UNAVAILABLE, 'holds no stream to discovery'],
  NODE_RECONNECTING: [status.UNAVAILABLE, 'has lost its stream to discovery'],
  NODE_WAITING: [status.UNAVAILABLE, "is waiting for a place in discovery's pool of streams (max_streams)"],
  NODE_CLOSED: [status.FAILED_PRECONDITION, 'has closed its stream to discovery'],
  NODE_REBOOTED: [status.FAILED_PRECONDITION, 'has rebooted'],
  TUNNELS_LIMIT: [status.RESOURCE_EXHAUSTED, `already has ${maxTunnelsPerStream} tunnels`],
};

/** Creates the service's handlers. */
export function tunnelService(sources: TunnelSources, log: Logger, clock: Clock): NodeTunnelServiceServer {
  const { switchboard } = sources;
  return {
    openTunnel: duplexStream({ log, clock }, maxBacklogBytes, (call) => relay(switchboard, call)),
    releaseStream: unary(log, ({ target, idleFor }: ReleaseStreamRequest) => {
      const idleMs = fromDuration(idleFor);
      if (idleMs < 0) throw invalidField('idle_for', 'must not be negative');
      switchboard.release(targetArgument(target), Math.min(idleMs, maxIdleMs));
      return {};
    }),
    callInNodes: unary(log, ({ nodes }: CallInNodesRequest) => {
      if (nodes.length > maxWantedNodes) throw invalidField('nodes', `has more than ${maxWantedNodes} items`);
      const wanted = nodes.map((node) => {
        const identity = parseIdentity(node.identity);
        if (identity === undefined) throw invalidField('nodes.identity', 'is not a valid identity');
        return { identity, silentMs: fromDuration(node.silentFor) };
      });
      return callInNodes(sources, wanted);
    }),
  };
}

/** Answers a valid CallInNodes request. */
export function callInNodes(
  { switchboard, registry, config }: TunnelSources,
  nodes: readonly { readonly identity: Identity; readonly silentMs: number }[],
): CallInNodesResponse {
  const found: Record<Presence, Identity[]> = { CONNECTED: [], EXPECTED: [], OVERDUE: [] };
  for (const { identity, silentMs } of nodes) found[switchboard.callIn(identity, silentMs)].push(identity);
  return {
    connected: found.CONNECTED,
    expected: found.EXPECTED,
    waiting: found.EXPECTED.filter((identity) => switchboard.lacksPlace(identity)),
    capacity: {
      callInStreams: switchboard.callInStreams,
      checkInInterval: toDuration(config.check_in_interval),
      nodes: Math.max(registry.liveCount, registry.configuredCount),
      maxNodes: Math.min(config.max_nodes, maxUint32),
    },
  };
}

function relay(
  switchboard: Switchboard,
  call: DuplexCall<OpenTunnelResponse>,
): DuplexHandler<OpenTunnelRequest> {
  let tunnel: Tunnel | undefined;
  return {
    message: ({ message }) => {
      if (tunnel === undefined) {
        tunnel = open(
          switchboard,
          targetArgument(message?.$case === 'target' ? message.value : undefined),
          call,
        );
      } else if (message?.$case === 'frame' && message.value.data.length <= maxFrameBytes) {
        tunnel.send(message.value);
      } else {
        throw invalidField('frame', `expected a frame of at most ${maxFrameBytes} bytes`);
      }
    },
    ended: () => tunnel?.close(),
  };
}

function open(switchboard: Switchboard, target: Target, call: DuplexCall<OpenTunnelResponse>): Tunnel {
  const opened = switchboard.openTunnel(target, {
    send: (frame) => call.send({ frame }, frame.data.length),
    close: () => call.end(),
  });
  if (typeof opened !== 'string') return opened;
  const [code, explanation] = refusals[opened];
  throw new RpcError(code, `${target.identity} ${explanation}`, { reason: opened });
}

function targetArgument(target: TunnelTarget | undefined): Target {
  if (target === undefined) throw invalidField('target', 'is required in the first request');
  const identity = parseIdentity(target.identity);
  if (identity === undefined) throw invalidField('target.identity', 'is not a valid identity');
  const bootId = parseBootId(target.bootId);
  if (bootId === undefined && target.bootId !== '') throw invalidField('target.boot_id', 'is not a UUID');
  return { identity, bootId };
}
