// One end of a tunnel, as a socket for TLS and HTTP/2. Flow control is per tunnel and end to end, so a slow reader
// stalls its own writer, but not the heartbeats or the other tunnels of the stream.

import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { type Frame, FrameType } from '../gen/slipway/discovery/v1/call_home.ts';
import { frameOf, maxFrameBytes, windowBytes } from './protocol.ts';

/** Carries a tunnel's frames to the other end. */
export interface TunnelLink {
  send(frame: Frame): void;
  /** Called once, when the socket is destroyed. */
  close(): void;
}

/** Most runs transfer less than this, and so need no ACK frame. */
const ackThresholdBytes = windowBytes / 4;

export class TunnelSocket extends Duplex {
  readonly #link: TunnelLink;
  /** The bytes that may still be sent. */
  #credit = windowBytes;
  #unacknowledged = 0;
  #pending: { data: Buffer; readonly done: () => void } | undefined;
  #remoteClosed = false;

  constructor(link: TunnelLink) {
    super({ allowHalfOpen: false });
    this.#link = link;
    // A tunnel has no half-closed state.
    this.once('finish', () => this.destroy());
    this.once('end', () => this.destroy());
  }

  /** Returns this object for APIs that are typed for a TCP socket but accept any duplex stream. */
  asSocket(): Socket {
    return this as unknown as Socket;
  }

  /** Does nothing, because frames are never delayed. grpc-js calls it on every connection. */
  setNoDelay(): this {
    return this;
  }

  /** Closes the tunnel. It has no TCP reset, but servers call this on any connection. */
  resetAndDestroy(): this {
    return this.destroy();
  }

  /** Handles a frame from the other end. Destroys the socket if the other end exceeds the window. */
  receive({ type, data, consumed }: Frame): void {
    if (this.#remoteClosed || this.destroyed) return;
    if (type === FrameType.ACK) {
      this.#credit = Math.min(this.#credit + consumed, windowBytes);
      this.#flush();
    } else if (type === FrameType.DATA && data.length > 0) {
      this.#unacknowledged += data.length;
      if (this.#unacknowledged > windowBytes) this.destroy();
      else if (this.push(data)) this.#acknowledge();
    } else if (type === FrameType.CLOSE) {
      this.closeFromRemote();
    }
  }

  /** Ends the socket after the reader has consumed the bytes that already arrived. Later writes are discarded. */
  closeFromRemote(): void {
    if (this.#remoteClosed) return;
    this.#remoteClosed = true;
    this.push(null);
    this.#flush();
  }

  override _read(): void {
    this.#acknowledge();
  }

  override _writev(chunks: { readonly chunk: Buffer }[], done: () => void): void {
    // The copy is required: TLS and HTTP/2 reuse their buffers after `done`, while frames may still be queued.
    this.#pending = { data: Buffer.concat(chunks.map(({ chunk }) => chunk)), done };
    this.#flush();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#link.close();
    // TLS and HTTP/2 cannot finish closing while one of their writes is outstanding.
    this.#remoteClosed = true;
    this.#flush();
    done(error);
  }

  #acknowledge(): void {
    if (this.#unacknowledged < ackThresholdBytes || this.#remoteClosed) return;
    const consumed = this.#unacknowledged;
    this.#unacknowledged = 0;
    this.#link.send(frameOf(FrameType.ACK, { consumed }));
  }

  #flush(): void {
    const pending = this.#pending;
    if (pending === undefined) return;
    while (pending.data.length > 0 && !this.#remoteClosed) {
      if (this.#credit === 0) return;
      const data = pending.data.subarray(0, Math.min(this.#credit, maxFrameBytes));
      pending.data = pending.data.subarray(data.length);
      this.#credit -= data.length;
      this.#link.send(frameOf(FrameType.DATA, { data }));
    }
    if (this.#pending !== pending) return;
    this.#pending = undefined;
    pending.done();
  }
}
