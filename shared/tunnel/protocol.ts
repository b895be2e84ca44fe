// Constants and helpers of the tunnel protocol in proto/slipway/discovery/v1/call_home.proto.

import { hash } from 'node:crypto';
import type { Frame, FrameType } from '../gen/slipway/discovery/v1/call_home.ts';

/** Half of the largest message that discovery accepts from a node. */
export const maxFrameBytes = 32 << 10;

/**
 * The unacknowledged data in each direction of a tunnel to a call-home node.
 * @limit discovery The sender waits. Discovery closes a CallHome stream whose unread data exceeds this for each
 * possible tunnel plus one.
 */
export const windowBytes = 256 << 10;

/** The tunnels on one CallHome stream. @limit discovery `RESOURCE_EXHAUSTED`, `TUNNELS_LIMIT`. */
export const maxTunnelsPerStream = 8;

/** The limit for one CallInNodes request. */
export const maxWantedNodes = 200;

/** Whether a node can be called now, is still to check in, or should have answered. */
export type Presence = 'CONNECTED' | 'EXPECTED' | 'OVERDUE';

/** A stream is dead after this many heartbeat intervals without a message. */
export const missedHeartbeats = 3;

/** Discovery sends this response header if it accepts keepalives on a node's stream. */
export const keepaliveHeader = 'slipway-keepalive';

/** A keepalive is a heartbeat from the node with this number, which no echo has. */
export const keepaliveNumber = 0;

/** The stable reasons for which discovery refuses a tunnel. */
export const tunnelRefusals = [
  'NO_STREAM',
  'NODE_RECONNECTING',
  'NODE_WAITING',
  'NODE_CLOSED',
  'NODE_REBOOTED',
  'TUNNELS_LIMIT',
] as const;

export type TunnelRefusal = (typeof tunnelRefusals)[number];

const noData = Buffer.alloc(0);

/** Creates a frame with defaults for the omitted fields. */
export function frameOf(type: FrameType, fields: Partial<Frame> = {}): Frame {
  return { tunnel: 0, type, data: noData, consumed: 0, ...fields };
}

/**
 * Returns the HTTP/2 authority of calls in a tunnel. It is derived from a hash, because not every identity is a
 * valid host name.
 */
export function tunnelAuthority(identity: string): string {
  return `n${hash('sha256', identity).slice(0, 32)}.invalid:443`;
}
