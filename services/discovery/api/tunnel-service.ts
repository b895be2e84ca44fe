// Implements slipway.discovery.v1.NodeTunnelService, through which provisioners reach the nodes that call home.

import { status } from '@grpc/grpc-js';
import type { Clock } from '../../../shared/async/clock.js';
import type {
  CallInNodesRequest,
  NodeTunnelServiceServer,
  OpenTunnelRequest,
  OpenTunnelResponse,
  ReleaseStreamRequest,
  TunnelTarget,
} from '../../../shared/gen/slipway/discovery/v1/call_home.js';
import { invalidField, RpcError } from '../../../shared/grpc/errors.js';
import {
  type DuplexCall,
  type DuplexHandler,
  duplexStream,
} from '../../../shared/grpc/server/duplex-call.js';
import { unary } from '../../../shared/grpc/server/handler.js';
import { fromDuration } from '../../../shared/grpc/time.js';
import { parseBootId, parseIdentity } from '../../../shared/model/identity.js';
import type { Logger } from '../../../shared/telemetry/logger.js';
import {
  maxFrameBytes,
  maxTunnelsPerStream,
  maxWantedNodes,
  type Presence,
  type TunnelRefusal,
  windowBytes,
} from '../../../shared/tunnel/protocol.js';
import type { Tunnel } from '../call-home/node-stream.js';
import type { Switchboard, Target } from '../call-home/switchboard.js';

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
export function tunnelService(switchboard: Switchboard, log: Logger, clock: Clock): NodeTunnelServiceServer {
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
      const found: Record<Presence, string[]> = { CONNECTED: [], EXPECTED: [], OVERDUE: [] };
      for (const node of nodes) {
        const identity = parseIdentity(node.identity);
        if (identity === undefined) throw invalidField('nodes.identity', 'is not a valid identity');
        found[switchboard.callIn(identity, fromDuration(node.silentFor))].push(identity);
      }
      return { connected: found.CONNECTED, expected: found.EXPECTED };
    }),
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
