// Discovery's end of one node's stream: multiplexes tunnels and exchanges heartbeats.

import type { Clock } from '../../../shared/async/clock.ts';
import { type Frame, FrameType } from '../../../shared/gen/slipway/discovery/v1/call_home.ts';
import { frameOf, missedHeartbeats } from '../../../shared/tunnel/protocol.ts';

/** The transport to the node. */
export interface NodeLink {
  sendFrame(frame: Frame): void;
  sendHeartbeat(number: number): void;
  /** Ends the stream normally. The node calls again with its next report. */
  dismiss(): void;
  /** Ends the stream with an error. The node calls again at once. */
  abort(why: string): void;
}

/** The transport to the provisioner that opened a tunnel. */
export interface TunnelPeer {
  send(frame: Frame): void;
  /** Called if the node closed the tunnel or its stream ended. */
  close(): void;
}

/** The provisioner's handle on a tunnel. */
export interface Tunnel {
  send(frame: Frame): void;
  /** Idempotent. */
  close(): void;
}

/**
 * A node that is silent after a tunnel has opened gets a heartbeat, and then loses its stream. A rollout thereby finds
 * a dead node absent before its retries run out, whatever the heartbeat interval is. A tick is about a second.
 */
const silentTunnelTicks = { heartbeat: 5, abort: 15 } as const;

export class NodeStream {
  readonly link: NodeLink;
  readonly #clock: Clock;
  readonly #heartbeatMs: number;
  readonly #tunnels = new Map<number, TunnelPeer>();
  #lastTunnel = 0;
  #lastHeartbeat = 0;
  #nextHeartbeatAt: number;
  /** Heartbeats sent since the last message. Counting them, not time, tolerates a stall of this process. */
  #unanswered = 0;
  /** Ticks since the first tunnel that was opened after the last message. Undefined if there is none. */
  #ticksSinceOpen: number | undefined;
  /** The highest heartbeat number that the node has echoed. */
  #echoed = 0;

  constructor(link: NodeLink, clock: Clock, heartbeatMs: number) {
    this.link = link;
    this.#clock = clock;
    this.#heartbeatMs = heartbeatMs;
    this.#nextHeartbeatAt = clock.monotonic() + heartbeatMs;
  }

  get tunnels(): number {
    return this.#tunnels.size;
  }

  /** Opens a tunnel and sends OPEN to both ends. */
  open(peer: TunnelPeer): Tunnel {
    const tunnel = ++this.#lastTunnel;
    this.#tunnels.set(tunnel, peer);
    this.#ticksSinceOpen ??= 0;
    this.link.sendFrame(frameOf(FrameType.OPEN, { tunnel }));
    peer.send(frameOf(FrameType.OPEN));
    return {
      send: (frame) => {
        if (this.#tunnels.has(tunnel) && isRelayed(frame)) this.link.sendFrame({ ...frame, tunnel });
      },
      close: () => {
        if (this.#tunnels.delete(tunnel)) this.link.sendFrame(frameOf(FrameType.CLOSE, { tunnel }));
      },
    };
  }

  /** Handles a frame from the node. A node cannot open a tunnel. */
  receive(frame: Frame): void {
    this.#markAlive();
    const peer = this.#tunnels.get(frame.tunnel);
    if (peer === undefined) return;
    if (isRelayed(frame)) {
      peer.send(frame);
    } else if (frame.type === FrameType.CLOSE) {
      this.#tunnels.delete(frame.tunnel);
      peer.close();
    }
  }

  /** Sends a heartbeat and returns its number. */
  ping(): number {
    this.link.sendHeartbeat(++this.#lastHeartbeat);
    return this.#lastHeartbeat;
  }

  receiveEcho(number: number): void {
    this.#markAlive();
    this.#echoed = Math.min(number, this.#lastHeartbeat);
  }

  hasEchoed(number: number): boolean {
    return this.#echoed >= number;
  }

  /** Sends a heartbeat if one is due, or aborts a silent stream. Call it about once a second. */
  tick(): void {
    if (this.#ticksSinceOpen !== undefined) this.#ticksSinceOpen++;
    if (this.#ticksSinceOpen === silentTunnelTicks.abort) {
      this.link.abort('the node did not answer heartbeats');
      return;
    }
    if (this.#ticksSinceOpen === silentTunnelTicks.heartbeat) this.ping();
    const now = this.#clock.monotonic();
    if (now < this.#nextHeartbeatAt) return;
    this.#nextHeartbeatAt = now + this.#heartbeatMs;
    if (++this.#unanswered < missedHeartbeats) this.ping();
    else this.link.abort('the node did not answer heartbeats');
  }

  /** Closes all tunnels. Call it when the stream has ended. */
  closeTunnels(): void {
    const peers = [...this.#tunnels.values()];
    this.#tunnels.clear();
    for (const peer of peers) peer.close();
  }

  #markAlive(): void {
    this.#unanswered = 0;
    this.#ticksSinceOpen = undefined;
  }
}

function isRelayed({ type }: Frame): boolean {
  return type === FrameType.DATA || type === FrameType.ACK;
}
